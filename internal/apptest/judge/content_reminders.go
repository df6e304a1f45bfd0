package judge

import (
	"fmt"
	"slices"
	"time"

	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// SmallSteps move the clock so that two due times of one reminder do not fall into one step.
func SmallSteps() []time.Duration {
	steps := []time.Duration{time.Minute, 5 * time.Minute, 10 * time.Minute, 20 * time.Minute, 30 * time.Minute, 45 * time.Minute}
	for d := time.Hour; d <= Horizon; d += time.Hour {
		steps = append(steps, d)
	}
	return steps
}

// burst is the copies of one reminder that a customer got after one step of the clock.
type burst struct {
	*email
	step int
	rows []row
}

func (m *Model) bursts(r *Run) (all []*burst) {
	known := map[[4]any]*burst{}
	for _, s := range messages(r, m.emailsOf(r), m.reader) {
		if r.ahead(s.row.From) <= m.Delay || !fitsAny(m.later, s.of.shape) || m.IsCustomer(s.of.recipient) && !fitsAny(m.reminders, s.of.shape) {
			continue
		}
		step := slices.IndexFunc(r.Steps, func(step record.Step) bool { return step.Ahead == r.ahead(s.row.From) })
		text := s.of.content.Shape // with a fault, the usual number decides, so a new token hides nothing
		if r.unbroken() {
			text = fmt.Sprint(s.of.mark, s.Files)
		}
		key := [4]any{s.of.recipient, s.of.subject, text, step}
		if known[key] == nil {
			known[key] = &burst{email: s.of, step: step}
			all = append(all, known[key])
		}
		known[key].rows = append(known[key].rows, s.row)
	}
	return all
}

// recurs reports whether the step before or after had the reminder too: its period may be shorter than a step.
func (b *burst) recurs(all []*burst) bool {
	return slices.ContainsFunc(all, func(o *burst) bool {
		return o.recipient == b.recipient && o.shape == b.shape && (o.step == b.step-1 || o.step == b.step+1)
	})
}

func (b *burst) afterSmallStep(r *Run) bool {
	if b.step == 0 {
		return r.Steps[0].Ahead <= time.Minute
	}
	return r.Steps[b.step].Ahead-r.Steps[b.step-1].Ahead <= time.Hour
}

// NeedsSmallSteps reports whether the last run without a fault had copies of a reminder which [SmallSteps] may separate.
func (m *Model) NeedsSmallSteps() bool {
	if len(m.runs) == 0 {
		return false
	}
	r := m.runs[len(m.runs)-1]
	all := m.bursts(r)
	return slices.ContainsFunc(all, func(b *burst) bool { return len(b.rows) > 1 && !b.afterSmallStep(r) && !b.recurs(all) })
}

// unexplored reports whether the clock was further ahead at an attempt than in any run without a fault.
func (t *tally) unexplored(a row) bool {
	return !slices.ContainsFunc(t.runs, func(r *Run) bool { return t.record.ahead(a.From) <= r.ahead(r.Closed)+15*time.Minute })
}

func (t *tally) checkReminders() []finding {
	all, _ := t.withReminders().doubledReminders()
	return all
}

// doubledReminders also counts those that the step of the clock can explain.
func (t *tally) doubledReminders() (found []finding, explained int) {
	r := t.record
	all := t.bursts(r)
	if len(all) == 0 {
		return nil, 0
	}
	learned := t.bursts(t.runs[len(t.runs)-1])
	for _, b := range all {
		n, orders := 1, r.ordersBy(b.recipient)
		for i := 1; i < len(b.rows); i++ {
			if !t.history.unavoidable(b.rows[i-1], b.rows[i]) {
				n++
			}
		}
		if !t.Order { // each email may stand for an order with its own reminder
			orders = len(t.usual[b.recipient])
		}
		orders = max(1, orders)
		why, usual := "", mostOfKind(learned, b)
		if r.returned(b.recipient) {
			orders, usual = 2*orders, 2*usual
		}
		switch {
		case n <= orders:
			continue
		case r.unbroken() && b.afterSmallStep(r) && !b.recurs(all):
			why = "the clock had moved by an hour at most"
		case !r.unbroken() && usual > 0 && n >= 2*usual && !t.unexplored(b.rows[0]) && !fitsAny(t.kinds, b.shape): // or else one may be a retry
			why = fmt.Sprintf("without a fault, a customer gets %d in that time", usual)
		case !r.unbroken() && n <= usual: // the run without a fault has said it
			continue
		default:
			explained++
			continue
		}
		f := t.found(avoidable, because(repeatedReminder, fmt.Sprintf("%d copies came together; %s", n, why),
			"Schedule a reminder under a unique key, so that a retry or a restart adds no second one. Run one scheduler, or claim each reminder before it is sent."),
			reports.MailAvoidable, b.recipient, b.subject, b.rows)
		f.n = n - orders
		found = append(found, f)
	}
	return found, explained
}

func (r *Run) ordersBy(customer string) (n int) {
	for _, o := range r.Orders {
		if o.Email == customer {
			n++
		}
	}
	return n
}

// mostOfKind is the largest number of such reminders that a customer has in some bursts.
func mostOfKind(all []*burst, like *burst) (most int) {
	counts := map[string]int{}
	for _, b := range all {
		if b.shape == like.shape {
			counts[b.recipient] += len(b.rows)
			most = max(most, counts[b.recipient])
		}
	}
	return most
}
