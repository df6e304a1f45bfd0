package judge

import (
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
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
	for _, s := range m.CustomerMessages(r) {
		later := r.ClockAhead(s.Attempt.From) > m.Delay && facts.FitsAny(m.Later, s.Of.Shape)
		if !later || m.IsCustomer(s.Recipient) && !facts.FitsAny(m.Reminders, s.Of.Shape) {
			continue
		}
		step := slices.IndexFunc(r.Steps, func(step record.Step) bool { return step.Ahead == r.ClockAhead(s.Attempt.From) })
		text := s.Of.Content.Shape // with a fault, the usual number decides, so a new token hides nothing
		if r.FaultFree() {
			text = fmt.Sprint(s.Of.Mark, s.Files)
		}
		key := [4]any{s.Of.Recipient, s.Of.Subject, text, step}
		if known[key] == nil {
			known[key] = &burst{Email: s.Of, step: step}
			all = append(all, known[key])
		}
		known[key].rows = append(known[key].rows, s.Attempt)
	}
	return all
}

// recurs reports whether the step before or after had the reminder too: its period may be shorter than a step.
func (b *burst) recurs(all []*burst) bool {
	return slices.ContainsFunc(all, func(o *burst) bool {
		adjacent := o.step == b.step-1 || o.step == b.step+1
		return adjacent && o.Recipient == b.Recipient && o.Shape == b.Shape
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

// repeatedBurst has more copies that the sender could avoid than the customer has orders.
type repeatedBurst struct {
	*burst
	copies, orders int
	// usual is the largest number that a customer gets without a fault. recurring is that of [burst.recurs].
	usual     int
	recurring bool
}

var reminderExemptions = exemptions[repeatedBurst]{
	{"as-many-without-a-fault", func(r *facts.Run, b repeatedBurst) bool { return !r.FaultFree() && b.copies <= b.usual }},
	{"step-passed-several-due-times", func(r *facts.Run, b repeatedBurst) bool {
		if r.FaultFree() {
			return !b.afterSmallStep(r.Record) || b.recurring
		}
		doubled, mayBeARetry := b.usual > 0 && b.copies >= 2*b.usual, facts.FitsAny(r.Kinds, b.Shape)
		return !doubled || mayBeARetry || unexplored(r, b.rows[0])
	}},
}

func checkReminders(r *facts.Run) []finding { return repeatedReminders(withReminders(r)) }

func repeatedReminders(r *facts.Run) []finding {
	all := bursts(r.Model, r.Record)
	if len(all) == 0 {
		return nil
	}
	var repeated []repeatedBurst
	learned := bursts(r.Model, r.FaultFreeRuns[len(r.FaultFreeRuns)-1])
	for _, own := range all {
		b := repeatedBurst{own, 1, max(1, r.OrdersBy(own.Recipient)), maxOfKind(learned, own), own.recurs(all)}
		for i := 1; i < len(b.rows); i++ {
			if !r.Unavoidable(b.rows[i-1], b.rows[i]) {
				b.copies++
			}
		}
		if !r.Order { // each email may stand for an order with its own reminder
			b.orders = max(1, len(r.UsualOf(b.Recipient)))
		}
		if r.Returned(b.Recipient) {
			b.orders, b.usual = 2*b.orders, 2*b.usual
		}
		if b.copies > b.orders {
			repeated = append(repeated, b)
		}
	}
	return reminderExemptions.findings(r, repeated, func(b repeatedBurst) finding {
		why := fmt.Sprintf("without a fault, a customer gets %d in that time", b.usual)
		if r.FaultFree() {
			why = "the clock had moved by an hour at most"
		}
		f := newFinding(r, avoidable, because(repeatedReminder, fmt.Sprintf("%d copies came together; %s", b.copies, why)),
			result.MailAvoidable, b.Recipient, b.Subject, b.rows)
		f.n = b.copies - b.orders
		f.mail.Next = quoteLog(r, facts.WindowOfCopies(r, b.rows[0], b.rows[len(b.rows)-1]))
		return f
	})
}

// maxOfKind is the largest number of such reminders that a customer has in some bursts.
func maxOfKind(all []*burst, like *burst) (largest int) {
	counts := map[string]int{}
	for _, b := range all {
		if b.Shape == like.Shape {
			counts[b.Recipient] += len(b.rows)
			largest = max(largest, counts[b.Recipient])
		}
	}
	return largest
}
