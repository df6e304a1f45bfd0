package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// Conclude judges a whole test. What is wrong without any fault comes first, as the fault
// "no-fault". It reads nothing but its arguments.
func Conclude(l Learned, records []Record) result.Application {
	m := facts.ModelOf(l)
	all := judgeAll(m, l, records)
	usual := all.withoutFault()
	res := result.Application{Seed: l.Seed, Verdict: verify.Pass, Expected: usual.Expected, Notes: slices.Concat(l.Notes, learnedNotes(m, l, usual), providerNotes(l, records), all.goneNotes())}
	if usual.Verdict != verify.Pass || len(usual.Accepted) > 0 {
		res.Faults = append(res.Faults, usual)
	}
	if all.single != nil && len(all.single.findings) > 0 {
		res.Faults = append(res.Faults, all.single.report())
	}
	for _, j := range all.faults {
		res.Faults = append(res.Faults, j.report())
	}
	applied := false
	for _, f := range res.Faults {
		if !f.NotApplicable {
			res.Verdict = verify.Worse(res.Verdict, f.Verdict)
			applied = true
		}
	}
	if len(records) > 0 && !applied {
		res.Verdict = verify.SkippedRun
	}
	if why := notKilled(m, records); why != "" {
		res.NotTested = append(res.NotTested, why)
	}
	if l.Alone != nil && len(m.AloneEmails) == 0 {
		res.NotTested = append(res.NotTested, "whether an email depends on who else has ordered ("+cmp.Or(l.Alone.Skipped, "a single order got no email")+")")
	}
	res.NotTested = union(res.NotTested, uncomparedKinds(m, l))
	res.Inapplicable = slices.Sorted(maps.Keys(l.Inapplicable))
	for _, fault := range facts.Filter(res.Inapplicable, facts.Watched) {
		res.NotTested = union(res.NotTested, untestedGap(l.Inapplicable[fault]))
	}
	addCrashTable(&res, records)
	res.Notes = append(res.Notes, equalNotes(l, res.Steps)...)
	res.NotTested = slices.Concat(res.NotTested, all.unshownRecovery(), all.unshownRetries(), notOpened(m))
	res.Summary = all.summary(res)
	if note := clockNote(l); note != "" && slices.ContainsFunc(res.Faults, func(f result.Fault) bool { return f.LongerCommand != "" }) {
		res.Notes = append(res.Notes, note)
	}
	return res
}

