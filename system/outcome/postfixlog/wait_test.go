package postfixlog

import (
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func TestWhenTheLogMayStillShowAnEmail(t *testing.T) {
	t.Parallel()
	const behind, undecided = "has not read past", "does not show yet"
	earlier, later, latest := emailOf("earlier", 1, 2).queuedAs("E1"), emailOf("later", 30, 31).queuedAs("L1"), emailOf("latest", 40, 41).queuedAs("L2")
	logOf := func(e email) []string { return acceptedSession(e.queueID, e.reference) }
	// These sessions stay open, so another smtpd serves them.
	anonymous := []string{"smtpd[7]: connect from app[10.0.0.1]", "smtpd[7]: X1: client=app[10.0.0.1]"}
	own := append(slices.Clone(anonymous), messageID("X1", referenceOf("it")))
	for name, c := range map[string]struct {
		status     delivery.Status
		lines      [][]string
		isIdle     bool
		isStarting bool
		want       string
	}{
		"the reader is behind":               {status: delivery.Failed, want: behind},
		"it is behind after a kill":          {status: delivery.Sending, want: behind},
		"qmgr is behind":                     {status: delivery.Failed, lines: [][]string{own, logOf(later)}, want: undecided},
		"cleanup is behind":                  {status: delivery.Sending, lines: [][]string{anonymous, logOf(later)}, want: undecided},
		"the reader has read past it":        {status: delivery.Failed, lines: [][]string{logOf(later)}},
		"the log lacks only one later email": {status: delivery.Failed, lines: [][]string{logOf(latest)}},
		"a filter has discarded it":          {status: delivery.Failed, lines: [][]string{own, {"cleanup[2]: X1: discard: header"}, logOf(later)}},
		"idle, and its dot has no trace yet": {status: delivery.Failed, isIdle: true, want: behind},
		"idle, and its session was aborted":  {status: delivery.Failed, isIdle: true, lines: [][]string{abortedSession("X1")}},
		"idle after a kill":                  {status: delivery.Sending, isIdle: true},
		"idle, and the reader is starting":   {status: delivery.Sending, isIdle: true, isStarting: true, want: behind},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &prover{window: windowOf(usualPrefix, logOf(earlier)).with(usualPrefix, c.lines...), sent: sentList{earlier, later, latest}, isCaughtUp: !c.isStarting}
			if c.isIdle {
				p.sent = sentList{earlier}
			}
			e := emailOf("it", 10, 11)
			e.status = c.status
			got, err := p.outlookFor(t.Context(), e)
			require.NoError(t, err)
			require.Equal(t, c.want == "", got.state == nothingToAwait, got)
			require.Contains(t, got.String(), c.want)
		})
	}
}

func TestAProofForARunningLeaseCoversTheDotWindow(t *testing.T) {
	t.Parallel()
	earlier, within, later := emailOf("earlier", 1, 2).queuedAs("E1"), emailOf("within", 12, 12).queuedAs("W1"), emailOf("later", 14, 15).queuedAs("L1")
	e := emailOf("it", 10, 10)
	e.status = delivery.Sending
	w := windowOf(usualPrefix, acceptedSession("E1", earlier.reference), acceptedSession("W1", within.reference))
	require.Contains(t, verdict(t, &prover{window: w, sent: sentList{earlier, within}}, e), "no later email")

	w.with(usualPrefix, []string{"smtpd[7]: connect from app[10.0.0.1]", "smtpd[7]: X1: client=app[10.0.0.1]"}, acceptedSession("L1", later.reference))
	all := sentList{earlier, within, later}
	for _, t := range w.transactions {
		t.readAt = t.readAt.Add(-day)
	}
	require.Contains(t, verdict(t, &prover{window: w, sent: all}, e), "X1 may be this email", "its worker may be paused before its dot")

	w.with(usualPrefix, []string{
		"smtpd[7]: lost connection after DATA (10 bytes) from app[10.0.0.1]", "smtpd[7]: disconnect from app[10.0.0.1] ehlo=1 mail=1 rcpt=1 data=0/1 commands=3/4",
	})
	require.Equal(t, "absent", verdict(t, &prover{window: w, sent: all}, e))
}

// retried is a shop whose emails are sent at least once, with notifyd's delays.
func retried(t *testing.T) *shop {
	s := newShop(t)
	s.Store = delivery.New(s.DB, delivery.Config{
		Lease: time.Hour, MaxAttempts: 4, RetryDelays: []time.Duration{10 * time.Second, time.Minute},
		Policies: map[contract.MailType]delivery.Policy{contract.TicketConfirmation: delivery.AtLeastOnce},
	})
	return s
}

