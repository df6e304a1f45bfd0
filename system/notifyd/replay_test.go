package notifyd

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/dlq"
)

// countingQueue counts the dead letters that are fetched.
type countingQueue struct{ length, fetched int }

func (q *countingQueue) Count(context.Context) (int, error) { return q.length, nil }

func (q *countingQueue) Browse(context.Context, func([]dlq.DeadLetter) error) error {
	q.fetched += q.length
	return nil
}

func TestDecidingAboutOneEmailFetchesOnlyAShortQueue(t *testing.T) {
	t.Parallel()
	s := newOperated(t)
	for length, fetched := range map[int]int{6000: 0, 5: 5} {
		for name, decide := range map[string]func(dlq.Operator, context.Context, dlq.Request) (*dlq.Report, error){
			"replay": dlq.Operator.Replay, "discard": dlq.Operator.Discard,
		} {
			booking := fmt.Sprint(name, length)
			s.insert(t, booking, false)
			_, err := s.pool.Exec(t.Context(), `UPDATE notifications SET status = 'DEAD' WHERE booking_id = $1`, booking)
			require.NoError(t, err)
			queue := &countingQueue{length: length}
			operator := operator(s.connections)
			operator.Queue = queue
			report, err := decide(operator, t.Context(), dlq.Request{Key: "ticket:" + booking, Attempts: 1, Actor: "anna", Why: "test"})
			require.NoError(t, err)
			require.Equal(t, 1, report.Replayed+report.Discarded, booking)
			require.Equal(t, fetched, queue.fetched, booking)
		}
	}
}
