package judge

import (
	"slices"

	"mailproof/harness/faults"
	"mailproof/internal/apptest/record"
)

const surviveTwice = "If the application survives each of these faults alone, look at the code that handles the first: " +
	"it must never hold an email only in memory. Store the retry before the job is removed, or do both in one transaction."

// chains returns those of a schedule in which a fault took effect.
func (r *Run) chains() []faults.Met {
	if r.Breaks == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.Breaks.Chains), func(m faults.Met) bool { return len(m.Faults) == 0 })
}

// chainOf returns the chain that met a customer's order. With a workload, the last one may have met each.
func (r *Run) chainOf(recipient string) (faults.Met, bool) {
	for _, m := range slices.Backward(r.chains()) {
		if len(r.Orders) == 0 || met(faults.Case{Customers: m.Customers}, recipient) {
			return m, true
		}
	}
	return faults.Met{}, false
}

// placeInChain is a whole chain as one case.
func (r *Run) placeInChain(recipient string) (place, bool) {
	m, ok := r.chainOf(recipient)
	if !ok {
		return place{}, false
	}
	p := place{Case: faults.Case{Customers: m.Customers, From: m.Faults[0].From}, at: -1, story: m.Story()}
	for _, c := range r.cases() {
		p.Committed = append(p.Committed, c.Committed...)
	}
	for _, f := range m.Faults {
		p.From, p.To = min(p.From, f.From), max(p.To, f.To)
	}
	return p, true
}

// excusedByOneOf reports whether each duplicate up to this one has an excuse of its own. Faults that overlap
// may cause their duplicates in any order, and long after they have ended.
func (h *history) excusedByOneOf(first, second row) bool {
	copies := slices.DeleteFunc(slices.Clone(h.of[RecipientOf(first)]), func(a row) bool {
		return !a.Stored || a.From > first.From || a.Subject != first.Subject
	})
	copies = append(copies, second)
	var left []faults.Case
	for _, c := range h.cases {
		left = append(left, slices.Repeat([]faults.Case{c}, min(excuses(c), len(copies)))...)
	}
	excused := false
	for i := 1; i < len(copies); i++ {
		if excused = unanswerable(copies[i-1]) || h.interrupted(copies[i-1], copies[i]); excused {
			continue
		}
		at := slices.IndexFunc(left, func(c faults.Case) bool { return c.From <= copies[i].From && h.inProgress(c, copies[:i]) })
		if excused = at >= 0; excused {
			left = slices.Delete(left, at, at+1)
		}
	}
	return excused
}

// inProgress reports whether a case met an email. The time in which its sender may note the reply does not
// pass while something else is broken.
func (h *history) inProgress(c faults.Case, copies []row) bool {
	if record.BrokeService(c) {
		c.To += reconnecting.Nanoseconds()
	}
	return met(c, RecipientOf(copies[0])) || slices.ContainsFunc(copies, func(a row) bool {
		return (c.Backlog || a.From <= c.To) && (a.To == 0 || Healthy(h.events, a.To, c.From) < noting)
	})
}

func (t *tally) whyMissingInChain(recipient string) cause {
	m, ok := t.record.chainOf(recipient)
	if !ok {
		return because(lostUnexplained, "it was not ordered during a fault", lookForStopped)
	}
	last, _ := faults.Find(faults.InApplications, m.Faults[len(m.Faults)-1].Name)
	c := cause{id: lostUnexplained, title: m.Story() + ": the email does not come", detail: m.Story(), advice: last.Advice.Lost}
	if len(m.Faults) > 1 {
		c.advice = surviveTwice
	}
	return c
}
