package worker

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
)

func TestAPausedProcessDoesNotBlameItsProvider(t *testing.T) {
	t.Parallel()
	transientError := func(f provider.Failure) error { return &provider.TransientError{Failure: f} }
	for _, c := range []struct {
		err  error
		want provider.Result
	}{
		{transientError(provider.Failure{Stage: provider.StageMail, Unavailable: true, Err: context.DeadlineExceeded}), provider.NoSession},
		{transientError(provider.Failure{Stage: provider.StageData, Err: os.ErrDeadlineExceeded}), provider.NoSession},
		{transientError(provider.Failure{Stage: provider.StageBody, Err: ErrLeaseOver}), provider.NoSession},
		{transientError(provider.Failure{Stage: provider.StageDot, Code: 451, Err: errors.New("try later")}), provider.Deferred},
		{&provider.AmbiguousError{Failure: provider.Failure{Stage: provider.StageDot, Err: os.ErrDeadlineExceeded}}, provider.Undecided},
		{nil, provider.Accepted},
	} {
		inTime := classify("", c.err)
		late := afterLease(inTime)
		require.Equal(t, c.want, late.kind, "%v", c.err)
		require.Equal(t, inTime.outcome(), late.outcome(), "%v", c.err)
		require.Equal(t, inTime.refusal, late.refusal, "%v", c.err)
	}
}

func TestOnlyATimelyExtensionKeepsALeaseFromRunningOut(t *testing.T) {
	t.Parallel()
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	w := &Worker{cfg: Config{Now: func() time.Time { return at(55) }}}
	for asked, want := range map[int64]bool{15: false, 50: true} {
		a := &watch{w: w, heldUntil: at(45)}
		a.noteExtension(held{since: at(asked), until: at(asked + 45)})
		require.Equal(t, want, a.leaseRanOut(), "extended after %d s", asked)
	}
}

// timingOut is a sender whose deadline ends before the server has replied to MAIL.
type timingOut struct{ *world }

func (s timingOut) Send(context.Context, provider.Message, func() error) (string, error) {
	s.advance(s.slow)
	return "", &provider.TransientError{Failure: provider.Failure{Stage: provider.StageMail, Unavailable: true, Err: context.DeadlineExceeded}}
}

func TestATimeoutCountsAgainstTheProviderOnlyWithinTheLease(t *testing.T) {
	t.Parallel()
	for took, want := range map[time.Duration]provider.Result{30 * time.Second: provider.Unavailable, time.Minute: provider.NoSession} {
		w := newWorld(t)
		w.slow = took
		worker := w.worker()
		leaseEnd := w.now.Add(45 * time.Second)
		c := &claimed{job: &job{}, row: row(), sender: timingOut{w}, provider: worker.providers[worker.cfg.Providers[0].Name]}
		c.watch = &watch{w: worker, sending: t.Context(), heldUntil: leaseEnd}
		require.Equal(t, want, worker.transmit(c, provider.Message{}, held{since: w.now, until: leaseEnd}).kind, "after %s", took)
	}
}
