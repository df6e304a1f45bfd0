package result

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/verify"
	"mailproof/internal/plural"
)

// Fault is the run of an application with one fault.
type Fault struct {
	Name    string         `json:"name"`
	Text    string         `json:"text"` // what breaks
	Verdict verify.Verdict `json:"verdict"`
	Reason  string         `json:"reason,omitempty"`  // of a verdict that no email explains
	Witness string         `json:"witness,omitempty"` // evidence that the fault took effect
	// Counts of expected emails, and of duplicates.
	Expected    int      `json:"expected"`
	Arrived     int      `json:"arrived"`
	Lost        int      `json:"lost"`
	Late        int      `json:"late"` // the application still has to send them, or they arrived after within
	Unavoidable int      `json:"unavoidable"`
	Avoidable   int      `json:"avoidable"`
	Again       int      `json:"again"` // arrived, but the application will send them again
	Seconds     float64  `json:"seconds"`
	Advice      []string `json:"advice,omitempty"`
	Emails      []Mail   `json:"emails,omitempty"` // lost or duplicated
	Command     string   `json:"command"`

	Unexpected   int `json:"unexpected"`    // arrived, although nobody should get them
	OrdersFailed int `json:"orders_failed"` // their emails may arrive or not
	// OrdersHung are those of them that mailproof had to kill, although they had no reason to wait.
	OrdersHung int `json:"orders_hung,omitempty"`
	// HandedOver emails have not arrived, and the application had a good reason to hand them to an operator.
	HandedOver int `json:"handed_over,omitempty"`
	// Unusable emails arrived, but the command open failed for each copy.
	Unusable int `json:"unusable,omitempty"`
	// Others are emails of another kind, such as an error notice to an administrator. They are no finding.
	Others []Mail `json:"others,omitempty"`
	// Delayed emails arrived only after the application's clock was moved forward, the last of them
	// after at most DelayedSeconds on that clock.
	Delayed        int     `json:"delayed"`
	DelayedSeconds float64 `json:"delayed_seconds,omitempty"`
	// WaitedSeconds is how long missing emails were awaited after the fault had ended; if ClockMoved,
	// on the application's clock.
	WaitedSeconds float64 `json:"waited_seconds,omitempty"`
	ClockMoved    bool    `json:"clock_moved,omitempty"`
	// LongerCommand runs the fault again and waits longer for the missing emails.
	LongerCommand string `json:"longer_command,omitempty"`
	// NotApplicable is set for a skipped fault that cannot happen to this application.
	NotApplicable bool `json:"not_applicable,omitempty"`
	// UsualCauses are those of Advice that the symptoms usually have. Nothing in the run shows which it is.
	UsualCauses []string `json:"usual_causes,omitempty"`
	// Findings has the title of each: its trigger and its symptom.
	Findings []string `json:"findings,omitempty"`
	// Causes are the findings with their ids. Accepted are those that the baseline or allow accepts.
	Causes   []Cause `json:"causes,omitempty"`
	Accepted []Cause `json:"accepted,omitempty"`
	// Notes are facts that are no failure.
	Notes []string `json:"notes,omitempty"`
	// Logs are files below the folder of the report.
	Logs []string `json:"logs,omitempty"`
	// Alone says why the fault was run again with no other beside it.
	Alone string `json:"alone,omitempty"`
	// Unconfirmed says why a busy machine may have caused the result. The fault was not run again, because another
	// finding fails the test anyway.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	// Cases are the steps or services that the fault has broken.
	Cases []Case `json:"cases,omitempty"`
	// OfSearch is true for the run of a schedule. Name is then its folder.
	OfSearch bool `json:"of_search,omitempty"`
	// The p95 of the time from an order to its emails, before the application's bulk emails and behind them.
	IdleP95Seconds  float64 `json:"idle_p95_seconds,omitempty"`
	FloodP95Seconds float64 `json:"flood_p95_seconds,omitempty"`
}

// Said is the result in one line.
func (f Fault) Said() string {
	if f.Reason != "" {
		return f.Reason
	}
	said := fmt.Sprintf("%d of %d emails arrived, %d missing, %d late, %d unavoidable and %d avoidable duplicates",
		f.Arrived, f.Expected, f.Lost, f.Late, f.Unavoidable, f.Avoidable)
	if f.HandedOver > 0 {
		said += fmt.Sprintf(", %d handed over", f.HandedOver)
	}
	if f.Unexpected > 0 {
		said += fmt.Sprintf(", %d unexpected", f.Unexpected)
	}
	if f.Unusable > 0 {
		said += fmt.Sprintf(", %d unusable", f.Unusable)
	}
	return said
}

