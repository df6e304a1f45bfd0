package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/facts"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// addStepRows returns what was not tested of them. A step that most runs do not have, such as the write of a
// timer, is shown only if breaking it did harm.
func addStepRows(res *result.Application, records []Record) []string {
	rows, runs := facts.StepRows(records)
	var untested []facts.Gap
	for _, s := range rows {
		row := result.CrashRow{Process: s.Process, Service: s.Service, Name: s.Name, Detail: s.Detail, SQL: s.SQL}
		var gaps []facts.Gap
		for _, fault := range facts.StepFaults {
			label, seen := s.Labels[fault]
			c := cell(res.Faults, fault, label)
			switch {
			case s.SendsEmail():
				c = wholeRun(res.Faults, facts.Traits(fault).AtFinalDot, s.Label())
			case !seen:
				if c.Label = s.Label(); slices.ContainsFunc(rows, func(other facts.StepRow) bool { return other.Labels[fault] != "" }) {
					gaps = append(gaps, facts.Gap{Fault: fault, Label: s.Label(), Why: "that run did not see this step"})
				}
			case c.Result == result.CaseUntried && c.Why != "":
				gaps = append(gaps, facts.Gap{Fault: fault, Label: label, Why: c.Why})
			}
			row.Cells = append(row.Cells, c)
		}
		if 2*len(s.Labels) >= runs || slices.ContainsFunc(row.Cells, harmed) {
			res.Steps = append(res.Steps, row)
			untested = append(untested, gaps...)
		}
	}
	for _, r := range facts.RecordsOf(records) {
		untested = slices.Concat(untested, addStatementRows(res, r), facts.UncancelledSteps(r.Breaks, r.Fault), facts.CommitsNotOvertaken(r))
	}
	return describeGaps(untested, records)
}

// addStatementRows shows the statements whose error did harm, each before the next step. It returns the errors
// with an open connection that were not tried, unless the cell of their step says so.
func addStatementRows(res *result.Application, r *facts.Record) (untested []facts.Gap) {
	rejected := facts.Filter(r.AllCases(), func(p facts.Case) bool { return p.Rejected && p.AtStep() })
	for _, p := range slices.SortedStableFunc(slices.Values(rejected), facts.ByPosition) {
		c := cell(res.Faults, r.Fault, p.Label)
		s := p.Row()
		if p.Untried != "" && (p.AtStatement() || c.Result != result.CaseUntried) {
			untested = append(untested, facts.Gap{Fault: r.Fault, Label: p.Label + either(p.AtStatement(), "", " with an open connection"), Why: p.Untried})
		}
		if !p.AtStatement() || !harmed(c) {
			continue
		}
		row := result.CrashRow{Process: s.Process, Service: s.Service, Name: s.Name, SQL: s.SQL}
		for _, fault := range facts.StepFaults {
			row.Cells = append(row.Cells, cell(nil, fault, p.Label))
		}
		row.Cells[slices.Index(facts.StepFaults, r.Fault)] = c
		next := slices.IndexFunc(res.Steps, func(row result.CrashRow) bool {
			return p.Position() < len(r.Breaks.Steps) && row.Label() == r.Breaks.Steps[p.Position()].Label()
		})
		if next < 0 {
			next = len(res.Steps)
		}
		res.Steps = slices.Insert(res.Steps, next, row)
	}
	return untested
}

func harmed(c result.Case) bool {
	return !slices.Contains([]string{result.CaseSafe, result.CaseTwice, result.CaseUntried}, c.Result)
}

// addCrashTable puts together the cases of all runs, and says what they have not tested.
func addCrashTable(res *result.Application, records []Record) {
	var services, untested, unbroken, dropped []string
	records = withContinued(records)
	for _, r := range records {
		if facts.Watched(r.Fault) && r.Inapplicable && r.Breaks == nil {
			untested = append(untested, untestedGap(r.Skipped))
		}
		if r.Breaks == nil {
			continue
		}
		if len(r.Orders) == 0 && r.Skipped == "" && r.Schedule == nil {
			untested = append(untested, untestedGap(NoOrder))
		}
		unbroken = union(unbroken, r.Breaks.Unbroken...)
		dropped = union(dropped, r.Breaks.Dropped...)
		for _, why := range r.Breaks.Unseen {
			untested = append(untested, "steps that the proxy could not read ("+why+")")
		}
		for _, c := range r.Breaks.Cases {
			if c.Untried != "" && (len(r.Breaks.Steps) == 0 || r.Skipped != "") { // the others are in the rows
				untested = append(untested, fmt.Sprintf("%s at %s (%s)", r.Fault, c.Label, c.Untried))
			}
			if slices.Contains(facts.ServiceFaults, r.Fault) && !slices.Contains(services, c.Label) {
				services = append(services, c.Label)
			}
		}
	}
	steps, _ := facts.StepRows(records)
	unbroken = slices.DeleteFunc(unbroken, func(label string) bool { // another run may have seen it in each order
		return slices.ContainsFunc(steps, func(s facts.StepRow) bool { return s.Label() == label })
	})
	if len(unbroken) > 0 {
		untested = append(untested, "writes that a timer makes between the orders ("+Some(unbroken)+")")
	}
	ordered := slices.ContainsFunc(records, func(r Record) bool { return len(r.Orders) > 0 })
	if len(steps) > 0 && ordered && !slices.ContainsFunc(steps, facts.StepRow.InDatabase) {
		untested = append(untested, "writes to a database (none was seen; SQLite has no connection)")
	}
	res.NotTested = union(res.NotTested, append(untested, addStepRows(res, records)...)...)
	dropped = slices.DeleteFunc(dropped, func(label string) bool { // a row has gaps of its own
		return slices.Contains(unbroken, label) || slices.ContainsFunc(res.Steps, func(row result.CrashRow) bool { return row.Label() == label })
	})
	if len(dropped) > 0 {
		res.NotTested = append(res.NotTested, "steps that only some orders take ("+Some(dropped)+")")
	}
	for _, name := range services {
		row := result.CrashRow{Name: name}
		for _, fault := range serviceColumns(records) {
			row.Cells = append(row.Cells, cell(res.Faults, fault, name))
		}
		res.Services = append(res.Services, row)
	}
}

