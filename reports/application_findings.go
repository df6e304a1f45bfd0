package reports

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mailproof/harness/verify"
	"mailproof/internal/plural"
)

// ApplicationFinding is one thing that is wrong, with all faults that showed it.
type ApplicationFinding struct {
	Text    string
	Verdict verify.Verdict // the worst of the faults
	Faults  []ApplicationFault
	// Example is the fault in which it harms the most emails. It has only the emails and the advice of this finding.
	Example ApplicationFault
	// More has a further example for each other symptom, with the faults that showed it. The largest harm comes first.
	More []ApplicationFinding
	// Pattern is that of the [ApplicationCause] in Example.
	Pattern []string
	// ID, Place and Reason are those of [ApplicationCause]. A run that could not be evaluated has no ID.
	ID, Place, Reason string

	harm  int
	merit []int // of Example
}

// ApplicationCause is the part of a run that shows one finding.
type ApplicationCause struct {
	Finding string            `json:"finding"`
	Advice  []string          `json:"advice,omitempty"`
	Emails  []ApplicationMail `json:"-"`                 // the fault has those of all
	Command string            `json:"command,omitempty"` // that repeats only this finding, "" if that of the fault does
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
func (c ApplicationCause) Missing() bool {
	return len(c.Emails) > 0 && c.Emails[0].What == MailNotArrived
}

// about leaves out what belongs to the other findings of a run.
func (f ApplicationFault) about(c ApplicationCause) ApplicationFault {
	if step, ok := strings.CutPrefix(c.Command, f.Command); ok && f.LongerCommand != "" {
		f.LongerCommand += step
	}
	f.Emails, f.Advice, f.Command = c.Emails, c.Advice, cmp.Or(c.Command, f.Command)
	f.UsualCauses = c.UsualCauses
	switch {
	case c.Wait != "":
		f.Reason = c.Wait
	case !c.Missing() && slices.ContainsFunc(f.Causes, ApplicationCause.Missing):
		f.Reason, f.LongerCommand = "", ""
	case c.Missing() && len(c.Emails) < f.absent() && f.Reason != "":
		f.Reason += fmt.Sprintf("; this finding is about %d of the %d", len(c.Emails), f.absent())
	}
	return f
}

// otherAdvice is the Advice that is no usual cause.
func (f ApplicationFault) otherAdvice() []string {
	return slices.DeleteFunc(slices.Clone(f.Advice), func(advice string) bool { return slices.Contains(f.UsualCauses, advice) })
}

// AdviceLines is the advice as text: the usual causes under their heading, and then the rest.
func (f ApplicationFault) AdviceLines() (lines []string) {
	if len(f.UsualCauses) > 0 {
		lines = append(lines, "Usual causes:")
	}
	for _, cause := range f.UsualCauses {
		lines = append(lines, "- "+cause)
	}
	for _, advice := range f.otherAdvice() {
		lines = append(lines, "→ "+advice)
	}
	return lines
}

// absent counts the emails that have not arrived. Late also counts those that arrived after within.
func (f ApplicationFault) absent() int { return min(f.Lost+f.Late, f.Expected-f.Arrived-f.HandedOver) }

// Rest counts the emails that the first timeline of the example does not stand for, "" if there are none.
func (found ApplicationFinding) Rest() string {
	groups, all := found.Example.Groups(), len(found.Example.Emails)
	if len(groups) < 2 {
		return ""
	}
	return fmt.Sprintf("and %d more with another timeline, %d in all", all-1-len(groups[0].Like), all)
}

// Circumstances is the sentence that says what was broken.
func (f ApplicationFault) Circumstances() string {
	if f.Name == "no-fault" {
		return "No fault was injected."
	}
	if f.OfSearch {
		return sentence(f.Text)
	}
	return fmt.Sprintf("In %s, %s.", f.Name, f.Text)
}

// Distinct lists each finding once that is not accepted: failures first, and among them the most harmful.
func (a Application) Distinct() []ApplicationFinding { return a.group(ApplicationFault.findings) }

// Known lists the findings that the baseline accepts, the most harmful first.
func (a Application) Known() []ApplicationFinding { return a.group(ApplicationFault.known) }

// group puts together the causes with one id and one place. One without a place joins the last with its id.
// An undecided cause joins a failure only if it needs the same advice: a queued retry does not show a loss.
func (a Application) group(causes func(ApplicationFault) []ApplicationCause) (all []ApplicationFinding) {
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
				all = append(all, ApplicationFinding{ID: c.ID, Place: key.place, harm: c.Harm})
			}
			all[i].add(f, c, len(causes(f)))
		}
	}
	for i := range all {
		examples := all[i].More
		slices.SortStableFunc(examples, func(a, b ApplicationFinding) int { return slices.Compare(b.merit, a.merit) })
		all[i].Text, all[i].Verdict, all[i].Example, all[i].More = examples[0].Text, examples[0].Verdict, examples[0].Example, examples[1:]
		all[i].Pattern = examples[0].Pattern
	}
	slices.SortStableFunc(all, func(a, b ApplicationFinding) int { return cmp.Or(gravity(b.Verdict)-gravity(a.Verdict), b.harm-a.harm) })
	return all
}

