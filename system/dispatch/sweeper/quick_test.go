package sweeper

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/metrics"
)

// lostTicket is a world with one row, which has had no message since it fell due.
type lostTicket struct {
	*world
	dueAt time.Time
}

func (l lostTicket) OverdueIn(_ context.Context, _ contract.MailType, grace time.Duration, _ int) ([]delivery.Row, error) {
	if time.Since(l.dueAt) < grace {
		return nil, nil
	}
	return rows(delivery.Pending, 1, 0), nil
}

// runProcess makes the rounds of a new process, until one has published a message or lifetime is over.
func (l lostTicket) runProcess(t *testing.T, lifetime time.Duration) {
	cfg := l.sweeper(metrics.New()).cfg
	cfg.Store = l
	cfg.Grace = 8 * time.Second
	q := NewQuick(cfg)
	for began := time.Now(); time.Since(began) < lifetime && len(l.published) == 0; {
		time.Sleep(q.Interval())
		require.NoError(t, q.Round(t.Context()))
	}
}

func TestALostMessageIsReplacedWithin15SecondsWheneverTheProcessRestarts(t *testing.T) {
	t.Parallel()
	for restartAfter := time.Duration(0); restartAfter < 12*time.Second; restartAfter += time.Second {
		synctest.Test(t, func(t *testing.T) {
			l := lostTicket{world: &world{consumers: 2}, dueAt: time.Now()}
			l.runProcess(t, restartAfter)
			l.runProcess(t, time.Hour)
			require.Len(t, l.published, 1)
			require.WithinRange(t, time.Now(), l.dueAt.Add(8*time.Second), l.dueAt.Add(15*time.Second), "restart after %s", restartAfter)
		})
	}
}

func TestTheQuickSweeperAddsNothingToAQueueThatIsLongOrUnread(t *testing.T) {
	t.Parallel()
	for name, w := range map[string]*world{"long": {ready: 1, consumers: 2, due: 100_000}, "unread": {}} {
		synctest.Test(t, func(t *testing.T) {
			l := lostTicket{world: w, dueAt: time.Now()}
			l.runProcess(t, time.Minute)
			require.Empty(t, l.published, name)
		})
	}
}

func TestTheLastMessagesOfABacklogGetTimeToBeMarked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := lostTicket{world: &world{consumers: 2}, dueAt: time.Now().Add(-time.Hour)}
		l.runProcess(t, 4*time.Second)
		require.Empty(t, l.published)
	})
}
