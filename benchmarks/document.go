package benchmarks

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/template"
	"time"
)

//go:embed document.md.tmpl
var documentText string

// WriteDocument writes the Markdown document at path from the result alone. The document
// ends with notes.md of the same folder, which a person writes.
func WriteDocument(r *Result, path string) error {
	notes, err := os.ReadFile(filepath.Join(filepath.Dir(path), "notes.md"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("benchmark document: %w", err)
	}
	text, err := markdown(r, string(notes))
	if err != nil {
		return fmt.Errorf("benchmark document: %w", err)
	}
	return writeFile(path, []byte(text))
}

func markdown(r *Result, notes string) (string, error) {
	t, err := template.New("document").Funcs(template.FuncMap{
		"millis": millis, "number": number, "ratio": ratio,
		"spread":  func(figures []float64) Spread { return spreadOf(figures...) },
		"hops":    func() []string { return append(hopNames[:len(hopNames):len(hopNames)], endToEnd) },
		"seconds": func(s float64) time.Duration { return time.Duration(s) * time.Second },
		"share":   func(a, b float64) string { return fmt.Sprintf("%.0f %%", 100*a/b) },
		"per":     func(a float64, n int) string { return number(a / float64(n)) },
		"float":   func(n int) float64 { return float64(n) },
		"repeats": func(s Samples) Repeats { return Repeats{s} },
		"join":    strings.Join,
	}).Parse(documentText)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = t.Execute(&out, struct {
		*Result
		Notes string
	}{r, strings.TrimSpace(notes)})
	return strings.TrimSpace(out.String()) + "\n", err
}

// Missing says why a section has no figures.
func (r *Result) Missing(section string) string {
	for _, p := range r.Sections {
		if p.Name == section && p.Error != "" {
			return "Not measured: " + p.Error + "."
		}
	}
	return "Not measured in this run."
}

// SumMillis is the shortest time from the first attempt to the dead letter.
func (d *Dead) SumMillis() float64 {
	var sum int64
	for _, ms := range d.DelaysMillis {
		sum += ms
	}
	return float64(sum)
}
