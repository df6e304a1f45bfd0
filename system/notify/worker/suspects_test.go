package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/mail"
)

// rejectsBad fails for the recipients that begin with "bad".
type rejectsBad struct{ *world }

func (s rejectsBad) Send(_ context.Context, m mail.Message, _ func() error) (string, error) {
	if strings.HasPrefix(m.To, "bad") {
		return "", s.sendErr
	}
	return "server-id", nil
}

// failingFor runs f with a function that makes one attempt for each recipient's message, and returns the time taken.
func failingFor(t *testing.T, err error, f func(w *world, worker *Worker, attempt func(...string) time.Duration)) {
	refusing(t, err, func(*world, *Worker) {}, func(w *world, worker *Worker) {
		worker.cfg.Sender = rejectsBad{w}
		f(w, worker, func(recipients ...string) time.Duration {
			began := time.Now()
			for _, to := range recipients {
				w.claims[0].Row.ID, w.claims[0].Row.Recipient = uuid.NewSHA1(uuid.Nil, []byte(to)), to
				w.settled = settledAs(delivery.Failed, time.Second)
				w.deliver(context.Background(), worker, body(t))
			}
			return time.Since(began)
		})
	})
}

func rejectedAt(stage mail.Stage, code int) error {
	return &mail.SenderRejectedError{Failure: mail.Failure{Stage: stage, Code: code, About: mail.AboutAccount, Err: errors.New("wrong sender")}}
}

func TestOneRejectedRecipientDelaysNobodyAndEnds(t *testing.T) {
	for stage, code := range map[mail.Stage]int{mail.StageResponse: 400, mail.StageRcpt: 554, mail.StageDot: 554} {
		t.Run(string(stage), func(t *testing.T) {
			failingFor(t, rejectedAt(stage, code), func(w *world, _ *Worker, attempt func(...string) time.Duration) {
				require.Zero(w.t, attempt("bad", "bad", "good"))
				require.NotContains(w.t, w.steps, "transient")
				for range 4 {
					require.Zero(w.t, attempt("bad"))
					require.False(w.t, w.refusal.Free, "it loses its attempts without further traffic")
				}
				require.Empty(w.t, w.alerts)
			})
		})
	}
}

func TestRejectionWithoutOtherTrafficAlertsAndCostsNothing(t *testing.T) {
	failingFor(t, rejectedAt(mail.StageResponse, 400), func(w *world, _ *Worker, attempt func(...string) time.Duration) {
		require.Zero(t, attempt(slices.Repeat([]string{"bad"}, 10)...))
		require.Len(t, slices.Compact(w.alerts), 1)
		require.NotContains(t, w.steps, "transient")
	})
}

func TestSecondRejectedRecipientPausesTheLane(t *testing.T) {
	failingFor(t, rejectedAt(mail.StageResponse, 400), func(w *world, worker *Worker, attempt func(...string) time.Duration) {
		attempt("bad0", "bad1")
		require.Positive(t, worker.breaker.left())
		require.Len(t, w.alerts, 1)
		attempt("bad0", "bad1", "bad0")
		require.Zero(t, worker.breaker.left(), "the same two do not prolong it")
		for i := range 4 * mostSuspects {
			attempt(fmt.Sprint("bad", i%mostSuspects))
		}
		require.Equal(t, outagePause, worker.breaker.left())
		require.NotContains(t, w.steps, "transient")
	})
}

func TestWrongLoginNeedsNoSecondRecipient(t *testing.T) {
	failingFor(t, rejectedAt(mail.StageResponse, 401), func(_ *world, worker *Worker, attempt func(...string) time.Duration) {
		attempt("bad")
		require.Positive(t, worker.breaker.left())
	})
}

func TestLostRepliesOfOneRecipientAreNoOutage(t *testing.T) {
	lost := &mail.AmbiguousError{Failure: mail.Failure{Stage: mail.StageDot, Err: io.EOF}}
	failingFor(t, lost, func(_ *world, worker *Worker, attempt func(...string) time.Duration) {
		require.Zero(t, attempt(slices.Repeat([]string{"bad"}, 10)...))
		attempt("bad1", "bad2", "bad3", "bad4")
		require.Positive(t, worker.breaker.left())
	})
}
