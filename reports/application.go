package reports

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

// Application is what "mailproof test" found out about one application.
type Application struct {
	File     string             `json:"file"` // mailproof.yaml
	Seed     uint64             `json:"seed"`
	Seconds  float64            `json:"seconds"`
	Verdict  verify.Verdict     `json:"verdict"`
	Expected int                `json:"expected"` // emails of a run without faults
	Command  string             `json:"command"`
	Faults   []ApplicationFault `json:"faults"`
	// Inapplicable are the faults that a quick test has not chosen, because they cannot happen to the application.
	Inapplicable []string `json:"inapplicable,omitempty"`
	// NotTested completes "Not tested: …", such as "a kill of the sending process (web has kill: no)".
	NotTested []string `json:"not_tested,omitempty"`
	// Unfinished names the faults that have no result, because the test ended early or is still running.
	Unfinished []string `json:"unfinished,omitempty"`
	// Notes are sentences about the whole test, such as how its emails were told apart.
	Notes []string `json:"notes,omitempty"`
	// Summary is the headline, worded from the evidence.
	Summary string `json:"summary,omitempty"`
	Jobs    int    `json:"jobs,omitempty"` // most faults that ran at the same time
	// Error ended the test early. Without Faults, the test could not start.
	Error string `json:"error,omitempty"`
	// Version is that of the program which ran the test, as "mailproof version" prints it.
	Version string `json:"version,omitempty"`
	// Steps and Services are the crash table.
	Steps    []ApplicationCrashRow `json:"steps,omitempty"`
	Services []ApplicationCrashRow `json:"services,omitempty"`
	// Search is set by "mailproof search". Faults then has only the schedule that failed, or one without a verdict.
	Search *summary.Search `json:"search,omitempty"`
}

// ApplicationFault is the run of an application with one fault.
type ApplicationFault struct {
	Name    string         `json:"name"`
	Text    string         `json:"text"` // what breaks
	Verdict verify.Verdict `json:"verdict"`
	Reason  string         `json:"reason,omitempty"`  // of a verdict that no email explains
	Witness string         `json:"witness,omitempty"` // evidence that the fault took effect
	// Counts of expected emails, and of duplicates.
	Expected    int               `json:"expected"`
	Arrived     int               `json:"arrived"`
	Lost        int               `json:"lost"`
	Late        int               `json:"late"` // the application still has to send them, or they arrived after within
	Unavoidable int               `json:"unavoidable"`
	Avoidable   int               `json:"avoidable"`
	Again       int               `json:"again"` // arrived, but the application will send them again
	Seconds     float64           `json:"seconds"`
	Advice      []string          `json:"advice,omitempty"`
	Emails      []ApplicationMail `json:"emails,omitempty"` // lost or duplicated
	Command     string            `json:"command"`

	Unexpected   int `json:"unexpected"`    // arrived, although nobody should get them
	OrdersFailed int `json:"orders_failed"` // their emails may arrive or not
	// OrdersHung are those of them that mailproof had to kill, although they had no reason to wait.
	OrdersHung int `json:"orders_hung,omitempty"`
	// HandedOver emails have not arrived, and the application had a good reason to hand them to an operator.
	HandedOver int `json:"handed_over,omitempty"`
	// Unusable emails arrived, but the command open failed for each copy.
	Unusable int `json:"unusable,omitempty"`
	// Others are emails of another kind, such as an error notice to an administrator. They are no finding.
	Others []ApplicationMail `json:"others,omitempty"`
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
	Causes   []ApplicationCause `json:"causes,omitempty"`
	Accepted []ApplicationCause `json:"accepted,omitempty"`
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
	Cases []ApplicationCase `json:"cases,omitempty"`
	// OfSearch is true for the run of a schedule. Name is then its folder.
	OfSearch bool `json:"of_search,omitempty"`
	// The p95 of the time from an order to its emails, before the application's bulk emails and behind them.
	IdleP95Seconds  float64 `json:"idle_p95_seconds,omitempty"`
	FloodP95Seconds float64 `json:"flood_p95_seconds,omitempty"`
}

// What happened to an [ApplicationMail].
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

// ApplicationMail is an email that did not simply arrive once.
type ApplicationMail struct {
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
	// Moments are the lines of Timeline as data: see [ApplicationMail.SetMoments].
	Moments []ApplicationMoment `json:"moments,omitempty"`
}

// ApplicationMoment is one step in the timeline of an email.
type ApplicationMoment struct {
	Seconds float64 `json:"seconds"` // since the first step
	Kind    string  `json:"kind"`    // MomentStored …
	Text    string  `json:"text"`
	// Sender names the process, the child and the connection of an attempt.
	Sender string `json:"sender,omitempty"`
}

// withSender is the text of a moment, and who made its attempt.
func (at ApplicationMoment) withSender() string {
	if at.Sender == "" {
		return at.Text
	}
	return at.Text + " [" + at.Sender + "]"
}

// Kinds of an [ApplicationMoment].
const (
	MomentStored    = "stored"     // an attempt that the mail server stored
	MomentNotStored = "not-stored" // any other attempt
	MomentEvent     = "event"      // of a process, an order or the clock
)

