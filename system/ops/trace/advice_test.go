package trace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheOutboxIsSearchedByBooking(t *testing.T) {
	t.Parallel()
	for asked, booking := range map[string]string{
		"b1": "b1", "ticket:b1": "b1", "ticket:b1:v2:sms:resend:1": "b1", "it's $5": `'it'\''s $5'`,
	} {
		require.Equal(t, "bookingd outbox find -- "+booking, advise(Report{Asked: asked})[0].Command)
	}
	require.Empty(t, advise(Report{Asked: "o1", monolith: true}))
}