func untestedGap(why string) string { return "the gap between an order and its email (" + why + ")" }

// equalNotes say which processes share the rows of another.
func equalNotes(l Learned, rows []result.CrashRow) (notes []string) {
	for _, row := range rows {
		others := facts.Filter(slices.Sorted(maps.Keys(l.Equal)), func(name string) bool { return l.Equal[name] == row.Process })
		if len(others) > 0 {
			notes = union(notes, fmt.Sprintf("The steps of %s include those of %s, because they do the same work.", row.Process, Some(others)))
		}
	}
	return notes
}

// serviceColumns has the long faults only if one of them has run.
func serviceColumns(records []Record) []string {
	if slices.ContainsFunc(records, func(r Record) bool { return facts.Traits(r.Fault).Outage > 0 }) {
		return facts.ServiceFaults
	}
	return facts.Filter(facts.ServiceFaults, func(fault string) bool { return facts.Traits(fault).Outage == 0 })
}

func cell(all []result.Fault, fault, label string) result.Case {
	for _, f := range all {
		if i := slices.IndexFunc(f.Cases, func(c result.Case) bool { return c.Label == label }); f.Name == fault && i >= 0 {
			c := f.Cases[i]
			c.Fault = fault
			return c
		}
	}
	return result.Case{Label: label, Result: result.CaseUntried}
}

// wholeRun is the cell of a step that a fault of the mail server breaks.
func wholeRun(all []result.Fault, fault, label string) result.Case {
	c := result.Case{Label: label, Result: result.CaseUntried}
	i := slices.IndexFunc(all, func(f result.Fault) bool { return f.Name == fault })
	if i < 0 || all[i].Verdict == verify.SkippedRun || all[i].Verdict == verify.Invalid {
		return c
	}
	f := all[i]
	when := func(ok bool, res string) string { return either(ok, res, "") }
	c.Fault, c.Why = fault, f.Text
	c.Result = cmp.Or(when(f.Unexpected > 0, result.CaseUnexpected), when(f.Lost > 0 && f.Verdict != verify.Undecided, result.CaseMissing),
		when(f.Unusable > 0, result.CaseUnusable), when(f.OrdersHung > 0, result.CaseHangs),
		when(f.Avoidable+f.Again > 0, result.CaseAvoidable), when(f.Verdict == verify.Undecided, result.CaseUndecided),
		when(f.Unavoidable > 0, result.CaseTwice), result.CaseSafe)
	return c
}

// describeGaps says each reason once for the faults that have missed the same steps. A job queue can have twenty steps.
func describeGaps(gaps []facts.Gap, records []Record) (text []string) {
	var (
		order  []facts.Gap // without labels
		labels = map[facts.Gap][]string{}
		noMore = "the run had too few orders"
	)
	for _, g := range gaps {
		key := facts.Gap{Fault: g.Fault, Why: g.Why}
		if labels[key] == nil {
			order = append(order, key)
		}
		labels[key] = append(labels[key], g.Label)
	}
	for _, r := range facts.RecordsOf(records) {
		noMore = cmp.Or(r.NoMoreOrders, noMore)
	}
	for len(order) > 0 {
		first := order[0]
		var names []string
		order = slices.DeleteFunc(order, func(g facts.Gap) bool {
			same := g.Why == first.Why && slices.Equal(labels[g], labels[first])
			if same {
				names = append(names, g.Fault)
			}
			return same
		})
		why := first.Why
		if why == facts.NoCustomerLeft {
			why = noMore
		}
		text = append(text, fmt.Sprintf("%s at %s (%s)", strings.Join(names, ", "), Some(labels[first]), why))
	}
	return text
}