// withoutFault reports the worse of the runs without a fault.
func (t test) withoutFault() (worst result.Fault) {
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
func learnedNotes(m *facts.Model, l Learned, usual result.Fault) (notes []string) {
	subjects := func(kinds []facts.Kind) string {
		all := facts.Map(kinds, func(k facts.Kind) string { return fmt.Sprintf("%q", facts.ExampleOf(m.FaultFreeRuns, k)) })
		return Some(slices.Compact(slices.Sorted(slices.Values(all))))
	}
	listed := maps.Clone(m.IsStaff)
	for _, e := range usual.Others {
		if m.Usual[e.Recipient] == nil {
			listed[e.Recipient] = true
		}
	}
	if len(listed) > 0 {
		notes = append(notes, fmt.Sprintf("Emails to %s are not checked for losses: they are copies or notices, not those of a customer.", Some(slices.Sorted(maps.Keys(listed)))))
	}
	if len(m.Merged) > 0 {
		notes = append(notes, fmt.Sprintf("Customers get emails such as %s in changing numbers, so only the first one must arrive.", subjects(m.Merged)))
	}
	if len(m.Later) > 0 {
		notes = append(notes, fmt.Sprintf("Moving the clock causes emails such as %s without any fault too, so these emails may arrive.", subjects(m.Later)))
	}
	if len(m.Opened.Unproven) > 0 {
		notes = append(notes, `open also succeeds with a wrong link or code, so it proves nothing. Let it check the page that the customer ends on: curl -fsSL -b '' "$LINK" | grep 'Welcome'`)
	}
	notes = append(notes, contentUnchecked(l)...)
	for _, r := range m.FaultFreeRuns {
		notes = union(notes, reminderNotes(m.Read(r))...)
	}
	notes = union(notes, sentTwiceNote(m), touchedLinkNote(m))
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

// summary is the last line: how many findings there are, the worst, and all that was accepted. It is "" if
// nothing happened to a customer.
func (t test) summary(res result.Application) string {
	found := slices.DeleteFunc(res.Distinct(), func(f result.Finding) bool { return f.ID == "" })
	known := res.Known()
	noun := either(len(t.Baseline) > 0, "new finding", "finding")
	var text []string
	if len(found) > 0 {
		text = append(text, worstOf(found, noun))
	}
	if len(found) > 0 && slices.ContainsFunc(known, func(k result.Finding) bool { return k.ID == found[0].ID }) {
		where := found[0].Example.Name
		if slices.ContainsFunc(found[0].Example.Accepted, func(c result.Cause) bool { return c.Known && c.ID == found[0].ID }) {
			where += ", at another step"
		}
		text = append(text, "It is new under "+where+".")
	}
	if len(known) > 0 {
		text = append(text, "The baseline accepts "+worstOf(known, "known finding"))
	}
	if f, _ := facts.Find(res.Faults, func(f result.Fault) bool { return f.Name == facts.LongOutage }); f.Verdict == verify.Pass && f.Arrived+f.Lost+f.Late+f.HandedOver < f.Expected && res.Verdict == verify.Pass {
		text = append(text, f.Notes[0]) // that it gives up
	}
	text = union(text, t.allowed(), t.handedOver(), t.failedOrders(), t.missedBefore())
	if len(text) == 0 {
		return ""
	}
	switch {
	case slices.ContainsFunc(res.Faults, func(f result.Fault) bool {
		return len(f.Causes) == 0 && f.Verdict != verify.Pass && f.Verdict != verify.SkippedRun
	}):
		text = append(text, "Not every fault could be evaluated.")
	case len(found) == 0 && len(known) > 0:
		text = append(text, "No new finding.")
	}
	return strings.Join(text, " ")
}

func worstOf(all []result.Finding, noun string) string {
	return either(len(all) == 1, "1 "+noun+": ", fmt.Sprintf("%d %ss. The worst: ", len(all), noun)) + all[0].Text
}

// allowed counts the findings of some classes that allow has accepted.
func (j *judgement) allowed(classes ...class) int {
	return sum(j.findings, func(f finding) bool {
		return f.verdict == verify.Pass && f.known == nil && slices.Contains(classes, f.class)
	})
}

func (t test) allowed() string {
	var text []string
	for _, l := range limits(t.model) {
		n, where := 0, []string(nil)
		for _, j := range t.runs {
			if own := j.allowed(l.classes...); own > 0 {
				n, where = n+own, union(where, j.FaultName())
			}
		}
		if n == 1 {
			l.name = strings.TrimSuffix(l.name, "s")
		}
		if n > 0 && !slices.Contains([]class{unavoidable, afterLongWait, failedOrder}, l.classes[0]) {
			text = append(text, fmt.Sprintf("%d %s (%s)", n, l.name, Some(where)))
		}
	}
	if len(text) == 0 {
		return ""
	}
	return "Accepted by allow: " + strings.Join(text, ", ") + "."
}

// handedOver counts the emails that have not arrived, and that are no loss because an operator knows of them.
func (t test) handedOver() string {
	var n int
	var where []string
	for _, j := range t.runs {
		if own := len(j.JustifiedHandovers()); own > 0 {
			n += own
			where = union(where, j.FaultName())
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("Handed to an operator: %s (%s).", Emails(n), Some(where))
}

// failedOrders names the run in which the mail server has made most orders fail.
func (t test) failedOrders() (text string) {
	worst := 0
	for _, j := range t.runs {
		killed := facts.Filter(j.Orders, func(o record.Order) bool { return o.Hung })
		if n := j.allowed(failedOrder) - len(killed); n > worst {
			worst, text = n, fmt.Sprintf("%d of %d orders failed when the mail server did (%s): send from a queue.", n, len(j.Orders), j.Fault)
		}
	}
	return text
}

// missedBefore names the faults whose repeat lacks fewer emails than the run that it replaces.
func (t test) missedBefore() string {
	var first, again int
	var where []string
	for _, j := range t.runs {
		if missing := sum(j.findings, of(absent)); j.MissedBefore > missing {
			first += j.MissedBefore
			again += missing
			where = append(where, j.Fault)
		}
	}
	return MissedAtFirst(first, again, where)
}

// MissedAtFirst is the sentence about runs that have lacked more emails than their repeats.
func MissedAtFirst(first, again int, where []string) string {
	switch {
	case first <= again:
		return ""
	case again == 0:
		return fmt.Sprintf("%s had not arrived in a first run (%s). In its repeat, all did.", Emails(first), Some(where))
	}
	return fmt.Sprintf("%s had not arrived in a first run (%s), and %d in its repeat.", Emails(first), Some(where), again)
}
