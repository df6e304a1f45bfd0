package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/result"
)

func TestEmailsAreForTheSameCustomerOnlyIfAllOfThemAre(t *testing.T) {
	t.Parallel()
	receipt := finding{mail: &result.Mail{Recipient: "ann", Name: "Receipt"}}
	ticket := finding{mail: &result.Mail{Recipient: "ann", Name: "Ticket"}}
	toStaff := finding{mail: &result.Mail{Recipient: "staff", Name: "New order"}}
	require.True(t, areSeveralEmailsToOneRecipient([]finding{receipt, ticket}))
	require.False(t, areSeveralEmailsToOneRecipient([]finding{receipt, receipt}))
	require.False(t, areSeveralEmailsToOneRecipient([]finding{receipt, ticket, toStaff}))
}
