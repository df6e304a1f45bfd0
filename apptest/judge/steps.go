package judge

import (
	"cmp"
	"fmt"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/result"
)

// NoOrder is why the steps of an order cannot be broken.
const NoOrder = "it needs order instead of workload"

// whyMissingAt explains the loss of an email that met a case; false if the case does not explain it.
func whyMissingAt(p facts.Case, orderFailed, jobAlive bool) (cause, bool) {
	notQueued := orderFailed || !p.Sends || p.BeforeQueue()
	switch {
	case !p.AtStep() && orderFailed:
		return cause{id: dualWrite}, true
	case !p.AtStep():
		return cause{id: lostInOutage, place: p.Label}, true
	case p.Idle(): // its customer ordered afterwards
		return cause{}, false
	case p.Slow() && p.FirstStep(): // the queue was not seen, so only a finished job shows that it was too early
		return cause{id: jobTooEarly, place: p.Process()}, p.DelaysCommit() && !orderFailed && !jobAlive
	case p.Slow(): // nothing failed, so something was too early
		return cause{id: jobTooEarly, place: p.Process()}.formerly(beforeCommit), p.DelaysCommit()
	case p.InOrder() && notQueued && !orderFailed && p.FailsBeforeCommit():
		return cause{id: errorSwallowed, place: p.Process()}, true
	case p.InOrder() && notQueued:
		return cause{id: dualWrite, place: p.Process()}, p.CutShort()
	case p.Refused(), p.Publishes() && !p.Sends:
		return cause{id: jobLost, place: p.Process(), interrupted: true, symptom: missingAfterPublish}, true
	case p.Fails():
		return cause{id: jobLost, place: p.Process(), interrupted: true, symptom: missingAfterStepError}, true
	}
	return cause{id: jobLost, place: p.Process(), interrupted: true}, true
}

// whyMissingInCase names the case that met the order, or else the last one before it.
func whyMissingInCase(r *facts.Run, recipient string) cause {
	p, ok := r.CaseOf(recipient)
	switch {
	case ok:
	case len(r.Orders) > 0:
		return because(lostUnexplained, "it was not ordered during a fault; the last one before was: "+r.LastCaseBefore(recipient).String())
	case len(r.Cases) > 1:
		return because(lostUnexplained, "nothing shows which of the broken steps or services had it; break one at a time with --step, or write order instead of workload")
	default:
		p = r.Cases[0]
	}
	if c, explains := whyMissingWhenOvertaken(r, p, recipient); explains {
		return c
	}
	c, explains := whyMissingAt(p, r.OrderFailed(recipient), r.PendingJobs() > 0 || len(r.AttemptsTo[recipient]) > 0)
	if !explains {
		return because(lostUnexplained, p.String()+", but nothing shows that this lost the email")
	}
	c.detail = p.String() + ": " + describeOrder(r, recipient)
	if c.id == dualWrite && r.Listed != nil && !r.ExpectLists(recipient) { // nothing shows that it was committed
		return because(orderForgotten, c.detail).in(c.place).formerly(dualWrite)
	}
	if order, _ := r.OrderOf(recipient); c.id == dualWrite && p.AtStep() && !p.SplitsOrder(order) {
		return c.as(missingBeforeQueue)
	}
	return c
}

// whyMissingWhenOvertaken explains the loss of either email of a slow step; false if the rules for each step apply.
func whyMissingWhenOvertaken(r *facts.Run, p facts.Case, recipient string) (cause, bool) {
	unattempted := len(r.AttemptsTo[recipient]) == 0
	switch {
	case p.Overtakes(recipient):
		c := because(lostUnexplained, "it was ordered while "+p.Past()+" for another customer: "+describeOrder(r, recipient))
		if unattempted {
			c = c.as(missingBehindSlowStep)
		}
		return c, true
	case p.PassedByReader() && unattempted && !r.OrderFailed(recipient):
		process, query := p.ReaderQuery()
		detail := fmt.Sprintf("%s: %s; %s reads %s", p, describeOrder(r, recipient), process, query)
		return because(commitSkipped, detail).in(p.Process()).formerly(jobTooEarly), true
	}
	return cause{}, false
}

// describeOrder says what is known about the order of a missing email. Only expect can show that it exists.
func describeOrder(r *facts.Run, customer string) string {
	_, ordered := r.OrderOf(customer)
	switch {
	case r.ExpectLists(customer):
		return "the order exists, and its email does not come"
	case !ordered, r.OrderFailed(customer):
		return "its email does not come"
	case r.Listed != nil:
		return succeededUnlisted
	}
	return "the order succeeded, and its email does not come"
}

