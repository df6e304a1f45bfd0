package reports

import (
	"bytes"
	"fmt"
	"html/template"
	"io/fs"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"mailproof/internal/visible"
)

func applicationPage(a Application) ([]byte, error) {
	t, err := template.New("application.html.tmpl").Funcs(template.FuncMap{
		"quantity": quantity, "otherAdvice": ApplicationFault.otherAdvice,
		"capital": capital, "sentence": sentence, "marks": marks, "tone": tone, "diagram": diagramOf,
		"link":  func(file string) string { return (&url.URL{Path: "./" + file}).EscapedPath() },
		"short": func(file string) string { _, name, _ := strings.Cut(file, "/"); return name },
		"next":  func(n int) int { return n + 1 },
	}).ParseFS(templates, "application.html.tmpl", "style.html.tmpl")
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := t.Execute(&b, a); err != nil {
		return nil, err
	}
	return []byte(visible.Text(b.String())), nil
}

func sentence(text string) string { return strings.TrimSuffix(capital(text), ".") + "." }

// tone is the colour of what happened to an email.
func tone(what string) string {
	if what == MailUnavoidable || what == MailDelayed {
		return "undecided"
	}
	return "fail"
}

// mark is a moment on the drawn timeline.
type mark struct {
	ApplicationMoment
	Percent string
}

// marks places the moments between the first and the last, and leaves out those that would cover
// one of their kind. A single moment needs no drawing.
func marks(moments []ApplicationMoment) []mark {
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

// mostLogs limits the links of a fault.
const mostLogs = 30

// withLogs lists for each fault the logs that its run has left below dir, without the empty ones.
func withLogs(dir string, a Application) Application {
	a.Faults = slices.Clone(a.Faults)
	for i, f := range a.Faults {
		folders := []string{f.Name}
		if f.Name == "no-fault" {
			folders = []string{"no-fault-1", "no-fault-2"}
		}
		var logs []string
		for _, folder := range folders {
			logs = append(logs, logsIn(os.DirFS(dir), folder)...)
		}
		// Those of the processes come before what the application wrote itself.
		slices.SortStableFunc(logs, func(a, b string) int { return strings.Count(a, "/") - strings.Count(b, "/") })
		a.Faults[i].Logs = logs[:min(len(logs), mostLogs)]
	}
	return a
}

func logsIn(run fs.FS, folder string) (logs []string) {
	_ = fs.WalkDir(run, folder, func(name string, entry fs.DirEntry, err error) error { // a log that cannot be read gets no link
		if err != nil || !entry.Type().IsRegular() || path.Ext(name) != ".log" && !strings.HasPrefix(name, folder+"/written/") {
			return nil
		}
		if info, err := entry.Info(); err == nil && info.Size() > 0 {
			logs = append(logs, name)
		}
		return nil
	})
	return logs
}
