package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/sms"
	"mailproof/system/platform/retry"
	"mailproof/system/provider"
)

var tooFast = &provider.TransientError{Failure: provider.Failure{
	Stage: provider.StageDot, Code: 454, About: provider.AboutRate, Free: true, Err: errors.New("maximum sending rate exceeded"),
}}

func rejectedAt(stage provider.Stage, code int) error {
	return &provider.SenderRejectedError{Failure: provider.Failure{Stage: stage, Code: code, About: provider.AboutAccount, Err: errors.New("wrong sender")}}
}

// rejectsBad fails for the recipients that begin with "bad".
type rejectsBad struct{ *world }

func (s rejectsBad) Send(_ context.Context, m provider.Message, _ func() error) (string, error) {
	s.dots++
	if strings.HasPrefix(m.To, "bad") {
		return "", s.sendErr
	}
	return "server-id", nil
}

// failingFor runs f with a function that handles a message for each recipient, and returns the time taken.
func failingFor(t *testing.T, err error, f func(w *world, worker *Worker, handle func(...string) time.Duration)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.sendErr, w.settled = err, settledAs(delivery.Failed, time.Millisecond)
		worker := w.worker()
		worker.cfg.Pause = retry.Backoff{First: time.Second, Max: time.Minute}
		worker.providers[""].Sender = rejectsBad{w}
		f(w, worker, func(recipients ...string) time.Duration {
			began := time.Now()
			for _, to := range recipients {
				w.claims[0].Row.Recipient = to
				w.deliver(t.Context(), worker, wakeup.Message(*w.claims[0].Row).Body)
			}
			return time.Since(began)
		})
	})
}

// numbered returns n recipients, whose number replaces each # of the pattern.
func numbered(pattern string, n int) (recipients []string) {
	for i := range n {
		recipients = append(recipients, strings.ReplaceAll(pattern, "#", fmt.Sprintf("%02d", i)))
	}
	return recipients
}

func (w *world) incidents() []alerts.Alert {
	return slices.CompactFunc(slices.Clone(w.alerts), func(a, b alerts.Alert) bool { return a.Kind == b.Kind && a.Occurrence == b.Occurrence })
}

func TestWhichFailuresRaiseAnAlert(t *testing.T) {
	down := &provider.TransientError{Failure: provider.Failure{Stage: provider.StageConnect, Unavailable: true, Free: true, Err: errors.New("connection refused")}}
	lost := &provider.AmbiguousError{Failure: provider.Failure{Stage: provider.StageDot, Err: io.EOF}}
	inferred := &provider.SenderRejectedError{Failure: provider.Failure{Stage: provider.StageDot, Code: 554, Inferred: true, Err: errors.New("spam")}}
	for name, c := range map[string]struct {
		err        error
		recipients []string
		alert      alerts.Kind
	}{
		"a wrong login":                  {rejectedAt(provider.StageAuth, 535), []string{"bad@a.test"}, alerts.SenderRejected},
		"a certificate":                  {rejectedAt(provider.StageSTARTTLS, 0), []string{"bad@a.test"}, alerts.SenderRejected},
		"equal rejections":               {inferred, []string{"bad@a.test"}, alerts.SenderRejected},
		"one recipient is rejected":      {rejectedAt(provider.StageRcpt, 554), []string{"bad@a.test", "bad@a.test", "good@a.test", "bad@a.test"}, ""},
		"it is the only one":             {rejectedAt(provider.StageRcpt, 554), slices.Repeat([]string{"bad@a.test"}, 10), alerts.SenderRejected},
		"two recipients are rejected":    {rejectedAt(provider.StageRcpt, 554), numbered("bad#@a.test", 2), alerts.SenderRejected},
		"an outage":                      {down, []string{"bad@a.test"}, alerts.MailServerUnavailable},
		"a throttle":                     {tooFast, numbered("bad@#.test", 5), ""},
		"one recipient's replies":        {lost, slices.Repeat([]string{"bad@a.test"}, 10), ""},
		"the replies of several domains": {lost, numbered("bad@#.test", 10), alerts.MailServerUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			failingFor(t, c.err, func(w *world, _ *Worker, handle func(...string) time.Duration) {
				handle(c.recipients...)
				if c.alert == "" {
					require.Empty(w.t, w.alerts)
					return
				}
				require.Len(w.t, w.incidents(), 1)
				require.Equal(w.t, c.alert, w.alerts[0].Kind)
				require.NotContains(w.t, w.steps, "transient", "it costs no attempt")
			})
		})
	}
}

