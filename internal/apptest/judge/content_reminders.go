package judge

import (
	"fmt"
	"slices"
	"time"

	"mailproof/internal/apptest/facts"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// SmallSteps move the clock so that two due times of one reminder do not fall into one step.
func SmallSteps() []time.Duration {
	steps := []time.Duration{time.Minute, 5 * time.Minute, 10 * time.Minute, 20 * time.Minute, 30 * time.Minute, 45 * time.Minute}
	for d := time.Hour; d <= facts.Horizon; d += time.Hour {
		steps = append(steps, d)
	}
	return steps
}

// burst is the copies of one reminder that a customer got after one step of the clock.
type burst struct {
	*facts.Email
	step int
	rows []facts.Attempt
}

func bursts(m *facts.Model, r *facts.Record) (all []*burst) {
	known := map[[4]any]*burst{}
	for _, s := range messages(r, m.EmailsOf(r), m.GetsOwnEmails) {
		if r.ClockAhead(s.row.From) <= m.Delay || !facts.FitsAny(m.Later, s.of.Shape) || m.IsCustomer(s.of.Recipient) && !facts.FitsAny(m.Reminders, s.of.Shape) {
			continue
		}
		step := slices.IndexFunc(r.Steps, func(step record.Step) bool { return step.Ahead == r.ClockAhead(s.row.From) })
		text := s.of.Content.Shape // with a fault, the usual number decides, so a new token hides nothing
		if r.FaultFree() {
			text = fmt.Sprint(s.of.Mark, s.Files)
		}
		key := [4]any{s.of.Recipient, s.of.Subject, text, step}
		if known[key] == nil {
			known[key] = &burst{Email: s.of, step: step}
			all = append(all, known[key])
		}
		known[key].rows = append(known[key].rows, s.row)
	}
	return all
}

// recurs reports whether the step before or after had the reminder too: its period may be shorter than a step.
func (b *burst) recurs(all []*burst) bool {
	return slices.ContainsFunc(all, func(o *burst) bool {
		return o.Recipient == b.Recipient && o.Shape == b.Shape && (o.step == b.step-1 || o.step == b.step+1)
	})
}

func (b *burst) afterSmallStep(r *facts.Record) bool {
	if b.step == 0 {
		return r.Steps[0].Ahead <= time.Minute
	}
	return r.Steps[b.step].Ahead-r.Steps[b.step-1].Ahead <= time.Hour
}

// NeedsSmallSteps reports whether the last run without a fault had copies of a reminder which [SmallSteps] may separate.
func NeedsSmallSteps(m *facts.Model) bool {
	if len(m.FaultFreeRuns) == 0 {
		return false
	}
	r := m.FaultFreeRuns[len(m.FaultFreeRuns)-1]
	all := bursts(m, r)
	return slices.ContainsFunc(all, func(b *burst) bool { return len(b.rows) > 1 && !b.afterSmallStep(r) && !b.recurs(all) })
}

// unexplored reports whether the clock was further ahead at an attempt than in any run without a fault.
func unexplored(r *facts.Run, a facts.Attempt) bool {
	return !slices.ContainsFunc(r.FaultFreeRuns, func(usual *facts.Record) bool {
		return r.ClockAhead(a.From) <= usual.ClockAhead(usual.Closed)+15*time.Minute
	})
}

func checkReminders(r *facts.Run) []finding {
	all, _ := doubledReminders(withReminders(r))
	return all
}

// doubledReminders also counts those that the step of the clock can explain.
func doubledReminders(r *facts.Run) (found []finding, explained int) {
	all := bursts(r.Model, r.Record)
	if len(all) == 0 {
		return nil, 0
	}
	learned := bursts(r.Model, r.FaultFreeRuns[len(r.FaultFreeRuns)-1])
	for _, b := range all {
		n, orders := 1, r.OrdersBy(b.Recipient)
		for i := 1; i < len(b.rows); i++ {
			if !r.Unavoidable(b.rows[i-1], b.rows[i]) {
				n++
			}
		}
		if !r.Order { // each email may stand for an order with its own reminder
			orders = len(r.Usual[b.Recipient])
		}
		orders = max(1, orders)
		why, usual := "", maxOfKind(learned, b)
		if r.Returned(b.Recipient) {
			orders, usual = 2*orders, 2*usual
		}
		switch {
		case n <= orders:
			continue
		case r.FaultFree() && b.afterSmallStep(r.Record) && !b.recurs(all):
			why = "the clock had moved by an hour at most"
		case !r.FaultFree() && usual > 0 && n >= 2*usual && !unexplored(r, b.rows[0]) && !facts.FitsAny(r.Kinds, b.Shape): // or else one may be a retry
			why = fmt.Sprintf("without a fault, a customer gets %d in that time", usual)
		case !r.FaultFree() && n <= usual: // the run without a fault has said it
			continue
		default:
			explained++
			continue
		}
		f := newFinding(r, avoidable, because(repeatedReminder, fmt.Sprintf("%d copies came together; %s", n, why),
			"Schedule a reminder under a unique key, so that a retry or a restart adds no second one. Run one scheduler, or claim each reminder before it is sent."),
			reports.MailAvoidable, b.Recipient, b.Subject, b.rows)
		f.n = n - orders
		found = append(found, f)
	}
	return found, explained
}

// maxOfKind is the largest number of such reminders that a customer has in some bursts.
func maxOfKind(all []*burst, like *burst) (most int) {
	counts := map[string]int{}
	for _, b := range all {
		if b.Shape == like.Shape {
			counts[b.Recipient] += len(b.rows)
			most = max(most, counts[b.Recipient])
		}
	}
	return most
}
