package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/verify"
	"mailproof/internal/apptest/facts"
	"mailproof/reports"
)

// Conclude judges a whole test. What is wrong without any fault comes first, as the fault
// "no-fault". It reads nothing but its arguments.
func Conclude(l Learned, records []Record) reports.Application {
	m := facts.ModelOf(l)
	all := judgeAll(m, l, records)
	usual := all.withoutFault()
	result := reports.Application{Seed: l.Seed, Verdict: verify.Pass, Expected: usual.Expected, Notes: slices.Concat(l.Notes, learnedNotes(m, l, usual), providerNotes(l, records), all.goneNotes())}
	if usual.Verdict != verify.Pass || len(usual.Accepted) > 0 {
		result.Faults = append(result.Faults, usual)
	}
	for _, j := range all.runs[len(l.Runs):] {
		result.Faults = append(result.Faults, j.report())
	}
	applied := false
	for _, f := range result.Faults {
		if !f.NotApplicable {
			result.Verdict, applied = verify.Worse(result.Verdict, f.Verdict), true
		}
	}
	if len(records) > 0 && !applied {
		result.Verdict = verify.SkippedRun
	}
	if why := notKilled(m, records); why != "" {
		result.NotTested = append(result.NotTested, why)
	}
	addCrashTable(&result, records)
	result.NotTested = append(result.NotTested, notOpened(m)...)
	result.Summary = all.summary(result)
	if note := clockNote(l); note != "" && slices.ContainsFunc(result.Faults, func(f reports.ApplicationFault) bool { return f.LongerCommand != "" }) {
		result.Notes = append(result.Notes, note)
	}
	return result
}

// withoutFault reports the worse of the runs without a fault.
func (t test) withoutFault() (worst reports.ApplicationFault) {
	for i, j := range t.runs[:len(t.Runs)] {
		f := j.report()
		worse, acceptsMore := verify.Worse(worst.Verdict, f.Verdict) != worst.Verdict, f.Verdict == worst.Verdict && len(f.Accepted) > len(worst.Accepted)
		if i == 0 || worse || acceptsMore {
			worst = f
		}
	}
	worst.Name, worst.Text = facts.NoFault, "nothing is broken"
	return worst
}

// notKilled says what was not tested if no fault could end the process that sends.
func notKilled(m *facts.Model, records []Record) string {
	i := slices.IndexFunc(records, func(r Record) bool { return r.Kills && r.Skipped != "" && !r.Inapplicable })
	killed := func(r Record) bool { return r.Kills && r.Skipped == "" && r.Fault != atRandom }
	if i < 0 || slices.ContainsFunc(records, killed) {
		return ""
	}
	why := records[i].Skipped
	if m.Serves && !m.Order {
		why += "; write order instead of workload, and remove kill: no"
	}
	return fmt.Sprintf("what a kill or a deployment of the sending process does (%s)", why)
}

// learnedNotes say what was learned that a user might not expect.
func learnedNotes(m *facts.Model, l Learned, usual reports.ApplicationFault) (notes []string) {
	subjects := func(kinds []facts.Kind) string {
		var all []string
		for _, k := range kinds {
			all = append(all, fmt.Sprintf("%q", strings.ReplaceAll(string(k), facts.AnyWords, "…")))
		}
		return Some(slices.Compact(slices.Sorted(slices.Values(all))))
	}
	listed := maps.Clone(m.IsStaff)
	for _, e := range usual.Others {
		if m.Usual[e.Recipient] == nil {
			listed[e.Recipient] = true
		}
	}
	if len(listed) > 0 {
		notes = append(notes, fmt.Sprintf("Emails to %s are checked only for duplicates: they are copies or notices, not those of a customer.", Some(slices.Sorted(maps.Keys(listed)))))
	}
	if len(m.Merged) > 0 {
		notes = append(notes, fmt.Sprintf("Customers get %s in changing numbers, so only the first one must arrive.", subjects(m.Merged)))
	}
	if len(m.Later) > 0 {
		notes = append(notes, fmt.Sprintf("Moving the clock causes %s without any fault too, so these emails may arrive.", subjects(m.Later)))
	}
	notes = append(notes, contentUnchecked(l)...)
	for _, r := range m.FaultFreeRuns {
		notes = union(notes, reminderNotes(m.Read(r))...)
	}
	notes = union(notes, sentTwiceNote(m))
	if usual.OrdersFailed > 0 {
		notes = append(notes, fmt.Sprintf("%d of %d orders failed without any fault.", usual.OrdersFailed, len(l.Runs[0].Orders)))
	}
	if usual.Verdict == verify.Pass {
		notes = append(notes, usual.Notes...)
	}
	return notes
}

// clockNote says why missing emails could only be awaited in real time.
func clockNote(l Learned) string {
	if !l.Clock {
		return `The application's clock was not moved, so a retry after minutes looks like a lost email. That needs libfaketime ("mailproof setup" offers it), and does not work in containers.`
	}
	var deaf []string
	for _, r := range l.Runs {
		for name, follows := range r.Followers {
			if !follows {
				deaf = append(deaf, name)
			}
		}
	}
	if slices.Sort(deaf); len(deaf) == 0 {
		return ""
	}
	return fmt.Sprintf("The clock of %s cannot be moved (a Go or static program, or its parent does not pass on LD_PRELOAD and FAKETIME_*), so a retry after minutes looks like a lost email.", Some(slices.Compact(deaf)))
}

// providerNotes say which ways of sending were seen, and what the fake could not serve.
func providerNotes(l Learned, records []Record) (notes []string) {
	var ways []string
	for _, r := range l.Runs {
		for _, a := range facts.Filter(r.Rows, func(a facts.Attempt) bool { return a.Stored }) {
			ways = union(ways, a.Transport)
		}
	}
	if slices.Sort(ways); len(ways) > 1 {
		notes = append(notes, fmt.Sprintf("The application sends over %s. Most faults of the mail server are tried on each of them, and the report shows what happened on each. The other faults are tried on only one.", strings.Join(ways, " and ")))
	}
	for _, r := range slices.Concat(l.Runs, records) {
		notes = union(notes, r.Unanswered...)
	}
	const maxNotes = 8
	return notes[:min(len(notes), maxNotes)]
}
