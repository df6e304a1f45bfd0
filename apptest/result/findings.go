package result

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/verify"
)

// Finding is one thing that is wrong, with all faults that showed it.
type Finding struct {
	Text    string
	Verdict verify.Verdict // the worst of the faults
	Faults  []Fault
	// Example is the fault in which it harms the most emails. It has only the emails and the advice of this finding.
	Example Fault
	// More has a further example for each other symptom, with the faults that showed it. The largest harm comes first.
	More []Finding
	// Pattern is that of the [Cause] in Example.
	Pattern []string
	// ID, Place and Reason are those of [Cause]. A run that could not be evaluated has no ID.
	ID, Place, Reason string

	harm  int
	merit []int // of Example
}

// Cause is the part of a run that shows one finding.
type Cause struct {
	Finding string   `json:"finding"`
	Advice  []string `json:"advice,omitempty"`
	Emails  []Mail   `json:"-"`                 // the fault has those of all
	Command string   `json:"command,omitempty"` // that repeats only this finding, "" if that of the fault does
	// UsualCauses are those of Advice that the symptom usually has, each with its remedy.
	UsualCauses []string `json:"usual_causes,omitempty"`
	// Pattern has sentences that count what the affected emails have in common, and compare them with others.
	Pattern []string `json:"pattern,omitempty"`
	// Wait replaces the Reason of a fault that went on with fresh copies of the application: it is about one of them.
	Wait string `json:"wait,omitempty"`
	// ID and Place identify the finding. Place is a process or a service, "" if the run does not show it.
	ID      string         `json:"id"`
	Place   string         `json:"place,omitempty"`
	Verdict verify.Verdict `json:"verdict"`
	// Harm orders the findings of one report: more is worse.
	Harm int `json:"harm"`
	// Known is true if the baseline accepts it, for this Reason.
	Known  bool   `json:"known,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// Missing reports whether its emails have not arrived.
func (c Cause) Missing() bool {
	return len(c.Emails) > 0 && c.Emails[0].What == MailNotArrived
}

// Rest counts the emails that the first timeline of the example does not stand for, "" if there are none.
func (found Finding) Rest() string {
	groups, all := found.Example.Groups(), len(found.Example.Emails)
	if len(groups) < 2 {
		return ""
	}
	return fmt.Sprintf("and %d more with another timeline, %d in all", all-1-len(groups[0].Like), all)
}

// Distinct lists each finding once that is not accepted: failures first, and among them the most harmful.
func (a Application) Distinct() []Finding { return a.group(Fault.findings) }

// Known lists the findings that the baseline accepts, the most harmful first.
func (a Application) Known() []Finding { return a.group(Fault.Known) }

// group puts together the causes with one id and one place. One without a place joins the last with its id.
// An undecided cause joins a failure only if it needs the same advice: a queued retry does not show a loss.
func (a Application) group(causes func(Fault) []Cause) (all []Finding) {
	places, failing := map[string]string{}, map[[2]string]bool{}
	for _, f := range a.Faults {
		for _, c := range causes(f) {
			places[c.ID] = cmp.Or(c.Place, places[c.ID])
			if c.Verdict == verify.Fail {
				failing[[2]string{c.ID, mainAdvice(c.Advice)}] = true
			}
		}
	}
	type groupKey struct {
		id, place string
		undecided bool
	}
	index := map[groupKey]int{}
	for _, f := range a.Faults {
		for _, c := range causes(f) {
			undecided := c.Verdict == verify.Undecided && !failing[[2]string{c.ID, mainAdvice(c.Advice)}]
			key := groupKey{cmp.Or(c.ID, c.Finding), cmp.Or(c.Place, places[c.ID]), undecided}
			i, seen := index[key]
			if !seen {
				i, index[key] = len(all), len(all)
				all = append(all, Finding{ID: c.ID, Place: key.place, harm: c.Harm})
			}
			all[i].add(f, c, len(causes(f)))
		}
	}
	for i := range all {
		examples := all[i].More
		slices.SortStableFunc(examples, func(a, b Finding) int { return slices.Compare(b.merit, a.merit) })
		all[i].Text, all[i].Verdict, all[i].Example, all[i].More = examples[0].Text, examples[0].Verdict, examples[0].Example, examples[1:]
		all[i].Pattern = examples[0].Pattern
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Or(gravity(b.Verdict)-gravity(a.Verdict), b.harm-a.harm) })
	return all
}

// add keeps in More the best example of each advice: one that is certain and confirmed, harms many emails, shows the place, and
// has few other causes in its run.
func (found *Finding) add(f Fault, c Cause, causes int) {
	found.addFault(f)
	found.Reason = cmp.Or(found.Reason, c.Reason)
	i := slices.IndexFunc(found.More, func(other Finding) bool { return mainAdvice(other.Example.Advice) == mainAdvice(c.Advice) })
	if i < 0 {
		i = len(found.More)
		found.More = append(found.More, Finding{})
	}
	best := &found.More[i]
	best.addFault(f)
	confirmed := 0
	if f.Unconfirmed == "" {
		confirmed = 1
	}
	if merit := []int{gravity(c.Verdict), confirmed, len(c.Emails), min(1, len(c.Place)), -causes}; slices.Compare(merit, best.merit) > 0 {
		best.merit, best.Text, best.Verdict, best.Example = merit, c.Finding, c.Verdict, f.about(c)
		best.Pattern = c.Pattern
	}
}

func (found *Finding) addFault(f Fault) {
	if n := len(found.Faults); n == 0 || found.Faults[n-1].Name != f.Name {
		found.Faults = append(found.Faults, f)
	}
}

// mainAdvice tells the symptoms of one id apart.
func mainAdvice(advice []string) string {
	if len(advice) == 0 {
		return ""
	}
	return advice[0]
}

func gravity(v verify.Verdict) int {
	return slices.Index([]verify.Verdict{verify.Invalid, verify.Undecided, verify.HarnessError, verify.Fail}, v)
}

// ShownBy names the finding as a baseline does, and its faults.
func (found Finding) ShownBy() string {
	var names []string
	for _, f := range found.Faults {
		if f.Unconfirmed != "" {
			f.Name += " (not confirmed)"
		}
		names = append(names, f.Name)
	}
	name := found.ID
	if found.Place != "" {
		name += " in " + found.Place
	}
	return strings.TrimPrefix(name+", shown by ", ", ") + strings.Join(names, ", ")
}