// Counts names the counts that are not 0, such as "3 of 20 not arrived, 1 avoidable duplicate".
func (f Fault) Counts() string {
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

// absent counts the emails that have not arrived. Late also counts those that arrived after within.
func (f Fault) absent() int { return min(f.Lost+f.Late, f.Expected-f.Arrived-f.HandedOver) }

// Remarks are the facts about a run that are no finding.
func (f Fault) Remarks() []string {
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

// Circumstances is the sentence that says what was broken.
func (f Fault) Circumstances() string {
	if f.Name == "no-fault" {
		return "No fault was injected."
	}
	if f.OfSearch {
		return Sentence(f.Text)
	}
	return fmt.Sprintf("In %s, %s.", f.Name, f.Text)
}

// AdviceLines is the advice as text: the usual causes under their heading, and then the rest.
func (f Fault) AdviceLines() (lines []string) {
	if len(f.UsualCauses) > 0 {
		lines = append(lines, "Usual causes:")
	}
	for _, cause := range f.UsualCauses {
		lines = append(lines, "- "+cause)
	}
	for _, advice := range f.OtherAdvice() {
		lines = append(lines, "→ "+advice)
	}
	return lines
}

// OtherAdvice is the Advice that is no usual cause.
func (f Fault) OtherAdvice() []string {
	return slices.DeleteFunc(slices.Clone(f.Advice), func(advice string) bool { return slices.Contains(f.UsualCauses, advice) })
}

// Groups puts together the emails whose timelines differ only in times, ids and addresses, or in
// how often a step was repeated.
func (f Fault) Groups() []MailGroup {
	var groups []MailGroup
	index := map[string]int{}
	for _, m := range f.Emails {
		key := m.pattern()
		if i, ok := index[key]; ok {
			groups[i].Like = append(groups[i].Like, m)
			continue
		}
		index[key] = len(groups)
		groups = append(groups, MailGroup{Mail: m})
	}
	return groups
}

// findings are none for a fault that passed or was skipped, and at least one for any other. A result of an
// earlier release has only their sentences.
func (f Fault) findings() []Cause {
	if f.Verdict == verify.Pass || f.Verdict == verify.SkippedRun {
		return nil
	}
	all, texts := slices.Clone(f.Causes), f.Findings
	if len(all)+len(texts) == 0 {
		texts = []string{capital(f.Said())}
	}
	if len(all) == 0 {
		for _, text := range texts {
			all = append(all, Cause{Finding: text, Advice: f.Advice, Emails: f.Emails})
		}
	}
	for i := range all {
		all[i].Verdict = cmp.Or(all[i].Verdict, f.Verdict)
	}
	return all
}

// Known lists the causes that the baseline accepts.
func (f Fault) Known() []Cause {
	return slices.DeleteFunc(slices.Clone(f.Accepted), func(c Cause) bool { return !c.Known })
}

// about leaves out what belongs to the other findings of a run.
func (f Fault) about(c Cause) Fault {
	if step, ok := strings.CutPrefix(c.Command, f.Command); ok && f.LongerCommand != "" {
		f.LongerCommand += step
	}
	f.Emails, f.Advice, f.Command = c.Emails, c.Advice, cmp.Or(c.Command, f.Command)
	f.UsualCauses = c.UsualCauses
	switch {
	case c.Wait != "":
		f.Reason = c.Wait
	case !c.Missing() && slices.ContainsFunc(f.Causes, Cause.Missing):
		f.Reason, f.LongerCommand = "", ""
	case c.Missing() && len(c.Emails) < f.absent() && f.Reason != "":
		f.Reason += fmt.Sprintf("; this finding is about %d of the %d", len(c.Emails), f.absent())
	}
	return f
}

// OutcomeKnown is the outcome of a run that passes with findings of the baseline.
const OutcomeKnown = "known"

// Outcome is the verdict as it is shown: "known" for a run that passes with findings of the baseline.
func (f Fault) Outcome() string {
	if f.Verdict == verify.Pass && len(f.Known()) > 0 {
		return OutcomeKnown
	}
	return string(f.Verdict)
}
