package worker

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/scheduler"
	"mailproof/system/mail"
)

func TestAPausedProcessDoesNotBlameItsProvider(t *testing.T) {
	t.Parallel()
	transientError := func(f mail.Failure) error { return &mail.TransientError{Failure: f} }
	for _, c := range []struct {
		err  error
		want scheduler.Result
	}{
		{transientError(mail.Failure{Stage: mail.StageMail, Unavailable: true, Err: context.DeadlineExceeded}), scheduler.Nothing},
		{transientError(mail.Failure{Stage: mail.StageData, Err: os.ErrDeadlineExceeded}), scheduler.Nothing},
		{transientError(mail.Failure{Stage: mail.StageBody, Err: ErrLeaseOver}), scheduler.Nothing},
		{transientError(mail.Failure{Stage: mail.StageDot, Code: 451, Err: errors.New("try later")}), scheduler.Deferred},
		{&mail.AmbiguousError{Failure: mail.Failure{Stage: mail.StageDot, Err: os.ErrDeadlineExceeded}}, scheduler.Nothing},
		{nil, scheduler.Accepted},
	} {
		inTime := classify("", c.err)
		late := afterLease(inTime)
		require.Equal(t, c.want, meanings[late.kind].result, "%v", c.err)
		require.Equal(t, inTime.outcome, late.outcome, "%v", c.err)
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

func (s timingOut) Send(context.Context, mail.Message, func() error) (string, error) {
	s.advance(s.slow)
	return "", &mail.TransientError{Failure: mail.Failure{Stage: mail.StageMail, Unavailable: true, Err: context.DeadlineExceeded}}
}

func TestATimeoutCountsAgainstTheProviderOnlyWithinTheLease(t *testing.T) {
	t.Parallel()
	for took, want := range map[time.Duration]scheduler.Result{30 * time.Second: scheduler.Unavailable, time.Minute: scheduler.Nothing} {
		w := newWorld(t)
		w.slow = took
		worker := w.worker()
		leaseEnd := w.now.Add(45 * time.Second)
		c := &claimed{job: &job{}, row: row(), sender: timingOut{w}, provider: worker.providers[worker.cfg.Providers[0].Name]}
		c.watch = &watch{w: worker, sending: t.Context(), heldUntil: leaseEnd}
		require.Equal(t, want, meanings[worker.transmit(c, mail.Message{}, held{since: w.now, until: leaseEnd}).kind].result, "after %s", took)
	}
}
