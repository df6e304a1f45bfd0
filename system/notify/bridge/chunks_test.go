package bridge

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/internal/ticketchunk"
	"mailproof/system/notify/wakeup"
)

func TestTicketsOfABurstShareMessages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		enabled         bool
		tickets, others int
		chunks, singles int
		linger          time.Duration
	}{
		{enabled: true, tickets: 1, singles: 1},
		{enabled: true, tickets: 3, others: 20, singles: 23},
		{enabled: true, tickets: 4, chunks: 1, linger: 8 * time.Millisecond},
		{enabled: true, tickets: 35, others: 5, chunks: 2, singles: 8, linger: maxLinger},
		{enabled: true, tickets: 500, chunks: 32, linger: maxLinger},
		{tickets: 500, singles: 500},
	} {
		b := New(Config{TicketChunks: c.enabled})
		for i := range c.tickets + c.others {
			row := delivery.Row{ID: uuid.New(), Type: contract.TicketConfirmation}
			if i >= c.tickets {
				row.Type = []contract.MailType{contract.Urgent, contract.TextMessage}[i%2]
			}
			b.messages[row.ID] = wakeup.Message(row)
		}
		messages, linger := b.wakeUps()
		var woken []string
		chunks := 0
		for _, m := range messages {
			if m.RoutingKey != ticketchunk.RoutingKey {
				single, err := contract.DecodeMessage(m.Body)
				require.NoError(t, err)
				woken = append(woken, single.NotificationID)
				continue
			}
			chunk, err := contract.DecodeChunk(m.Body)
			require.NoError(t, err)
			woken, chunks = append(woken, chunk.NotificationIDs...), chunks+1
		}
		require.ElementsMatch(t, uuid.UUIDs(slices.Collect(maps.Keys(b.messages))).Strings(), woken, "%+v", c)
		require.Equal(t, []int{c.chunks, c.singles}, []int{chunks, len(messages) - chunks}, "%+v", c)
		require.Equal(t, c.linger, linger, "%+v", c)
	}
}