// SetMoments sets Moments and Timeline.
func (m *ApplicationMail) SetMoments(moments []ApplicationMoment) {
	m.Moments, m.Timeline = moments, nil
	for _, at := range moments {
		m.Timeline = append(m.Timeline, fmt.Sprintf("%+7.2f s  %s", at.Seconds, at.withSender()))
	}
}

// Headline says in a sentence what the verdict means.
func (a Application) Headline() string {
	if a.Summary != "" {
		return a.Summary
	}
	switch {
	case a.Search != nil && a.Verdict == verify.Pass:
		return "No schedule made the application lose an email, or send one without need, beyond what allow accepts."
	case a.Search != nil && a.Verdict != verify.Fail:
		return "Not every schedule could be evaluated."
	}
	switch a.Verdict {
	case verify.Pass:
		return "The faults that ran were survived: no email was lost, and none was duplicated without need."
	case verify.Fail:
		return "Customers of this application lose emails, or receive some twice without need."
	case verify.SkippedRun:
		return "Nothing failed, but some faults could not be injected."
	}
	return "Not every fault could be evaluated."
}

// Remarks are the notes, and what a search has done.
func (a Application) Remarks() []string {
	remarks := slices.Clone(a.Notes)
	if a.Search != nil && SearchLine(a.Search) != "" {
		remarks = append(remarks, sentence(SearchLine(a.Search)))
	}
	if a.Search != nil && a.Search.Story != "" {
		remarks = append(remarks, "The schedule is "+a.Search.Story+".")
	}
	return remarks
}

// WorstFirst lists the faults that did not pass before the others.
func (a Application) WorstFirst() []ApplicationFault {
	rank := map[verify.Verdict]int{verify.SkippedRun: 1, verify.Pass: 2}
	return slices.SortedStableFunc(slices.Values(a.Faults), func(a, b ApplicationFault) int { return rank[a.Verdict] - rank[b.Verdict] })
}

// WriteApplication puts summary.json, summary.md, junit.xml and index.html into the run's folder.
func WriteApplication(dir string, a Application) error {
	a = withLogs(dir, a)
	for name, make := range map[string]func(Application) ([]byte, error){
		"summary.json": func(a Application) ([]byte, error) { return indented(a) },
		"summary.md":   applicationMarkdown,
		"junit.xml":    applicationJUnit,
		"index.html":   applicationPage,
	} {
		body, err := make(a)
		if err == nil {
			err = replaceFile(filepath.Join(dir, name), body)
		}
		if err != nil {
			return fmt.Errorf("report %s: %w", name, err)
		}
	}
	return nil
}

func applicationJUnit(a Application) ([]byte, error) {
	suite := junitSuite{Name: a.File, junitCounts: junitCounts{Time: junitTime(a.Seconds)}}
	for _, f := range a.Faults {
		verdict := f.Verdict
		if f.Outcome() == known { // as test runners report an expected failure
			verdict = verify.SkippedRun
		}
		suite.add(junitCase{Name: f.Name, Class: "mailproof.test", Time: junitTime(f.Seconds)}, verdict, &junitFault{
			Message: visible.Text(fmt.Sprintf("%s: %s", f.Outcome(), f.Said())), Text: visible.Text(f.details()),
		})
	}
	for _, name := range a.Unfinished {
		suite.add(junitCase{Name: name, Class: "mailproof.test", Time: junitTime(0)}, verify.SkippedRun, &junitFault{Message: "not tested: the test ended early"})
	}
	if a.Search != nil && len(a.Faults) == 0 {
		suite.add(junitCase{Name: "search", Class: "mailproof.test", Time: junitTime(a.Seconds)}, a.Verdict, &junitFault{Message: visible.Text(SearchLine(a.Search))})
	}
	if a.Error != "" {
		first, _, _ := strings.Cut(a.Error, "\n")
		suite.add(junitCase{Name: "test", Class: "mailproof.test", Time: junitTime(0)}, verify.HarnessError, &junitFault{
			Message: visible.Text(first), Text: visible.Text(a.Error + "\nrun it again: " + a.Command + "\n"),
		})
	}
	if a.Verdict.ExitCode() != 0 && suite.Failures+suite.Errors == 0 { // it ended early
		suite.add(junitCase{Name: "test", Class: "mailproof.test", Time: junitTime(0)}, a.Verdict, &junitFault{Message: visible.Text(a.Headline())})
	}
	all := junitSuites{Name: "mailproof test", junitCounts: junitCounts{Time: junitTime(a.Seconds)}}
	all.include(suite)
	return all.marshal()
}

// Said is the result in one line.
func (f ApplicationFault) Said() string {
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

func (f ApplicationFault) details() string {
	lines := slices.Clone(f.Findings)
	for _, c := range f.Causes {
		lines = append(lines, c.Pattern...)
	}
	for _, c := range f.known() {
		lines = append(lines, strings.TrimSpace("known: "+c.Finding+" "+c.Reason))
	}
	lines = slices.Concat(lines, f.Remarks(), f.AdviceLines())
	for _, g := range f.Groups() {
		lines = append(lines, g.Lines()...)
	}
	if f.LongerCommand != "" {
		lines = append(lines, "wait longer: "+f.LongerCommand)
	}
	return strings.Join(append(lines, "run it again: "+f.Command), "\n") + "\n"
}
