// Package judge turns the records of "mailproof test" into findings and a verdict. It reads nothing but its
// arguments: no file, no network, no clock.
//
// [checks] say what happened to the customers, each finding with one of the [defects]. The baseline and
// allow accept some findings. Then the first of the [rules] that applies is the verdict.
package judge

import (
	"mailproof/harness/verify"
	"mailproof/reports"
)

// Judge says what the customers received in a run.
func Judge(l Learned, r Record) reports.ApplicationFault {
	return ModelOf(l).judge((*Run)(&r)).report()
}

// judgement is the findings of a run, and the rule that follows from them.
type judgement struct {
	*tally
	findings []finding
	rule     rule
	reason   string
}

func (m *Model) judge(r *Run) *judgement {
	j := &judgement{tally: m.count(r)}
	if r.Skipped != "" { // it was cut short, and shows nothing else
		j.findings = j.checkMissing()
	} else {
		for _, check := range checks {
			j.findings = append(j.findings, check(j.tally)...)
		}
	}
	j.weigh()
	j.rule, j.reason = j.decide()
	return j
}

// Broken names the limits of allow that a run has not kept, the worst first.
func (m *Model) Broken(r *Run) (names []string) {
	j := m.judge(r)
	for _, l := range limits(m.Allow) {
		if j.has(verify.Fail, l.classes...) {
			names = append(names, l.name)
		}
	}
	return names
}

// Counting chooses between a run whose clock was moved early and its repeat. A repeat cannot take back a loss.
func (m *Model) Counting(first, repeat *Run) *Run {
	if m.judge(first).has(verify.Fail, absent) && !m.judge(repeat).has(verify.Fail, absent) {
		return first
	}
	counts := *repeat
	counts.MissedBefore = m.Awaited(first)
	return &counts
}

// Certain reports whether a finding is a loss that no delay explains.
func Certain(c reports.ApplicationCause) bool {
	return defect(c.ID).final() && defect(c.ID) != beforeCommit // that one is inferred from the missing email
}
