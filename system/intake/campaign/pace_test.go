package campaign

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

type dueTickets struct {
	Store
	due int64
}

func (d *dueTickets) CountDue(context.Context, contract.MailType) (int64, error) { return d.due, nil }

func TestAnUploadRestsOnlyWhileTicketsArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const batch = 30 * time.Millisecond
		store := &dueTickets{}
		p := pace{store: store}
		untilNext := func(due int64, takes time.Duration) time.Duration {
			store.due = due
			began, done := time.Now(), make(chan struct{})
			time.AfterFunc(takes, func() { close(done) })
			p.giveWay(t.Context(), done)
			return time.Since(began)
		}
		require.Zero(t, untilNext(0, batch))
		require.Equal(t, 2*batch, untilNext(1, batch))
		require.Equal(t, 2*batch, untilNext(0, batch), "between two tickets")
		require.Equal(t, batch+longestRest, untilNext(manyTickets, batch))
		require.Equal(t, time.Second+longestRest, untilNext(1, time.Second))
		time.Sleep(ticketsExpected)
		require.Zero(t, untilNext(0, batch))
	})
}
