package reports

import (
	"bytes"
	"embed"
	"html/template"
	"time"

	"mailproof/fakes/visible"
	"mailproof/harness/verify"
)

//go:embed *.html.tmpl
var templates embed.FS

// page is what the template sees.
type page struct {
	Summary
	Headline  string
	Passed    int
	Confirmed int
	Openings  []opening
}

func htmlReport(s Summary) ([]byte, error) {
	t, err := template.New("page.html.tmpl").Funcs(template.FuncMap{
		"capital":  capital,
		"witness":  witness,
		"measured": measured,
		"ms":       func(v float64) string { return milliseconds(v) },
		"secs":     func(v float64) string { return time.Duration(v * float64(time.Second)).Round(time.Second).String() },
		"first":    firstFindings,
		"more":     func(f []verify.Finding) int { return max(0, len(f)-maxFindings) },
		"anchor":   anchor,
		"add":      func(a, b float64) float64 { return a + b },
	}).ParseFS(templates, "page.html.tmpl", "style.html.tmpl")
	if err != nil {
		return nil, err
	}
	p := page{Summary: whole(s), Headline: headline(s), Openings: openings(s)}
	for _, sc := range s.Scenarios {
		if sc.Verdict == verify.Pass {
			p.Passed++
		}
		p.Confirmed += sc.Counts.Confirmed
	}
	var b bytes.Buffer
	if err := t.Execute(&b, p); err != nil {
		return nil, err
	}
	return []byte(visible.Text(b.String())), nil
}

// headline says in a sentence what the verdict means.
func headline(s Summary) string {
	if s.NotRun != "" {
		return "No variant was run: " + s.NotRun
	}
	switch s.Verdict {
	case verify.Pass:
		return "No email was lost, and none was delivered twice without the cause that the policy allows."
	case verify.SkippedRun:
		return "Nothing failed, but not everything could be tested here."
	case verify.Invalid:
		return "This run proves nothing: it had too little traffic, a fault without a witness, or a machine too busy to decide."
	case verify.Undecided:
		return "The system was still busy at the time limit, so the run neither passed nor failed."
	case verify.HarnessError:
		return "The harness itself failed; what it says about the system is not to be trusted."
	default:
		return "A guarantee was broken. The findings say which, and on which email."
	}
}
