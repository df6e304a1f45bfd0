package worker

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/mail"
	"mailproof/system/retry"
)

var (
	tooFast = &mail.TransientError{Failure: mail.Failure{
		Stage: mail.StageDot, Code: 454, About: mail.AboutRate, Free: true, Err: errors.New("maximum sending rate exceeded"),
	}}
	quotaUsed = &mail.SenderRejectedError{Failure: mail.Failure{
		Stage: mail.StageData, Code: 550, About: mail.AboutAccount, Limit: mail.LimitQuota, Err: errors.New("daily quota exceeded"),
	}}
)

// refusing runs f with a worker whose mail server refuses with err. before is called before each attempt.
func refusing(t *testing.T, err error, before func(*world, *Worker), f func(*world, *Worker)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.sendErr, w.settled = err, settledAs(delivery.Failed, time.Second)
		worker := w.worker()
		worker.cfg.Now, worker.providers[0].breaker.now, worker.providers[0].breaker.pause = time.Now, time.Now, retry.Backoff{First: time.Second, Max: time.Minute}
		worker.cfg.Render = func(delivery.Row) ([]byte, error) {
			before(w, worker)
			return []byte("mail"), nil
		}
		f(w, worker)
	})
}

func TestThrottledEmailIsClaimedAgainWithoutARetryQueue(t *testing.T) {
	refusing(t, tooFast, func(w *world, _ *Worker) {
		if w.dots == 1 {
			w.sendErr, w.settled = nil, settledAs(delivery.Sent, 0)
		}
	}, func(w *world, worker *Worker) {
		w.deliver(context.Background(), worker, body(t))
		require.Equal(t, []string{"claim", "store mail", sending, "transient, free", "claim", "store mail", sending, "accepted", "ack"}, w.steps)
		require.Equal(t, repeatAfter.First, w.refusal.RetryAfter)
	})
}

func TestEmailThatIsThrottledForLongFreesItsWorker(t *testing.T) {
	refusing(t, tooFast, func(*world, *Worker) {}, func(w *world, worker *Worker) {
		w.deliver(context.Background(), worker, body(t))
		require.NotContains(t, w.steps, "transient")
		require.Equal(t, []string{"transient, free", retry10s, "ack"}, w.steps[len(w.steps)-3:])
	})
}

func TestOnlyAnEmailThatIsRefusedWhileOthersPassLosesAttempts(t *testing.T) {
	t.Parallel()
	others := func(_ *world, worker *Worker) { worker.providers[0].Account.pass(uuid.New()) }
	atTheLimit := func(_ *world, worker *Worker) {
		id := uuid.New()
		worker.providers[0].Account.refuse(id, time.Now())
		worker.providers[0].Account.pass(id)
	}
	for name, c := range map[string]struct {
		err    error
		before func(*world, *Worker)
		loses  bool
	}{
		"throttled while others pass":               {tooFast, others, true},
		"rejected while others pass":                {quotaUsed, others, true},
		"rejected while none passes":                {quotaUsed, func(*world, *Worker) {}, false},
		"throttled like others, which pass later":   {tooFast, atTheLimit, false},
		"rejected like others, which pass at times": {quotaUsed, atTheLimit, false},
	} {
		t.Run(name, func(t *testing.T) {
			refusing(t, c.err, c.before, func(w *world, worker *Worker) {
				for range 10 {
					w.deliver(context.Background(), worker, body(t))
				}
				require.Equal(t, c.loses, slices.Contains(w.steps, "transient"))
			})
		})
	}
}

func TestATicketMayAlwaysTry(t *testing.T) {
	t.Parallel()
	inferred := &mail.SenderRejectedError{Failure: mail.Failure{Stage: mail.StageDot, Code: 554, Inferred: true, Err: errors.New("spam")}}
	for name, c := range map[string]struct {
		lane         contract.MailType
		err          error
		least, pause time.Duration
	}{
		"a ticket after equal rejections":  {contract.TicketConfirmation, inferred, 0, 0},
		"a ticket after a quota":           {contract.TicketConfirmation, quotaUsed, 0, 0},
		"marketing after equal rejections": {contract.Marketing, inferred, 30 * time.Second, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			refusing(t, c.err, func(*world, *Worker) {}, func(w *world, worker *Worker) {
				worker.cfg.Type = c.lane
				for range 10 {
					w.deliver(context.Background(), worker, body(t))
				}
				require.GreaterOrEqual(t, worker.providers[0].breaker.left(), c.least)
				require.LessOrEqual(t, worker.providers[0].breaker.left(), c.pause)
				require.NotContains(t, w.steps, "transient")
				require.Len(t, slices.Compact(w.alerts), 1)
			})
		})
	}
}

func TestOnlyARejectedPasswordIsTestedRarely(t *testing.T) {
	for name, c := range map[string]struct {
		err     error
		longest time.Duration
	}{
		"a certificate after STARTTLS":    {rejectedAt(mail.StageSTARTTLS, 0), outagePause},
		"a certificate with implicit TLS": {rejectedAt(mail.StageEHLO, 0), outagePause},
		"a password":                      {rejectedAt(mail.StageAuth, 535), time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			failingFor(t, c.err, func(w *world, _ *Worker, attempt func(...string) time.Duration) {
				var longest time.Duration
				for range 12 {
					longest = max(longest, attempt("bad"))
				}
				require.InDelta(w.t, c.longest*3/4, longest, float64(c.longest/4))
			})
		})
	}
}

// pooled counts how often its idle connections are closed.
type pooled struct {
	mail.EmailSender
	closed *int
}

func (p pooled) CloseIdle() { *p.closed++ }

func TestEachTestOfAPausedLaneUsesANewConnection(t *testing.T) {
	down := &mail.TransientError{Failure: mail.Failure{Stage: mail.StageMail, Code: 451, Unavailable: true, Free: true, Err: errors.New("later")}}
	failingFor(t, down, func(w *world, worker *Worker, attempt func(...string) time.Duration) {
		closed := 0
		worker.providers[0].Sender = pooled{worker.providers[0].Sender, &closed}
		attempt("bad1", "bad2", "bad3", "bad4", "bad5")
		require.Zero(w.t, closed)
		attempt("bad6", "good")
		require.Equal(w.t, 2, closed)
		attempt("good")
		require.Equal(w.t, 2, closed, "the lane runs again")
	})
}
