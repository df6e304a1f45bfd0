package monolith

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/dlq"
)

func TestOrdersEmailCoversEverySending(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil)
	first, second := key("o1"), key("o1")+":resend:1"
	email := func() string {
		o, err := read(t.Context(), s.pool, "o1")
		require.NoError(t, err)
		return o.Email
	}
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
	s.exec(`INSERT INTO provider_reports SELECT id, 'bounced', '', '' FROM notifications`)
	require.Equal(t, "bounced", email())

	s.operate(func(ctx context.Context, o Operator) {
		_, err := o.Dead().SendAgain(ctx, dlq.Request{Key: first, Actor: "anna", Why: "the mailbox was full"})
		require.NoError(t, err)
	})
	s.awaitState(second, "SENT")
	require.Equal(t, "sent", email())
	s.cancel("o1")
	require.Equal(t, "too-late", email())

	s.exec(`DELETE FROM notifications WHERE dedupe_key = '` + first + `'`)
	require.Equal(t, "too-late", email())
	s.exec(`UPDATE notifications SET status = 'CANCELLED', sent_at = NULL`)
	require.Empty(t, email(), "the deleted first sending may have arrived")
}
