package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/provider"
)

// extending is a store whose extensions take some time, and may fail.
type extending struct {
	*world
	takes time.Duration
	err   error
}

func (s extending) Extend(context.Context, uuid.UUID, int64) (time.Duration, error) {
	s.advance(s.takes)
	if err := s.step("extend"); err != nil {
		return 0, err
	}
	return 45 * time.Second, s.err
}

func TestALateDotNeedsAnExtensionOfTheLease(t *testing.T) {
	t.Parallel()
	const late = delivery.DotWindow
	for name, c := range map[string]struct {
		claimAge, claimTakes, sendTakes time.Duration
		store                           extending
		want                            []string // after the send has begun
	}{
		"an ordinary email costs no statement": {sendTakes: late - time.Millisecond, want: []string{"accepted"}},
		"a slow server":                        {sendTakes: late, want: []string{"extend", "accepted"}},
		"a slow claim":                         {claimTakes: late, want: []string{"extend", "accepted"}},
		"a claim whose response was lost":      {claimAge: late, want: []string{"extend", "accepted"}},
		"a slow database starves no email":     {sendTakes: late, store: extending{takes: 2 * late}, want: []string{"extend", "accepted"}},
		"the lease ends during the extension":  {sendTakes: late, store: extending{takes: time.Minute}, want: []string{"extend", "transient"}},
		"the log reader has taken the row":     {sendTakes: late, store: extending{err: delivery.ErrNotHeld}, want: []string{"extend", "transient, free"}},
		"Postgres is unreachable": {
			sendTakes: late, store: extending{takes: late / 2, err: context.DeadlineExceeded}, want: []string{"extend", "extend", "transient, free"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.slowAsk = c.claimTakes
			w.slow = c.sendTakes
			w.settled = settledAs(delivery.Sent, 0)
			claim := w.claims[0]
			claim.Row.ChangedAt = time.Unix(1000, 0) // the database's clock
			claim.Row.LockedUntil = new(claim.Row.ChangedAt.Add(claim.LeaseLeft + c.claimAge))
			c.store.world = w
			synctest.Test(t, func(t *testing.T) {
				worker := w.worker()
				worker.cfg.Store = c.store
				w.deliver(t.Context(), worker, body(t))
			})
			require.Equal(t, c.want, w.steps[3:len(w.steps)-1])
			require.Equal(t, c.want[len(c.want)-1] == "accepted", w.dots == 1)
		})
	}
}

// slowBeforeDot is a server that takes long to accept the recipient.
type slowBeforeDot struct {
	*world
	takes time.Duration
}

func (s slowBeforeDot) Send(ctx context.Context, m provider.Message, beforeCommit func() error) (string, error) {
	time.Sleep(s.takes)
	return s.world.Send(ctx, m, beforeCommit)
}

func TestAWorkerThatWaitsBeforeItsDotIsNotTakenForDead(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.slowDot = 5 * time.Second // the scheduler hands the delivery over after 10 s
	w.settled = settledAs(delivery.Sent, 0)
	synctest.Test(t, func(t *testing.T) {
		cfg := w.worker().cfg
		cfg.Providers = []Provider{{Sender: slowBeforeDot{w, 7 * time.Second}}}
		w.deliver(t.Context(), New(cfg), body(t))
	})
	require.Equal(t, []string{"claim", "store mail", "extend", "extend", "extend", sending, "accepted", "ack"}, w.steps)
}
