package verify_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// The timeline of an email is what a person reads first. It holds what every source says, in the
// order in which it happened, and nothing about other emails.
func TestTimelineOfAnEmail(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	w.mail("other").delivered()
	m := w.mail("b1")
	m.confirmed().claimed("notifyd-1.w1").try(lost250).unclear()
	w.fault("lose-250", "smtp server", time.Second).Keys = []string{m.key}
	for range 3 {
		w.process("notifyd-1", "killed")
		w.process("notifyd-1", "started")
	}
	w.pass(simLease)
	m.claimed("notifyd-2.w1").try(refuse("550 5.1.1 gone")).unknown()
	e := verify.NewEvidence(w.rest().history(), verify.DefaultColumns())
	var sources []string
	for _, line := range e.Timeline(m.key) {
		require.NotContains(t, line, "other")
		words := strings.Fields(line)
		if words[0] != "end" {
			words = words[1:] // the unit of its time
		}
		sources = append(sources, words[1])
	}
	require.Equal(t, "fault client row row server server server row fault process process process process row server server row row outbox alert customer",
		strings.Join(sources, " "))
	require.Nil(t, e.Timeline("ticket:nobody"))
}

func TestLatencyCountsWhatNeverCame(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	for i := range 18 {
		m := w.mail(simName(i))
		m.op("confirm", evidence.OpOK)
		m.relayed().arrives()
		w.pass(time.Duration(i) * 10 * time.Millisecond)
		m.claimed("notifyd-1.w1").try().sent()
	}
	w.mail("lost").op("confirm", evidence.OpOK)
	w.mail("also lost").op("confirm", evidence.OpOK)
	w.mail("cancelled").confirmed().cancelled()
	w.mail("unknown to the client").op("confirm", evidence.OpUnknown)
	res := w.rest().evaluate()
	// The email with the n-th shortest way needs 6 ms and (n-1) times 10 ms.
	require.Equal(t, verify.Latency{N: 20, P50: 95, P95: -1, P99: -1, Max: -1}, rounded(res.Latency))
	require.Equal(t, verify.Counts{Confirmed: 21, Delivered: 18, Lost: 2, Cancelled: 1}, res.Counts)
}

// A client that came to its call two seconds late, since the one before it hung,
// has waited for two seconds more: what counts is when it meant to call.
func TestLatencyCountsFromTheIntendedTime(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	for i := range 10 {
		m := w.mail(simName(i))
		o := m.op("confirm", evidence.OpOK)
		if i >= 4 {
			o.Intended -= int64(2 * time.Second)
		}
		m.relayed().arrives().claimed("notifyd-1.w1").try().sent()
	}
	res := w.rest().evaluate()
	requirePass(t, res)
	require.InDelta(t, 2005, res.Latency.P50, 10)
	require.InDelta(t, 2005, res.Latency.P95, 10)
}

func rounded(l verify.Latency) verify.Latency {
	l.P50 = float64(int(l.P50 + 0.5))
	return l
}

func TestVerdictsOutweighEachOther(t *testing.T) {
	t.Parallel()
	order := []verify.Verdict{verify.Pass, verify.SkippedRun, verify.Invalid, verify.Undecided, verify.HarnessError, verify.Fail}
	exit := []int{0, 0, 3, 2, 4, 1}
	for i, worse := range order {
		require.Equal(t, exit[i], worse.ExitCode(), worse)
		for _, better := range order[:i+1] {
			require.Equal(t, worse, verify.Worse(better, worse))
			require.Equal(t, worse, verify.Worse(worse, better))
		}
	}
}

func TestMissingEvidenceIsSkipped(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.mail("b1").delivered()
	w.rest()
	w.dropChange("PENDING")
	w.dropChange("SENDING")
	w.dropChange("SENT")
	w.final.Topic, w.final.Queues = nil, nil

	skipped := map[string]string{}
	for _, c := range w.evaluate().Checked {
		if c.Skipped != "" {
			skipped[c.Name] = c.Skipped
		}
	}
	require.Equal(t, verify.Pass, w.evaluate().Verdict)
	for _, name := range []string{"single-flight", "terminal-is-final", "legal-transitions", "cancel-is-honoured"} {
		require.Contains(t, skipped[name], "no changes of public.notifications")
	}
	require.Contains(t, skipped["relay-complete"], "topic")
	require.Contains(t, skipped["queue-conservation"], "queues")
	require.Len(t, skipped, 23)

	w.meta.Invariants = []string{"nothing-lost", "single-flight", "relay-complete", "queue-conservation"}
	require.Equal(t, verify.Invalid, w.evaluate().Verdict, "named, so it must be evaluated")
	w.meta.Params[evidence.ParamEvidence] = "outbox"
	require.Equal(t, verify.Pass, w.evaluate().Verdict, "unless the target cannot show it")
}

func TestOnlyNamedInvariantsEvaluate(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.mail("b0").delivered()
	w.mail("b1").op("confirm", evidence.OpOK)
	w.rest()
	w.meta.Invariants = []string{"no-unrequested-email"}
	res := w.evaluate()
	require.Equal(t, verify.Pass, res.Verdict)
	var names []string
	for _, c := range res.Checked {
		names = append(names, c.Name)
	}
	require.Equal(t, []string{"well-formed-history", "assurance", "no-unrequested-email", "provider-breach"}, names)
}

func TestABrokenSystemIsReportedInBounds(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	for i := range 3 * verify.MaxFindings {
		w.mail(simName(i)).op("confirm", evidence.OpOK)
	}
	w.rest()
	w.final.Outbox, w.final.Topic = []evidence.OutboxLeft{}, []evidence.TopicRecord{}
	w.meta.Invariants = []string{"nothing-lost"}
	res := w.evaluate()
	require.Len(t, res.Findings, verify.MaxFindings)
	require.Equal(t, 3*verify.MaxFindings, res.Counts.Lost)
	timelines := 0
	for _, f := range res.Findings {
		if len(f.Timeline) > 0 {
			timelines++
		}
	}
	require.Equal(t, verify.MaxTimelines, timelines)
	for _, c := range res.Checked {
		if c.Name == "nothing-lost" {
			require.Equal(t, 3*verify.MaxFindings, c.Findings)
		}
	}
}
