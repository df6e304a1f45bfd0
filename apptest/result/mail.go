package result

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// What happened to a [Mail].
const (
	MailNotArrived  = "not arrived"
	MailUnexpected  = "unexpected"
	MailAvoidable   = "duplicated, avoidable"
	MailUnusable    = "unusable"
	MailDelayed     = "arrived late"
	MailUnavoidable = "duplicated, unavoidable"
	MailOther       = "of another kind"
	MailOrderHangs  = "order hangs"
)

// Mail is an email that did not simply arrive once.
type Mail struct {
	Recipient string   `json:"recipient"`
	Name      string   `json:"name"` // subject, or the value of the header that names it
	What      string   `json:"what"` // MailNotArrived …
	Timeline  []string `json:"timeline"`
	// Detail says what the evidence shows, such as "its order was cancelled".
	Detail string `json:"detail,omitempty"`
	// Next says what the application did after it lost the email: further attempts, statements, and what it logged.
	// For a duplicate, it has what was logged.
	Next []string `json:"next,omitempty"`
	// Dialogue is what was said on the connections of its attempts, without credentials.
	Dialogue []string `json:"dialogue,omitempty"`
	// Moments are the lines of Timeline as data: see [Mail.SetMoments].
	Moments []Moment `json:"moments,omitempty"`
}

// Moment is one step in the timeline of an email.
type Moment struct {
	Seconds float64 `json:"seconds"` // since the first step
	Kind    string  `json:"kind"`    // MomentStored …
	Text    string  `json:"text"`
	// Sender names the process, the child and the connection of an attempt.
	Sender string `json:"sender,omitempty"`
}

// withSender is the text of a moment, and who made its attempt.
func (at Moment) withSender() string {
	if at.Sender == "" {
		return at.Text
	}
	return at.Text + " [" + at.Sender + "]"
}

// Kinds of a [Moment].
const (
	MomentStored    = "stored"     // an attempt that the mail server stored
	MomentNotStored = "not-stored" // any other attempt
	MomentEvent     = "event"      // of a process, an order or the clock
)

// SetMoments sets Moments and Timeline.
func (m *Mail) SetMoments(moments []Moment) {
	m.Moments, m.Timeline = moments, nil
	for _, at := range moments {
		m.Timeline = append(m.Timeline, fmt.Sprintf("%+7.2f s  %s", at.Seconds, at.withSender()))
	}
}

// MailGroup is emails to which the same happened. It shows the first of them.
type MailGroup struct {
	Mail
	Like []Mail // the others
}

// pattern is the same for the emails of a group. Whether an event came just before or after an
// attempt is often chance, so only the attempts keep their order.
func (m Mail) pattern() string {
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

// Step is a moment, and those like it that came directly after it.
type Step struct {
	Moment
	Repeats int     // how many came after it
	Until   float64 // seconds of the last
}

// Steps is the timeline with each series of failed attempts or of equal events as one step.
func (m Mail) Steps() []Step {
	var steps []Step
	for _, at := range m.Moments {
		if n := len(steps); n > 0 && at.Kind != MomentStored && shape(at.Text) == shape(steps[n-1].Text) {
			steps[n-1].Repeats, steps[n-1].Until = steps[n-1].Repeats+1, at.Seconds
			continue
		}
		steps = append(steps, Step{Moment: at})
	}
	if len(m.Moments) == 0 { // a sentence in place of a timeline
		for _, line := range m.Timeline {
			steps = append(steps, Step{Moment: Moment{Text: line}})
		}
	}
	return steps
}

// When is the time of the step, "" if it has none.
func (s Step) When() string {
	if s.Kind == "" {
		return ""
	}
	return fmt.Sprintf("%+.2f s", s.Seconds)
}

// What is the text of the step, with its repeats.
func (s Step) What() string {
	if s.Repeats == 0 {
		return s.withSender()
	}
	return fmt.Sprintf("%s (and %d more like it, until %+.2f s)", s.withSender(), s.Repeats, s.Until)
}

// Lines is the group as text: what happened to whom, the timeline, and what happened next.
func (g MailGroup) Lines() []string {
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
