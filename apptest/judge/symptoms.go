package judge

import (
	"fmt"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/internal/plural"
)

// symptom is what the customers saw. Its texts are fixed, so no evidence of a run can contradict them.
// [judgement.usualCauses] chooses among them.
type symptom struct {
	// text ends a title. %s stands for a count with its noun, which is "email" unless noun says otherwise.
	text, noun string
	// advice is for a cause that the record proves, or says how to get a verdict.
	advice string
	// usual are the causes that the symptom usually has, each with its remedy.
	usual []string
}

// The texts that several symptoms share.
const (
	didNotArrive = "%s did not arrive"
	// severalCopies is replaced by [describeCopies].
	severalCopies = "%s arrived more than once"
)

func proved(text, advice string) *symptom { return &symptom{text: text, advice: advice} }

func usually(text string, causes ...string) *symptom { return &symptom{text: text, usual: causes} }

// counting sets the noun of a symptom that counts something else than emails.
func (s *symptom) counting(noun string) *symptom {
	s.noun = noun
	return s
}

// title is the trigger and the symptom of some findings that have both in common.
func title(r *facts.Run, found []finding) string {
	s := found[0].shown()
	what := fmt.Sprintf(s.text, Emails(sum(found, anyFinding)))
	switch {
	case s.text == severalCopies:
		what = describeCopies(r, found)
	case slices.ContainsFunc(found, isSampled):
		what = fmt.Sprintf(s.text, "at least "+Emails(sum(found, anyFinding)))
	case s.noun != "":
		what = fmt.Sprintf(s.text, plural.Count(sum(found, anyFinding), s.noun))
	}
	return triggerOf(r, found) + ", " + what + "."
}

func anyFinding(finding) bool { return true }

// describeCopies counts customers if each email has one of its own, and otherwise emails.
func describeCopies(r *facts.Run, found []finding) string {
	var copies []int
	var customers []string
	for _, f := range found {
		copies = append(copies, len(storedOf(f.attempts)))
		if r.HasOwnEmails(f.mail.Recipient) {
			customers = union(customers, f.mail.Recipient)
		}
	}
	number := fmt.Sprint(slices.Min(copies))
	if slices.Max(copies) > slices.Min(copies) {
		number += fmt.Sprintf(" to %d", slices.Max(copies))
	}
	text := fmt.Sprintf("%s arrived %s times", Emails(len(found)), number)
	if len(customers) == len(found) {
		text = fmt.Sprintf("%s got %s copies", plural.Count(len(found), "customer"), number)
	}
	if len(found) > 1 {
		text += " each"
	}
	return text
}

func storedOf(attempts []facts.Attempt) []facts.Attempt {
	return facts.Filter(attempts, func(a facts.Attempt) bool { return a.Stored })
}

// triggerOf says what had happened before some findings: the step or service that each has met, or else the fault.
func triggerOf(r *facts.Run, found []finding) string {
	switch {
	case r.Fault == facts.SingleOrder:
		return "When one customer ordered alone"
	case r.FaultFree():
		return "Without any fault"
	case r.Copies > 1 && found[0].id == twoSenders && r.Fault != facts.SlowBacklog:
		return facts.Traits("overlap").Trigger
	case r.Skipped != "", r.Witness == "", precedeFault(r, found):
		return "Before any fault took effect"
	case endedBeforeFlood(r):
		return "Before the flood began"
	case r.Schedule != nil:
		return "After the faults of a schedule"
	}
	var cases []string
	for _, f := range found {
		cases = append(cases, caseBefore(r, f))
	}
	cases = slices.Compact(cases)
	if len(cases) == 1 && cases[0] != "" {
		return "After " + cases[0]
	}
	if trigger := facts.Traits(r.Fault).Trigger; trigger != "" {
		return trigger
	}
	return "Under the fault " + r.Fault
}

// caseBefore is "" for a finding that no step or service has met.
func caseBefore(r *facts.Run, f finding) string {
	if f.mail == nil {
		return ""
	}
	p, met := r.CaseOf(f.mail.Recipient)
	if f.id == sendingStops {
		stop := facts.StopOf(r)
		p = stop.Case
		met = stop.HasCase
	}
	if f.id == retriesStop {
		return r.LastCaseBefore(f.mail.Recipient).Past()
	}
	if !met {
		return ""
	}
	return p.Past()
}

// precedeFault reports whether the findings were there before the fault met anything.
func precedeFault(r *facts.Run, found []finding) bool {
	injected := facts.FirstInjection(r)
	for _, f := range found {
		early := (f.id == repeated || f.id == twoSenders) && f.attempts[len(f.attempts)-1].From < injected
		if f.id != lostWithoutFault && !early {
			return false
		}
	}
	return true
}
