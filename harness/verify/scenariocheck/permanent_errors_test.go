package scenariocheck

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults/responses"
	"mailproof/harness/verify"
)

// life is an email of the scenario as the evidence shows it.
type life struct {
	f           responses.Response
	attempts    int
	moves       []string // statuses after PENDING
	state       string
	deadLetters int
	alerted     bool
	published   bool // its dead letter is stamped
}

func rightLife(f responses.Response) life {
	seen, claims := f.Attempts(4)
	l := life{f: f, attempts: seen, state: f.End()}
	for i := range claims {
		l.moves = append(l.moves, "SENDING")
		if i < claims-1 {
			l.moves = append(l.moves, "FAILED")
		}
	}
	l.moves = append(l.moves, strings.ToUpper(l.state))
	if l.state == "dead" {
		l.deadLetters, l.alerted, l.published = 1, true, true
	}
	return l
}

// evidenceOf writes the history of such lives.
func evidenceOf(tiers float64, lives ...life) *evidence.History {
	wall := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	h := &evidence.History{
		Meta: &evidence.Meta{Scenario: "permanent-errors", Policy: "at-least-once", MaxAttempts: 4, RetryDelays: []time.Duration{time.Second}, Wall: wall},
		Final: &evidence.Final{Counters: map[string]float64{
			`notifyd_retry_publishes_total{tier="q.notify.retry.1s"}`: tiers,
		}},
	}
	order, attempt := int64(0), int64(0)
	for i, l := range lives {
		key := fmt.Sprintf("ticket:%03d", i)
		recipient := fmt.Sprintf("%s%04d@customers.test", l.f.Name, i)
		h.Ops = append(h.Ops, evidence.Op{Name: "confirm", Booking: key, Key: key, Recipient: recipient, Outcome: evidence.OpOK})
		row := map[string]string{"id": key, "dedupe_key": key, "status": "PENDING"}
		change := func(op string, set map[string]string) {
			order++
			next := map[string]string{}
			for k, v := range row {
				next[k] = v
			}
			for k, v := range set {
				next[k] = v
			}
			h.Changes = append(h.Changes, evidence.Change{
				Database: "notify", Table: "public.notifications", Op: op, Order: order,
				CommitAt: wall.Add(time.Duration(order) * time.Millisecond), At: order * 1e6, Old: row, New: next,
			})
			row = next
		}
		change("INSERT", nil)
		for n, to := range l.moves {
			change("UPDATE", map[string]string{"status": to, "token": fmt.Sprint(n)})
			if to == "SENDING" && l.attempts > n/2 {
				attempt++
				h.Attempts = append(h.Attempts, evidence.Attempt{ID: attempt, Key: key, Recipient: recipient, From: order * 1e6, To: order*1e6 + 1})
			}
		}
		if l.published {
			change("UPDATE", map[string]string{"dlq_published_at": "2026-03-01 12:00:01+00"})
		}
		h.Final.Rows = append(h.Final.Rows, evidence.MailState{Key: key, State: l.state})
		for range l.deadLetters {
			h.Final.DLQ = append(h.Final.DLQ, evidence.DeadLetter{Key: key})
		}
		if l.alerted {
			h.Final.Alerts = append(h.Final.Alerts, evidence.Alert{Kind: "mail-dead", Key: key})
		}
	}
	return h
}

func TestPermanentErrorsAreEvaluatedMailByMail(t *testing.T) {
	t.Parallel()
	with := func(name string, change func(*life)) []life {
		var all []life
		for _, f := range responses.OfEmails() {
			l := rightLife(f)
			if f.Name == name {
				change(&l)
			}
			all = append(all, l)
		}
		return all
	}
	right := with("", nil)
	const due = 1 + 2 + 3 // greylisted, busy, full
	for _, c := range []struct {
		name      string
		lives     []life
		tiers     float64
		verdict   verify.Verdict
		invariant string
		says      string
	}{
		{"as it must be", right, due, verify.Pass, "", ""},
		{"a permanent error tried again", with("rejected", func(l *life) {
			l.attempts, l.moves = 2, []string{"SENDING", "FAILED", "SENDING", "DEAD"}
		}), due, verify.Fail, DeadAtOnce, "rejected: "},
		{"a malformed address waited", with("malformed", func(l *life) {
			l.moves = []string{"SENDING", "FAILED", "SENDING", "DEAD"}
		}), due, verify.Fail, DeadAtOnce, "malformed: "},
		{"a server was asked about no address", with("malformed", func(l *life) { l.attempts = 1 }), due, verify.Fail, DeadAtOnce, "saw 1 attempts, 0 are right"},
		{"no dead letter", with("unknown-user", func(l *life) { l.deadLetters = 0 }), due, verify.Fail, DeadAtOnce, "0 dead letters"},
		{"two dead letters", with("unknown-user", func(l *life) { l.deadLetters = 2 }), due, verify.Fail, DeadAtOnce, "2 dead letters"},
		{"no alert", with("too-large", func(l *life) { l.alerted = false }), due, verify.Fail, DeadAtOnce, "alerted: false"},
		{"not dead", with("bad-mailbox", func(l *life) { l.state = "sent" }), due, verify.Fail, DeadAtOnce, `its state is "sent"`},
		{"through a tier all the same", right, due + 4, verify.Fail, DeadAtOnce, "10 messages went through the retry queues for 6"},
		{"nothing counted", right, 0, verify.Invalid, DeadAtOnce, "counted no message"},
		{"a transient error given up at once", with("greylisted", func(l *life) {
			l.attempts, l.moves, l.state, l.deadLetters, l.alerted = 1, []string{"SENDING", "DEAD"}, "dead", 1, true
		}), due - 1, verify.Fail, StillTried, "greylisted: "},
		{"given up early", with("full", func(l *life) {
			l.attempts, l.moves = 3, l.moves[2:]
		}), due - 1, verify.Fail, StillTried, "full: the server saw 3 attempts, 4 are right"},
		{"a kind is missing", right[1:], due, verify.Invalid, DeadAtOnce, "no email of kind malformed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			found := runChecks(evidenceOf(c.tiers, c.lives...), nil, DeadAtOnce, StillTried)
			got := verify.Pass
			var texts []string
			for _, f := range found {
				got = verify.Worse(got, f.Verdict)
				require.Equal(t, c.invariant, f.Invariant, f.Text)
				texts = append(texts, f.Text)
			}
			require.Equal(t, c.verdict, got, "%v", texts)
			require.Contains(t, strings.Join(texts, "\n"), c.says)
		})
	}
}

func TestAFurtherClaimOfAPermanentErrorFailsOnlyOnAQuietMachine(t *testing.T) {
	for stall, want := range map[float64]verify.Verdict{0: verify.Fail, 4.1: verify.Invalid} {
		var lives []life
		for _, f := range responses.OfEmails() {
			l := rightLife(f)
			l.moves = append([]string{"SENDING", "FAILED"}, l.moves...)
			lives = append(lives, l)
		}
		h := evidenceOf(1, lives...)
		h.Meta.Params = map[string]string{evidence.ParamMeasuresStalls: "true"}
		h.End = max(h.End, int64(time.Minute))
		h.Machine = []evidence.Machine{{At: h.End, Seconds: 6.1, Cores: 2, Stall: stall}}
		for _, check := range []string{DeadAtOnce, StillTried} {
			found := runChecks(h, &verify.Figures{}, check)
			require.NotEmpty(t, found, check)
			for _, f := range found {
				require.Equal(t, want, f.Verdict, f.Text)
			}
		}
	}
}
