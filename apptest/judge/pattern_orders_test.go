package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/reports"
)

func TestEmailsAreForTheSameCustomerOnlyIfAllOfThemAre(t *testing.T) {
	t.Parallel()
	receipt := finding{mail: &reports.ApplicationMail{Recipient: "ann", Name: "Receipt"}}
	ticket := finding{mail: &reports.ApplicationMail{Recipient: "ann", Name: "Ticket"}}
	toStaff := finding{mail: &reports.ApplicationMail{Recipient: "staff", Name: "New order"}}
	require.True(t, areSeveralEmailsToOneRecipient([]finding{receipt, ticket}))
	require.False(t, areSeveralEmailsToOneRecipient([]finding{receipt, receipt}))
	require.False(t, areSeveralEmailsToOneRecipient([]finding{receipt, ticket, toStaff}))
}