func (s *shop) makeRound(t *testing.T, r *resolver) {
	// A periodic round gives up on a slow statement.
	testwait.UntilNoError(t, func() error { return r.round(t.Context(), periodic) }, "a round succeeds")
}

func TestAProofOfAbsenceEndsOnlyTheWaitForAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	s := retried(t)
	s.confirm(s.deliver("earlier"))
	s.loseReply(s.claim("cut"))
	s.claim("killed")
	s.claim("old-worker")
	s.exec(`UPDATE notifications SET dot_token = NULL WHERE dedupe_key = 'old-worker'`)
	s.loseReply(s.claim("throttled"))
	s.exec(`UPDATE notifications SET next_attempt_at = now() WHERE dedupe_key = 'throttled'`)
	second, err := s.Store.Attempts().Claim(t.Context(), s.row("throttled").ID, uuid.New())
	require.NoError(t, err)
	_, err = s.Store.Attempts().Transient(t.Context(), second.Row.ID, second.Token, delivery.Refusal{Err: "421", Free: true, RetryAfter: time.Hour})
	require.NoError(t, err)
	s.age(time.Minute)
	r, pass := s.newStoppedResolver()
	s.decide(r)
	pass(delivery.DotWindow)
	s.decide(r)
	s.confirm(s.deliver("later"))
	states := func() (all []delivery.Status) {
		for _, key := range []string{"cut", "killed", "old-worker", "throttled"} {
			all = append(all, s.row(key).Status)
		}
		return all
	}
	before := []delivery.Status{delivery.Failed, delivery.Sending, delivery.Sending, delivery.Failed}

	for _, options := range []Options{{}, {Complete: true, DryRun: true}} {
		r.Options = options
		s.decide(r)
		require.Equal(t, before, states(), "%+v", options)
	}
	r.Options = Options{Complete: true}
	s.decide(r)
	require.Equal(t, []delivery.Status{delivery.Pending, delivery.Pending, delivery.Sending, delivery.Failed}, states())
	require.EqualValues(t, 2, s.woken.Load())
}

func TestAnEmailWhoseEverySessionBreaksSlowsDownAndEnds(t *testing.T) {
	t.Parallel()
	s := retried(t)
	s.confirm(s.deliver("earlier"))
	row := s.claim("broken")
	var delays []time.Duration
	for _, later := range []string{"a", "b", "c"} {
		s.loseReply(row)
		s.confirm(s.deliver(later))
		r := newResolver(s.Config, windowOf(usualPrefix, s.lines))
		began := time.Now()
		cases, err := r.load(t.Context(), periodic)
		require.NoError(t, err)
		require.GreaterOrEqual(t, cases[0].nextProof.Sub(began), resendDelay(row.Attempts))
		delays = append(delays, resendDelay(row.Attempts))
		require.NoError(t, r.round(t.Context(), atEnd))
		claim, err := s.Store.Attempts().Claim(t.Context(), row.ID, uuid.New())
		require.NoError(t, err)
		row = *claim.Row
	}
	require.Equal(t, []time.Duration{0, 0, 10 * time.Second}, delays)
	s.loseReply(row)
	require.Equal(t, delivery.Unknown, s.row("broken").Status)
}

func TestALaggingReaderPutsOffTheRetryUntilItFindsTheEmail(t *testing.T) {
	t.Parallel()
	s := retried(t)
	s.confirm(s.deliver("earlier"))
	r := newResolver(s.Config, windowOf(usualPrefix, s.lines))
	read := len(s.lines)
	s.loseReply(s.deliver("arrived"))
	s.confirm(s.deliver("later"))
	due := *s.row("arrived").NextAttemptAt

	r.DryRun = true
	s.makeRound(t, r)
	require.Equal(t, due, *s.row("arrived").NextAttemptAt)

	var out strings.Builder
	r.DryRun = false
	r.Out = &out
	s.makeRound(t, r)
	require.GreaterOrEqual(t, s.row("arrived").NextAttemptAt.Sub(due), 50*time.Second)
	require.Contains(t, out.String(), "arrived waits for the log")

	r.window.with(usualPrefix, s.lines[read:])
	s.makeRound(t, r)
	require.Equal(t, delivery.Sent, s.row("arrived").Status)
}