func TestOneRejectedRecipientDelaysNobodyAndEnds(t *testing.T) {
	for stage, code := range map[provider.Stage]int{provider.StageResponse: 400, provider.StageRcpt: 554, provider.StageDot: 554} {
		t.Run(string(stage), func(t *testing.T) {
			failingFor(t, rejectedAt(stage, code), func(w *world, _ *Worker, handle func(...string) time.Duration) {
				require.Zero(w.t, handle("bad@a.test", "bad@a.test", "good@a.test"))
				require.NotContains(w.t, w.steps, "transient")
				for range 4 {
					require.Zero(w.t, handle("bad@a.test"))
					require.False(w.t, w.refusal.Free, "it loses its attempts without further traffic")
					require.Contains(w.t, w.refusal.Err, "refused while other emails pass")
				}
			})
		})
	}
}

func TestThrottledEmailIsClaimedAgainWithoutARetryQueue(t *testing.T) {
	failingFor(t, tooFast, func(w *world, _ *Worker, handle func(...string) time.Duration) {
		handle("bad@a.test")
		require.Equal(t, []string{"claim", "store mail", "transient, free", "claim"}, w.steps[:4])
		require.Equal(t, []string{"transient, free", retry10s, "ack"}, w.steps[len(w.steps)-3:], "until its wait is as long as that of the queue")
		require.NotContains(t, w.steps, "transient")
	})
}

func TestAPostponedEmailSaysWhyAndOldOnesAreSpaced(t *testing.T) {
	failingFor(t, rejectedAt(provider.StageRcpt, 554), func(w *world, _ *Worker, handle func(...string) time.Duration) {
		handle(numbered("bad#@one.test", 12)...)
		rejected := slices.Repeat([]string{"bad@one.test"}, 600)
		handle(rejected...)
		const why = "postponed: other messages to this country or domain keep failing"
		require.Equal(t, delivery.Refusal{Err: why, Free: true, RetryAfter: delays[0]}, w.refusal, "a large backlog that is young comes back soon")
		w.claims[0].Row.CreatedAt = w.claims[0].Row.ChangedAt.Add(-spacedAfter)
		handle(rejected...)
		require.Equal(t, delays[1], w.refusal.RetryAfter, "one that is old comes back later")
		require.Zero(t, handle("anna@other.test"))
	})
}

func TestSMSToACountryWhoseCarriersRefuseTheSenderIsNotSent(t *testing.T) {
	failingFor(t, nil, func(w *world, worker *Worker, handle func(...string) time.Duration) {
		worker.providers[""].Account = NewAccount(budget.New(budget.Config{SMS: true}))
		for _, number := range numbered("+141555501#", sms.PauseThreshold) {
			worker.providers[""].Account.budget.CountryFailed(number)
		}
		require.Zero(w.t, handle(append(numbered("+141555502#", 6), "+4915112345678")...))
		require.Equal(w.t, 1, w.dots)
		require.Equal(w.t, "accepted", w.steps[len(w.steps)-3])
		require.NotContains(w.t, w.steps, "transient")
	})
}

func TestARejectedSenderIsAReasonUntilAnEmailIsAccepted(t *testing.T) {
	failingFor(t, rejectedAt(provider.StageRcpt, 554), func(w *world, worker *Worker, handle func(...string) time.Duration) {
		handle("bad1@one.test")
		require.Empty(w.t, worker.PauseReason())
		handle("bad2@one.test")
		require.Contains(w.t, worker.PauseReason(), "rejects the sender")
		handle("anna@one.test")
		require.Empty(w.t, worker.PauseReason())
	})
}
