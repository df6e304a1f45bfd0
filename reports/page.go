package reports

import (
	"bytes"
	"embed"
	"html/template"
	"path/filepath"
	"regexp"
	"strings"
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
	Sentences []string
	Folder    string // of the run, as a word of a shell
	Openings  []opening
}

func htmlReport(dir string, s Summary) ([]byte, error) {
	shown := withOutcomes(whole(s))
	cols := columns(shown)
	t, err := template.New("page.html.tmpl").Funcs(template.FuncMap{
		"capital":    capital,
		"witness":    witness,
		"measured":   measured,
		"ms":         func(v float64) string { return milliseconds(v) },
		"secs":       func(v float64) string { return time.Duration(v * float64(time.Second)).Round(time.Second).String() },
		"first":      firstFindings,
		"more":       func(f []verify.Finding) int { return max(0, len(f)-maxFindings) },
		"columns":    func() []column { return cols },
		"headings":   func() []string { return headings(cols, true) },
		"legend":     func() string { return legend(shown) },
		"number":     number,
		"duplicates": duplicates,
		"p95":        p95,
		"evaluated":  evaluatedChecks,
		"anchor":     anchor,
		"add":        func(a, b float64) float64 { return a + b },
	}).ParseFS(templates, "page.html.tmpl", "style.html.tmpl")
	if err != nil {
		return nil, err
	}
	p := page{Summary: shown, Headline: headline(s), Openings: openings(s), Folder: folderWord(dir)}
	if s.NotRun == "" { // else the headline says it
		p.Sentences = s.Conclusion()
	}
	var b bytes.Buffer
	if err := t.Execute(&b, p); err != nil {
		return nil, err
	}
	return []byte(visible.Text(b.String())), nil
}

// folderWord names the run's own folder, because "latest" moves on.
func folderWord(dir string) string {
	if own, err := filepath.EvalSymlinks(dir); err == nil {
		dir = own
	}
	if regexp.MustCompile(`^[\w./-]+$`).MatchString(dir) {
		return dir
	}
	return "'" + strings.ReplaceAll(dir, "'", `'\''`) + "'"
}

func evaluatedChecks(all []Checked) string {
	skipped := 0
	for _, c := range all {
		if c.Skipped != "" {
			skipped++
		}
	}
	text := number(len(all)-skipped) + " evaluated"
	if skipped > 0 {
		text += ", " + number(skipped) + " skipped"
	}
	return text
}

// headline says in a sentence what the verdict means.
func headline(s Summary) string {
	if s.NotRun != "" {
		return "No variant was run: " + s.NotRun
	}
	if s.Verdict == verify.Undecided && (s.Left > 0 || s.Search != nil && s.Search.Left) {
		return "The run has not finished, so it neither passed nor failed."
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
