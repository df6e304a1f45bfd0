package judge

import (
	"fmt"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
)

// interventions are the notes on what mailproof had to kill, to start again or to repeat, and that is no finding.
func (j *judgement) interventions() []string {
	r, notes := j.Run, slices.Clone(j.Notes)
	if killed := r.Hung() - sum(j.findings, func(f finding) bool { return f.id == ordersHang }); killed > 0 {
		notes = append(notes, fmt.Sprintf("Orders that had not ended, and that mailproof killed: %d. That is no finding: they still made attempts, "+
			"or had waited for less than %s since the mail server and the services responded again.", killed, About(r.Within)))
	}
	if broken := facts.Filter(r.Cancels, func(c record.Cancel) bool { return c.Broken }); len(broken) > 0 {
		notes = append(notes, fmt.Sprintf("Runs of cancel that did not end, or could not be started: %d (see cancel.log).", len(broken)))
	}
	var crashed, slow []string
	for _, e := range r.ProcessEvents {
		if e.Crashed() {
			crashed = union(crashed, e.Process)
		} else if e.Kind == facts.KilledAfterTerm {
			slow = union(slow, e.Process)
		}
	}
	if len(crashed) > 0 {
		notes = append(notes, Some(crashed)+" ended with an error, and mailproof started it again. In production, something must do the same.")
	}
	if len(slow) > 0 {
		notes = append(notes, Some(slow)+" "+string(facts.KilledAfterTerm)+".")
	}
	secondTry := facts.Filter(facts.Uses(r), func(u facts.Use) bool {
		return len(u.Opens) > 0 && !u.Failed() && len(u.Tries(u.Last().Row)) > 1
	})
	if len(secondTry) > 0 {
		notes = append(notes, fmt.Sprintf("open failed at first for %s, and worked when mailproof tried again (see open.log).", Emails(len(secondTry))))
	}
	return notes
}
