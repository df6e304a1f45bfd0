package testreport

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"net/url"
	"strings"

	"mailproof/apptest/result"
	"mailproof/internal/visible"
	"mailproof/reports"
)

//go:embed page.html.tmpl
var pageTemplate string

func pageOf(a result.Application) ([]byte, error) {
	t, err := reports.NewPage("page").Funcs(template.FuncMap{
		"remarks": Remarks, "sentence": result.Sentence, "marks": marks, "tone": tone, "diagram": diagramOf,
		"link":  func(file string) string { return (&url.URL{Path: "./" + file}).EscapedPath() },
		"short": func(file string) string { _, name, _ := strings.Cut(file, "/"); return name },
		"next":  func(n int) int { return n + 1 },
	}).Parse(pageTemplate)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := t.Execute(&b, a); err != nil {
		return nil, err
	}
	return []byte(visible.Text(b.String())), nil
}

// tone is the colour of what happened to an email.
func tone(what string) string {
	if what == result.MailUnavoidable || what == result.MailDelayed {
		return "undecided"
	}
	return "fail"
}

// mark is a moment on the drawn timeline.
type mark struct {
	result.Moment
	Percent string
}

// marks places the moments between the first and the last, and leaves out those that would cover
// one of their kind. A single moment needs no drawing.
func marks(moments []result.Moment) []mark {
	if len(moments) < 2 {
		return nil
	}
	first := moments[0].Seconds
	length := max(moments[len(moments)-1].Seconds-first, 1e-9)
	var all []mark
	taken := map[[2]string]bool{}
	for _, at := range moments {
		m := mark{at, fmt.Sprintf("%.0f", 100*(at.Seconds-first)/length)}
		if place := [2]string{m.Kind, m.Percent}; !taken[place] {
			taken[place], all = true, append(all, m)
		}
	}
	return all
}
