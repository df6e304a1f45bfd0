package reports

import (
	"bytes"
	"fmt"
	"html/template"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/fakes/visible"
	"mailproof/harness/verify"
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
	Late        int               `json:"late"` // not arrived, but the application still has to send them
	Unavoidable int               `json:"unavoidable"`
	Avoidable   int               `json:"avoidable"`
	Again       int               `json:"again"` // arrived, but the application will send them again
	Seconds     float64           `json:"seconds"`
	Advice      []string          `json:"advice,omitempty"`
	Emails      []ApplicationMail `json:"emails,omitempty"` // lost or duplicated
	Command     string            `json:"command"`
}

// ApplicationMail is an email that was lost or duplicated.
type ApplicationMail struct {
	Recipient string   `json:"recipient"`
	Name      string   `json:"name"` // subject, or the value of the header that names it
	What      string   `json:"what"` // not arrived, or duplicated
	Timeline  []string `json:"timeline"`
}

// Headline says in a sentence what the verdict means.
func (a Application) Headline() string {
	switch a.Verdict {
	case verify.Pass:
		return "Every fault was survived: no email was lost, and none was duplicated without need."
	case verify.Fail:
		return "Customers of this application lose emails, or receive some twice without need."
	case verify.SkippedRun:
		return "Nothing failed, but some faults could not be injected."
	}
	return "Not every fault could be evaluated."
}

// WorstFirst lists the faults that did not pass before the others.
func (a Application) WorstFirst() []ApplicationFault {
	passed := func(f ApplicationFault) bool { return f.Verdict == verify.Pass }
	return append(slices.DeleteFunc(slices.Clone(a.Faults), passed),
		slices.DeleteFunc(slices.Clone(a.Faults), func(f ApplicationFault) bool { return !passed(f) })...)
}

// WriteApplication puts summary.json, junit.xml and index.html into the run's folder.
func WriteApplication(dir string, a Application) error {
	for name, make := range map[string]func(Application) ([]byte, error){
		"summary.json": func(a Application) ([]byte, error) { return indented(a) },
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

func applicationPage(a Application) ([]byte, error) {
	t, err := template.New("application.html.tmpl").Funcs(template.FuncMap{"capital": capital}).ParseFS(templates, "application.html.tmpl", "style.html.tmpl")
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := t.Execute(&b, a); err != nil {
		return nil, err
	}
	return []byte(visible.Text(b.String())), nil
}

func applicationJUnit(a Application) ([]byte, error) {
	suite := junitSuite{Name: a.File, junitCounts: junitCounts{Time: junitTime(a.Seconds)}}
	for _, f := range a.Faults {
		suite.add(junitCase{Name: f.Name, Class: "mailproof.test", Time: junitTime(f.Seconds)}, f.Verdict, &junitFault{
			Message: visible.Text(fmt.Sprintf("%s: %s", f.Verdict, f.Said())), Text: visible.Text(f.details()),
		})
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
	return fmt.Sprintf("%d of %d emails arrived, %d lost, %d late, %d unavoidable and %d avoidable duplicates",
		f.Arrived, f.Expected, f.Lost, f.Late, f.Unavoidable, f.Avoidable)
}

func (f ApplicationFault) details() string {
	var b strings.Builder
	for _, line := range f.Advice {
		fmt.Fprintln(&b, line)
	}
	for _, m := range f.Emails {
		fmt.Fprintf(&b, "%s  %s: %s\n", m.What, m.Recipient, m.Name)
		for _, line := range m.Timeline {
			fmt.Fprintf(&b, "    %s\n", line)
		}
	}
	fmt.Fprintf(&b, "run it again: %s\n", f.Command)
	return b.String()
}