// inCase adds to a cause the case that met its order.
func inCase(r *facts.Run, recipient string, c cause) cause {
	if p, ok := r.CaseOf(recipient); ok {
		c.place, c.detail = p.Process(), p.String()+": "+c.detail
	}
	return c
}

func checkHalfDone(r *facts.Run) (all []finding) {
	c := because(dualWrite, "the order failed after a write was committed, and no email came. If the order exists, its email is lost").as(halfDone)
	for _, customer := range r.HalfDone() {
		all = append(all, newFinding(r, inconclusive, inCase(r, customer, c), result.MailNotArrived, customer, "", r.AttemptsTo[customer]))
	}
	return all
}

// commandFor repeats only the case of a finding, "" if that of the run does.
func commandFor(r *facts.Run, f finding) string {
	if f.mail == nil || r.Schedule != nil || f.id == sendingStops { // which may take several cases
		return ""
	}
	if p, ok := r.CaseOf(f.mail.Recipient); ok {
		return facts.CommandAtStep(r.Command, p.Label)
	}
	return facts.CommandAtStep(r.Command, facts.CancelStepOf(r.Record, f.mail.Recipient))
}

// caseResults are the run's cells of the crash table.
func (j *judgement) caseResults() (all []result.Case) {
	r := j.Run
	if r.Breaks == nil || r.Schedule != nil {
		return nil
	}
	for _, c := range r.AllCases() {
		res := result.Case{Label: c.Label, Result: result.CaseUntried, Why: c.Untried}
		if c.Untried == "" {
			worst := 0
			for _, f := range j.findings {
				worst = max(worst, slices.Index(cellOrder, cellOf(j.Run, c, f)))
			}
			res.Result = cellOrder[worst]
			res.Why = c.String()
		}
		if !j.redone(c) {
			all = withCell(all, res)
		}
	}
	return all
}

// withCell keeps the worse one of a step that fails in two ways.
func withCell(all []result.Case, c result.Case) []result.Case {
	i := slices.IndexFunc(all, func(other result.Case) bool { return other.Label == c.Label })
	if i < 0 {
		return append(all, c)
	}
	if slices.Index(cellOrder, c.Result) > slices.Index(cellOrder, all[i].Result) {
		all[i] = c
	}
	return all
}

// cellOrder has the worst last.
var cellOrder = []string{result.CaseSafe, result.CaseTwice, result.CaseUndecided, result.CaseAvoidable, result.CaseHangs, result.CaseUnusable, result.CaseMissing, result.CaseUnexpected}

// cells say what a finding of each class means for its case.
var cells = map[class]string{
	absent: result.CaseMissing, unwanted: result.CaseUnexpected, unusable: result.CaseUnusable,
	avoidable: result.CaseAvoidable, queuedTwice: result.CaseAvoidable, unavoidable: result.CaseTwice, inconclusive: result.CaseUndecided,
	hung: result.CaseHangs,
}

// cellOf is what one finding says about a case.
func cellOf(r *facts.Run, c facts.Case, f finding) string {
	if f.mail == nil || f.id == lostWithoutFault {
		return result.CaseSafe
	}
	customer := f.mail.Recipient
	_, placed := r.CaseOf(customer)
	if f.id == sendingStops {
		return cellOfStop(r, c, f)
	}
	closest := len(r.Orders) == 0 || r.LastCaseBefore(customer).Label == c.Label
	suspected := f.class == absent && !placed && closest
	switch {
	case !c.Met(customer) && !suspected:
		return result.CaseSafe
	case f.mayCome, suspected && f.id == lostUnexplained:
		return result.CaseUndecided
	}
	return cmp.Or(cells[f.class], result.CaseSafe)
}

// cellOfStop blames one case. What the others have done to an email that waits behind the stop is not known.
func cellOfStop(r *facts.Run, c facts.Case, f finding) string {
	stop := facts.StopOf(r).Case
	switch {
	case c.From == stop.From && !f.mayCome:
		return result.CaseMissing
	case c.From == stop.From, c.Met(f.mail.Recipient):
		return result.CaseUndecided
	}
	return result.CaseSafe
}

func whyMissingInChain(r *facts.Run, recipient string) cause {
	m, ok := r.ChainOf(recipient)
	if !ok {
		return because(lostUnexplained, "it was not ordered during a fault")
	}
	return because(lostUnexplained, m.Story()).as(missingAfterChain)
}
