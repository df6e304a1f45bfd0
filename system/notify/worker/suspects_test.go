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

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/internal/budget"
	"mailproof/system/internal/pause"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
)

// rejectsBad fails for the recipients that begin with "bad" or +1202.
type rejectsBad struct{ *world }

func (s rejectsBad) Send(_ context.Context, m mail.Message, _ func() error) (string, error) {
	s.dots++
	if strings.HasPrefix(m.To, "bad") || strings.HasPrefix(m.To, "+1202") {
		return "", s.sendErr
	}
	return "server-id", nil
}

// failingFor runs f with a function that makes one attempt for each recipient's message, and returns the time taken.
func failingFor(t *testing.T, err error, f func(w *world, worker *Worker, attempt func(...string) time.Duration)) {
	refusing(t, err, func(*world, *Worker) {}, func(w *world, worker *Worker) {
		worker.providers[0].Sender = rejectsBad{w}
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

// numbered returns n recipients, whose number replaces each # of the pattern.
func numbered(pattern string, n int) (recipients []string) {
	for i := range n {
		recipients = append(recipients, strings.ReplaceAll(pattern, "#", fmt.Sprintf("%02d", i)))
	}
	return recipients
}

func TestRejectedRecipientsDelayNoOtherMessage(t *testing.T) {
	for name, c := range map[string]struct {
		rejected []string
		other    string
	}{
		"another country":  {numbered("+120255501#", 12), "+4915112345678"},
		"the same country": {numbered("+120255501#", 60), "+14155550100"},
		"another domain":   {numbered("bad#@one.test", 60), "anna@example.test"},
		"several domains":  {numbered("bad@#.test", 12), "anna@example.test"},
	} {
		t.Run(name, func(t *testing.T) {
			failingFor(t, rejectedAt(mail.StageResponse, 400), func(w *world, _ *Worker, attempt func(...string) time.Duration) {
				require.Zero(w.t, attempt(slices.Repeat(c.rejected, 3)...))
				require.Zero(w.t, attempt(c.other))
				require.Contains(w.t, w.steps, "accepted")
				require.NotContains(w.t, w.steps, "transient")
				require.Len(w.t, slices.CompactFunc(w.alerts, sameIncident), 1)
			})
		})
	}
}

func sameIncident(a, b alerts.Alert) bool { return a.Kind == b.Kind && a.Occurrence == b.Occurrence }

func TestPausedCountryRetriesOneMessageAtATime(t *testing.T) {
	failingFor(t, rejectedAt(mail.StageResponse, 400), func(w *world, _ *Worker, attempt func(...string) time.Duration) {
		rejected := numbered("+120255501#", 12)
		attempt(append(rejected, "+4915112345678")...)
		time.Sleep(delays[0])
		w.dots = 0
		attempt(rejected...)
		require.Equal(w.t, 1, w.dots)
		require.Equal(w.t, delivery.Refusal{Err: errPaused.Error(), Free: true, RetryAfter: delays[0]}, w.refusal)
		attempt(slices.Repeat(rejected[1:], 50)...)
		require.Equal(w.t, delays[0], w.refusal.RetryAfter, "a large backlog that is young comes back soon")
		w.claims[0].Row.CreatedAt = w.claims[0].Row.ChangedAt.Add(-spacedAfter)
		attempt(slices.Repeat(rejected[1:], 50)...)
		require.Equal(w.t, delays[1], w.refusal.RetryAfter, "one that is old comes back later")

		attempt("+14155550100")
		w.dots = 0
		attempt(rejected...)
		require.Equal(w.t, len(rejected), w.dots, "a success in the country ends its pause")
	})
}

func TestEvidenceAboutTheAccountStopsTheLaneUntilAFreshMessagePasses(t *testing.T) {
	quota := &mail.SenderRejectedError{Failure: mail.Failure{Stage: mail.StageDot, Code: 550, Limit: mail.LimitQuota, Err: errors.New("quota")}}
	for name, c := range map[string]struct {
		lane     contract.MailType
		err      error
		rejected []string
	}{
		"many domains": {contract.TicketConfirmation, rejectedAt(mail.StageRcpt, 554), numbered("bad@#.test", rejectingRegions)},
		"a quota":      {contract.TicketConfirmation, quota, numbered("bad@#.test", rejectingRegions)},
		"marketing":    {contract.Marketing, rejectedAt(mail.StageRcpt, 554), numbered("bad#@one.test", 2)},
	} {
		t.Run(name, func(t *testing.T) {
			failingFor(t, c.err, func(w *world, worker *Worker, attempt func(...string) time.Duration) {
				worker.cfg.Type = c.lane
				attempt(c.rejected...)
				require.Positive(w.t, worker.providers[0].breaker.left())
				time.Sleep(delays[0])
				w.dots = 0
				require.Zero(w.t, attempt(slices.Repeat(c.rejected, 3)...), "known failures prolong no pause")
				require.Equal(w.t, 1, w.dots)
				require.Zero(w.t, attempt("anna@example.test"))
				require.False(w.t, worker.providers[0].breaker.stopped())
				require.NotContains(w.t, w.steps, "transient")
			})
		})
	}
}

func TestSMSToACountryWhoseCarriersRefuseTheSenderIsNotSent(t *testing.T) {
	failingFor(t, nil, func(w *world, worker *Worker, attempt func(...string) time.Duration) {
		worker.providers[0].Account = NewAccount(budget.New(budget.Config{SMS: true}))
		for _, number := range numbered("+141555501#", pause.Threshold) {
			worker.providers[0].Account.budget.CountryFailed(number)
		}
		require.Zero(w.t, attempt(append(numbered("+141555502#", 6), "+4915112345678")...))
		require.Equal(w.t, 1, w.dots)
		require.Equal(w.t, "accepted", w.steps[len(w.steps)-3])
		require.NotContains(w.t, w.steps, "transient")
	})
}

func TestWrongLoginNeedsNoSecondRecipient(t *testing.T) {
	failingFor(t, rejectedAt(mail.StageResponse, 401), func(_ *world, worker *Worker, attempt func(...string) time.Duration) {
		attempt("bad")
		require.Positive(t, worker.providers[0].breaker.left())
	})
}

func TestLostRepliesHoldBackOnlyWhatTheyCover(t *testing.T) {
	lost := &mail.AmbiguousError{Failure: mail.Failure{Stage: mail.StageDot, Err: io.EOF}}
	for name, c := range map[string]struct {
		failing                []string
		domainWaits, laneWaits bool
	}{
		"one recipient":        {failing: slices.Repeat([]string{"bad@00.test"}, 10)},
		"one domain, just now": {failing: numbered("bad#@00.test", pause.Threshold), laneWaits: true},
		"one domain, for long": {failing: numbered("bad#@00.test", 10), domainWaits: true},
		"many domains":         {failing: numbered("bad@#.test", 10), laneWaits: true},
	} {
		t.Run(name, func(t *testing.T) {
			failingFor(t, lost, func(w *world, worker *Worker, attempt func(...string) time.Duration) {
				attempt(c.failing...)
				require.Equal(w.t, c.domainWaits || c.laneWaits, len(w.alerts) > 0)
				require.Equal(w.t, c.laneWaits, attempt("anna@other.test") > 0)
				w.dots = 0
				attempt("bob@00.test")
				require.Equal(w.t, c.domainWaits, w.dots == 0)
			})
		})
	}
}

func TestARejectedSenderIsAReasonUntilAnEmailIsAccepted(t *testing.T) {
	failingFor(t, rejectedAt(mail.StageRcpt, 554), func(w *world, worker *Worker, attempt func(...string) time.Duration) {
		attempt("bad1@one.test")
		require.Empty(w.t, worker.PauseReason())
		attempt("bad2@one.test")
		require.Contains(w.t, worker.PauseReason(), "rejects the sender")
		attempt("anna@one.test")
		require.Empty(w.t, worker.PauseReason())
	})
}
