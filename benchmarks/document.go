package benchmarks

import (
	_ "embed"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"text/template"
	"time"
)

//go:embed document.md.tmpl
var documentText string

// WriteDocument writes the Markdown document at path, and its picture beside it, from the result alone.
func WriteDocument(r *Result, path string) error {
	svg := strings.TrimSuffix(path, filepath.Ext(path)) + ".svg"
	text, err := markdown(r, filepath.Base(svg))
	if err != nil {
		return fmt.Errorf("benchmark document: %w", err)
	}
	return errors.Join(writeFile(svg, picture(r)), writeFile(path, []byte(text)))
}

func markdown(r *Result, svg string) (string, error) {
	t, err := template.New("document").Option("missingkey=zero").Funcs(template.FuncMap{
		"millis": millis, "number": number, "ratio": ratio,
		"spread":  func(figures []float64) Spread { return spreadOf(figures...) },
		"hops":    func() []string { return append(hopNames[:len(hopNames):len(hopNames)], endToEnd) },
		"seconds": func(s float64) time.Duration { return time.Duration(s) * time.Second },
		"share":   func(a, b float64) string { return fmt.Sprintf("%.0f %%", 100*a/b) },
		"per":     func(a float64, n int) string { return number(a / float64(n)) },
		"float":   func(n int) float64 { return float64(n) },
		"repeats": func(s Samples) Repeats { return Repeats{s} },
		"join":    strings.Join, "rate": rateOf,
		"cpu":    func(works []Work) map[string]float64 { return cpuMillis(works, len(works)) },
		"memory": func(works []Work) Spread { return spreadOver(works, Work.PeakMB) },
		"over":   func(a, b float64) string { return number(a / b) },

		"burstName": burstCase.name, "burstGoal": burstCase.goal, "burstCPU": burstRuns.cpu,
		"mainGoals": r.mainGoals, "otherGoals": r.otherGoals, "backlogGoal": r.backlogGoal, "verdict": verdict, "origin": r.origin,
		"picture": func() string { return url.PathEscape(svg) },
		"layout":  strings.NewReplacer(shippedLayout, "default").Replace,
		"drained": func() Spread { return spreadOver(r.Drains, func(d drain) float64 { return d.PerSecond }) },
		"ceiling": func() Spread {
			return spreadOver(r.Drains, func(d drain) float64 { return d.ceiling(r.Machine.Cores) })
		},
	}).Parse(documentText)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = t.Execute(&out, r)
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