// add keeps in More the best example of each advice: one that is certain and confirmed, harms many emails, shows the place, and
// has few other causes in its run.
func (found *ApplicationFinding) add(f ApplicationFault, c ApplicationCause, causes int) {
	found.addFault(f)
	found.Reason = cmp.Or(found.Reason, c.Reason)
	i := slices.IndexFunc(found.More, func(other ApplicationFinding) bool { return mainAdvice(other.Example.Advice) == mainAdvice(c.Advice) })
	if i < 0 {
		i, found.More = len(found.More), append(found.More, ApplicationFinding{})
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

func (found *ApplicationFinding) addFault(f ApplicationFault) {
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

// findings are none for a fault that passed or was skipped, and at least one for any other. A result of an
// earlier release has only their sentences.
func (f ApplicationFault) findings() []ApplicationCause {
	if f.Verdict == verify.Pass || f.Verdict == verify.SkippedRun {
		return nil
	}
	all, texts := slices.Clone(f.Causes), f.Findings
	if len(all)+len(texts) == 0 {
		texts = []string{capital(f.Said())}
	}
	if len(all) == 0 {
		for _, text := range texts {
			all = append(all, ApplicationCause{Finding: text, Advice: f.Advice, Emails: f.Emails})
		}
	}
	for i := range all {
		all[i].Verdict = cmp.Or(all[i].Verdict, f.Verdict)
	}
	return all
}

func (f ApplicationFault) known() []ApplicationCause {
	return slices.DeleteFunc(slices.Clone(f.Accepted), func(c ApplicationCause) bool { return !c.Known })
}

const known = "known"

// Outcome is the verdict as it is shown: "known" for a run that passes with findings of the baseline.
func (f ApplicationFault) Outcome() string {
	if f.Verdict == verify.Pass && len(f.known()) > 0 {
		return known
	}
	return string(f.Verdict)
}

// ShownBy names the finding as a baseline does, and its faults.
func (found ApplicationFinding) ShownBy() string {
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

// Counts names the counts that are not 0, such as "3 of 20 not arrived, 1 avoidable duplicate".
func (f ApplicationFault) Counts() string {
	var words []string
	add := func(n int, one, several string) {
		if n > 0 {
			words = append(words, plural.Irregular(n, one, several))
		}
	}
	absent := fmt.Sprintf("of %d not arrived", f.Expected)
	add(f.absent(), absent, absent)
	add(f.HandedOver, "handed over", "handed over")
	add(f.Unexpected, "unexpected email", "unexpected emails")
	add(f.Unusable, "unusable email", "unusable emails")
	add(f.Avoidable, "avoidable duplicate", "avoidable duplicates")
	add(f.Again, "will be sent again", "will be sent again")
	add(f.OrdersHung, "order that hung", "orders that hung")
	add(f.OrdersFailed-f.OrdersHung, "order that failed", "orders that failed")
	add(max(f.Delayed, f.Lost+f.Late-f.absent()), "arrived late", "arrived late")
	add(f.Unavoidable, "unavoidable duplicate", "unavoidable duplicates")
	return cmp.Or(strings.Join(words, ", "), fmt.Sprintf("%d of %d arrived", f.Arrived, f.Expected))
}

// Remarks are the facts about a run that are no finding.
func (f ApplicationFault) Remarks() []string {
	remarks := slices.Clone(f.Notes)
	if len(f.Others) > 0 {
		remarks = append(remarks, fmt.Sprintf("emails of another kind: %d, such as %q to %s", len(f.Others), f.Others[0].Name, f.Others[0].Recipient))
	}
	if f.Alone != "" {
		remarks = append(remarks, "was run again, alone: "+f.Alone)
	}
	if f.Unconfirmed != "" {
		remarks = append(remarks, "not confirmed: "+f.Unconfirmed+". It was not run again, because another finding already fails the test.")
	}
	return remarks
}

// Untested is the sentence that names what the verdict does not cover, "" if it covers all.
func (a Application) Untested() string {
	if parts := a.UntestedItems(); len(parts) > 0 {
		return "Not tested: " + strings.Join(parts, "; ") + "."
	}
	return ""
}

// UntestedItems are the parts of [Application.Untested].
func (a Application) UntestedItems() []string {
	parts := slices.Clone(a.NotTested)
	inapplicable := slices.Clone(a.Inapplicable)
	var skipped []string
	for _, f := range a.Faults {
		switch {
		case f.Verdict != verify.SkippedRun || slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(p, f.Name) }):
		case f.NotApplicable:
			inapplicable = append(inapplicable, f.Name)
		default:
			skipped = append(skipped, f.Name)
		}
	}
	if len(skipped) > 0 {
		parts = append(parts, strings.Join(skipped, ", ")+" (skipped)")
	}
	if len(inapplicable) > 0 {
		parts = append(parts, strings.Join(inapplicable, ", ")+" (cannot be injected here)")
	}
	return parts
}

// ApplicationMailGroup is emails to which the same happened. It shows the first of them.
type ApplicationMailGroup struct {
	ApplicationMail
	Like []ApplicationMail // the others
}

// Groups puts together the emails whose timelines differ only in times, ids and addresses, or in
// how often a step was repeated.
func (f ApplicationFault) Groups() []ApplicationMailGroup {
	var groups []ApplicationMailGroup
	index := map[string]int{}
	for _, m := range f.Emails {
		key := m.pattern()
		if i, ok := index[key]; ok {
			groups[i].Like = append(groups[i].Like, m)
			continue
		}
		index[key], groups = len(groups), append(groups, ApplicationMailGroup{ApplicationMail: m})
	}
	return groups
}

// pattern is the same for the emails of a group. Whether an event came just before or after an
// attempt is often chance, so only the attempts keep their order.
func (m ApplicationMail) pattern() string {
	var attempts, events []string
	for _, step := range m.Steps() {
		if step.Kind == MomentEvent {
			events = append(events, shape(step.Text))
		} else if n := len(attempts); n == 0 || step.Kind == MomentStored || attempts[n-1] != shape(step.Text) {
			attempts = append(attempts, shape(step.Text))
		}
	}
	slices.Sort(events)
	return strings.Join(slices.Concat([]string{m.What, shape(m.Detail)}, attempts, slices.Compact(events)), "\n")
}

// particular matches a reply code, which stays, or else a subject in parentheses, or a word with a digit or an @.
var particular = regexp.MustCompile(`("[2-5]\d\d\b)|\(".*"\)|[^\s"]*[\d@][^\s"]*`)

func shape(text string) string { return particular.ReplaceAllString(text, "$1") }

// ApplicationStep is a moment, and those like it that came directly after it.
type ApplicationStep struct {
	ApplicationMoment
	Repeats int     // how many came after it
	Until   float64 // seconds of the last
}

// Steps is the timeline with each series of failed attempts or of equal events as one step.
func (m ApplicationMail) Steps() []ApplicationStep {
	var steps []ApplicationStep
	for _, at := range m.Moments {
		if n := len(steps); n > 0 && at.Kind != MomentStored && shape(at.Text) == shape(steps[n-1].Text) {
			steps[n-1].Repeats, steps[n-1].Until = steps[n-1].Repeats+1, at.Seconds
			continue
		}
		steps = append(steps, ApplicationStep{ApplicationMoment: at})
	}
	if len(m.Moments) == 0 { // a sentence in place of a timeline
		for _, line := range m.Timeline {
			steps = append(steps, ApplicationStep{ApplicationMoment: ApplicationMoment{Text: line}})
		}
	}
	return steps
}

// When is the time of the step, "" if it has none.
func (s ApplicationStep) When() string {
	if s.Kind == "" {
		return ""
	}
	return fmt.Sprintf("%+.2f s", s.Seconds)
}

// What is the text of the step, with its repeats.
func (s ApplicationStep) What() string {
	if s.Repeats == 0 {
		return s.withSender()
	}
	return fmt.Sprintf("%s (and %d more like it, until %+.2f s)", s.withSender(), s.Repeats, s.Until)
}

// Lines is the group as text: what happened to whom, the timeline, and what happened next.
func (g ApplicationMailGroup) Lines() []string {
	head := g.What + ": " + g.Recipient
	if g.Name != "" {
		head = fmt.Sprintf("%s: %q to %s", g.What, g.Name, g.Recipient)
	}
	if len(g.Like) > 0 {
		head += fmt.Sprintf(", and %d more like it", len(g.Like))
	}
	lines := []string{head}
	if g.Detail != "" {
		lines = append(lines, "  "+g.Detail)
	}
	for _, s := range g.Steps() {
		lines = append(lines, "  "+strings.TrimPrefix(fmt.Sprintf("%9s  %s", s.When(), s.What()), strings.Repeat(" ", 11)))
	}
	for _, next := range g.Next {
		lines = append(lines, "  then: "+next)
	}
	return lines
}
