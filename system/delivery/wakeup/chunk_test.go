package wakeup

import (
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func TestEachRowIsNamedByOneMessage(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		kind                  contract.MailType
		rows, chunks, singles int
	}{
		{contract.Marketing, 0, 0, 0},
		{contract.Marketing, 15, 0, 15},
		{contract.Marketing, 16, 1, 0},
		{contract.Marketing, 503, 2, 3},
		{contract.TicketConfirmation, 100, 0, 100},
	} {
		var rows []delivery.Row
		var want, named []string
		for range test.rows {
			r := delivery.Row{ID: uuid.New(), Type: test.kind}
			rows, want = append(rows, r), append(want, r.ID.String())
		}
		byKey := map[string]int{}
		for _, m := range Messages(rows) {
			byKey[m.RoutingKey]++
			if m.RoutingKey == contract.RoutingKeyChunk {
				c, err := contract.DecodeChunk(m.Body)
				require.NoError(t, err)
				named = append(named, c.NotificationIDs...)
				continue
			}
			one, err := contract.DecodeMessage(m.Body)
			require.NoError(t, err)
			named = append(named, one.NotificationID)
		}
		require.Equal(t, want, named)
		require.Equal(t, test.chunks, byKey[contract.RoutingKeyChunk], test)
		require.Equal(t, test.singles, byKey[contract.RoutingKey(test.kind)], test)
	}
}
