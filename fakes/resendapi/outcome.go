package resendapi

import (
	"slices"
	"strings"
	"time"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// recipient is one address of an email, with what becomes of its copy.
type recipient struct {
	address string // as the request has it, perhaps with a name
	outcome deliveryOutcome
}

// decideOutcomes returns the recipients in the order to, cc, bcc. One that is listed twice gets one copy.
func (c *call) decideOutcomes(m *mail) []recipient {
	all := make([]recipient, 0, len(m.rows))
	for i, address := range slices.Concat(m.To, m.Cc, m.Bcc) {
		to := bare(address)
		listed := slices.ContainsFunc(all, func(r recipient) bool { return bare(r.address) == to })
		if !listed {
			all = append(all, recipient{address, c.outcome(m, to, m.rows[i])})
		}
	}
	return all
}

// outcome asks the rules, then the test addresses, what becomes of one recipient's copy.
func (c *call) outcome(m *mail, to string, row *ledger.Row) deliveryOutcome {
	o := deliveryOutcome{kind: Deliver, after: c.s.opt.DeliverAfter}
	if !c.s.engine.QuietFor(to) {
		ev := c.Event(StageLifecycle)
		ev.Sender = bare(m.From)
		if len(c.Recipients) > 1 {
			ev.Recipients = []string{to}
			ev.Subject += " to " + to // each has its own draw
		}
		if faults := c.s.engine.Decide(ev); len(faults) > 0 {
			st := faults[len(faults)-1]
			httpcore.NoteRow(row, st)
			return deliveryOutcome{st.Action.Kind, st.Action.For.Or(o.after), st.Action.Error}
		}
	}
	if kind, ok := testAddress(to); ok {
		o.kind = kind
	}
	return o
}

// overallOutcome is the one that the email's last_event follows: the first that is no plain delivery, if there is one.
func overallOutcome(recipients []recipient) deliveryOutcome {
	for _, r := range recipients {
		if r.outcome.kind != Deliver {
			return r.outcome
		}
	}
	return recipients[0].outcome
}

// deliveryOutcome is what becomes of an email after it was sent.
type deliveryOutcome struct {
	kind  script.Kind // Deliver, Bounce …
	after time.Duration
	cause string // the type of a bounce, or the reason of a failure; "" for the usual one
}

// testAddress knows Resend's addresses for tests; a +label behind the name is
// allowed.
func testAddress(a string) (script.Kind, bool) {
	local, host, _ := strings.Cut(strings.ToLower(a), "@")
	if host != "resend.dev" {
		return "", false
	}
	local, _, _ = strings.Cut(local, "+")
	kind, ok := map[string]script.Kind{"delivered": Deliver, "bounced": Bounce, "complained": Complain, "suppressed": Suppress}[local]
	return kind, ok
}
