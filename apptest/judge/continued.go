package judge

import (
	"cmp"
	"fmt"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// Settle adds to what earlier runs of a fault have settled the cases of a further one. more is true if the sending
// has stopped in it, and has hidden other cases: those that were not tried, and those whose email waits behind the stop.
func Settle(m *facts.Model, rec *facts.Record, earlier facts.Settled) (_ facts.Settled, more bool) {
	j := judgeRun(m, rec)
	if len(j.Cases) == 0 || rec.Schedule != nil || len(rec.Orders) == 0 {
		return earlier, false
	}
	stop := j.Cases[len(j.Cases)-1] // if the emails have come in the end, or no order succeeds any more
	if stopped := facts.StopOf(j.Run); stopped.HasCase {
		stop = stopped.Case
	}
	settled := facts.Settled{Cases: slices.Clone(earlier.Cases), Stops: append(slices.Clone(earlier.Stops), stop.Case)}
	for _, c := range rec.AllCases() {
		behindStop := c.From != stop.From && slices.ContainsFunc(j.findings, func(f finding) bool {
			return f.id == sendingStops && c.Met(f.mail.Recipient)
		})
		if behindStop || c.Untried == facts.StoppedSending && c.Label != stop.Label {
			more = true
		} else if c.Untried == "" {
			settled.Cases = append(settled.Cases, c.Case)
		}
	}
	return settled, more
}

// withContinued lists each record, and after it those that continue it.
func withContinued(records []Record) (all []Record) {
	for _, r := range records {
		all = append(append(all, r), r.Continued...)
	}
	return all
}

// judgeFault judges the run of a fault, and those that continue it.
func judgeFault(m *facts.Model, r *facts.Record) *judgement {
	first := judgeRun(m, r)
	last := first
	for _, next := range facts.RecordsOf(r.Continued) {
		last.next = judgeRun(m, next)
		last = last.next
	}
	return first
}

// parts are the judgement and those that continue it.
func (j *judgement) parts() (all []*judgement) {
	for part := j; part != nil; part = part.next {
		all = append(all, part)
	}
	return all
}

// redone reports whether a case was tried again on a fresh copy.
func (j *judgement) redone(c facts.Case) bool {
	return slices.ContainsFunc(j.parts()[1:], func(later *judgement) bool {
		return slices.ContainsFunc(later.Cases, func(again facts.Case) bool { return again.Label == c.Label && again.Rejected == c.Rejected })
	})
}

// report is the result of a fault: that of its run, and of those that continue it.
func (j *judgement) report() result.Fault {
	if j.next == nil {
		return j.reportRun()
	}
	parts := j.parts()
	f := j.reportCopy(1, len(parts))
	for i, part := range parts[1:] {
		f = joinRuns(f, part.reportCopy(i+2, len(parts)))
	}
	if slices.ContainsFunc(f.Causes, result.Cause.Missing) {
		f.Reason = fmt.Sprintf("%s had not arrived, on %d copies of the application together", Emails(f.Expected-f.Arrived-f.HandedOver), len(parts))
	}
	return f
}

// reportCopy is the result of the n-th of several runs. Each of its losses keeps the run's own numbers.
func (j *judgement) reportCopy(n, of int) result.Fault {
	f := j.reportRun()
	for i, c := range f.Causes {
		if !c.Missing() {
			continue
		}
		f.Causes[i].Wait = fmt.Sprintf("on copy %d of %d of the application, %s", n, of, f.Reason)
		if absent := f.Expected - f.Arrived - f.HandedOver; len(c.Emails) < absent {
			f.Causes[i].Wait += fmt.Sprintf("; this finding is about %d of the %d", len(c.Emails), absent)
		}
	}
	return f
}

// joinRuns sums up two runs of one fault. The causes stay apart: each run has its own customers.
func joinRuns(f, next result.Fault) result.Fault {
	if worse := verify.Worse(f.Verdict, next.Verdict); worse != f.Verdict {
		f.Verdict, f.Reason = worse, next.Reason
	}
	for into, n := range map[*int]int{
		&f.Expected: next.Expected, &f.Arrived: next.Arrived, &f.Lost: next.Lost, &f.Late: next.Late, &f.Delayed: next.Delayed,
		&f.Unavoidable: next.Unavoidable, &f.Avoidable: next.Avoidable, &f.Again: next.Again, &f.Unexpected: next.Unexpected,
		&f.Unusable: next.Unusable, &f.OrdersFailed: next.OrdersFailed, &f.OrdersHung: next.OrdersHung, &f.HandedOver: next.HandedOver,
	} {
		*into += n
	}
	f.Seconds += next.Seconds
	f.DelayedSeconds, f.WaitedSeconds = max(f.DelayedSeconds, next.DelayedSeconds), max(f.WaitedSeconds, next.WaitedSeconds)
	f.Witness += "; on a fresh copy, " + next.Witness
	f.LongerCommand = cmp.Or(f.LongerCommand, next.LongerCommand)
	f.Emails, f.Others = append(f.Emails, next.Emails...), append(f.Others, next.Others...)
	f.Causes, f.Accepted = append(f.Causes, next.Causes...), append(f.Accepted, next.Accepted...)
	f.Findings, f.Advice = union(f.Findings, next.Findings...), union(f.Advice, next.Advice...)
	f.UsualCauses = union(f.UsualCauses, next.UsualCauses...)
	f.Notes = union(f.Notes, next.Notes...)
	for _, c := range next.Cases {
		f.Cases = withCell(f.Cases, c)
	}
	return f
}
