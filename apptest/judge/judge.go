// Package judge turns the records of "mailproof test" into findings and a verdict. It reads nothing but its
// arguments: no file, no network, no clock.
//
// [checks] say what happened to the customers, each finding with one of the [defects]. The baseline and
// allow accept some findings. Then the first of the [rules] that applies is the verdict.
package judge

import (
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// Judge says what the customers received in a run.
func Judge(l Learned, r Record) result.Fault {
	return judgeFault(facts.ModelOf(l), (*facts.Record)(&r)).report()
}

// judgement is the findings of a run, and the rule that follows from them.
type judgement struct {
	*facts.Run
	findings []finding
	exempted map[string]int // candidates, by the name of their exemption
	rule     rule
	reason   string
	next     *judgement   // of the run that continues it on a fresh copy, if there is one
	beside   []*judgement // all runs of its test, once they have ended
}

func judgeRun(m *facts.Model, r *facts.Record) *judgement {
	j, active := &judgement{Run: m.Read(r), exempted: map[string]int{}}, checks
	if r.Skipped != "" { // it was cut short, and shows nothing else
		active = []check{checkMissing, checkAvoidable, checkTexts}
	}
	if r.Fault == facts.LongOutage {
		active = []check{checkOutage, checkTexts}
	}
	if r.Fault == facts.SingleOrder {
		active = []check{checkSingleOrder, checkTexts}
	}
	for _, check := range active {
		for _, f := range withRetryProbe(j.Run, check(j.Run)) {
			j.add(f)
		}
	}
	j.weigh()
	j.rule, j.reason = j.decide()
	return j
}

func (j *judgement) add(f finding) {
	sameEmail := func(g finding) bool { return g.about != nil && g.about.Copies[0].ID == f.about.Copies[0].ID }
	if f.exemption != "" {
		j.exempted[f.exemption]++
	} else if f.about == nil || !slices.ContainsFunc(j.findings, sameEmail) {
		j.findings = append(j.findings, f)
	} else {
		first := &j.findings[slices.IndexFunc(j.findings, sameEmail)]
		first.formerIDs = slices.Concat(first.formerIDs, f.formerIDs)
	}
}

// Exempted counts, by the name of each exemption, what the checks have looked at in a run and not reported.
func Exempted(l Learned, r Record) map[string]int {
	counts := map[string]int{}
	for _, part := range judgeFault(facts.ModelOf(l), (*facts.Record)(&r)).parts() {
		for name, n := range part.exempted {
			counts[name] += n
		}
	}
	return counts
}

// Broken names the limits of allow that a run has not kept, the worst first.
func Broken(m *facts.Model, r *facts.Record) (names []string) {
	j := judgeRun(m, r)
	for _, l := range limits(m) {
		if j.has(verify.Fail, l.classes...) {
			names = append(names, l.name)
		}
	}
	return names
}

// Counting chooses between a run whose clock was moved early and its repeat. A repeat cannot take back a loss, nor
// another failure that the clock cannot have caused.
func Counting(m *facts.Model, first, repeat *facts.Record) *facts.Record {
	before, after := judgeRun(m, first), judgeRun(m, repeat)
	hidesLoss := before.has(verify.Fail, absent) && !after.has(verify.Fail, absent)
	hidesOther := !after.has(verify.Fail) && slices.ContainsFunc(before.findings, func(f finding) bool {
		stepped := slices.ContainsFunc(f.attempts, func(a facts.Attempt) bool { return first.ClockAhead(a.From) > m.Delay })
		mayBeTheClock := stepped || f.class == overdue
		return f.verdict == verify.Fail && f.mail != nil && !mayBeTheClock
	})
	if hidesLoss || hidesOther {
		first.DuplicatesUnconfirmed = !after.has(verify.Fail, avoidable, queuedTwice)
		return first
	}
	counts := *repeat
	counts.Notes = append(slices.Clone(counts.Notes), "In a first run, an email came twice, late or expired after a step of the fake clock. "+
		"The step may have caused that, so the fault was run again with a clock that waited. This is the result of the second run.")
	counts.MissedBefore = Awaited(m, first)
	return &counts
}

// Certain reports whether a finding is a loss that no delay explains.
func Certain(c result.Cause) bool {
	return defect(c.ID).final() && defect(c.ID) != jobTooEarly // that one is inferred from the missing email
}

// The evidence.
type (
	Record   = record.Record
	Learned  = record.Learned
	Settings = record.Settings
)
