package benchmarks

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"text/template"
	"time"
)

//go:embed *.md.tmpl
var templates embed.FS

// WriteDocument writes the Markdown document at path from the result alone. Beside it, it writes a second
// page whose name ends with "-details.md", and a picture for each.
func WriteDocument(r *Result, path string) error {
	base := strings.TrimSuffix(path, filepath.Ext(path))
	required := cmp.Or(r.requiredRun, r).onlyRequired()
	first, firstErr := markdown(required, firstPage, filepath.Base(path))
	details, detailsErr := markdown(r, detailsPage, filepath.Base(path))
	if err := errors.Join(firstErr, detailsErr); err != nil {
		return fmt.Errorf("benchmark document: %w", err)
	}
	return errors.Join(
		writeFile(base+".svg", latencyPicture(required)), writeFile(base+"-details.svg", picture(r)),
		writeFile(base+"-details.md", []byte(details)), writeFile(path, []byte(first)))
}

// The templates of the two pages.
const (
	firstPage   = "document.md.tmpl"
	detailsPage = "details.md.tmpl"
)

// markdown fills in the template of a page. name is the file name of the first page.
func markdown(r *Result, page, name string) (string, error) {
	t, err := template.New(page).Option("missingkey=zero").Funcs(template.FuncMap{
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

		"burstName": burstCase.name, "burstRate": burstRuns.rate, "burstCPU": burstRuns.cpu,
		"killedRows": (*Peer).killedRows, "requestLines": r.requestLines, "sendingLines": r.sendingLines, "connections": connectionsOf,

		"mainGoals": r.mainGoals, "tableGoals": r.tableGoals, "backlogGoal": r.backlogGoal, "missedGoals": r.missedGoals,
		"requiredRows": r.requiredRows, "requiredOrigins": r.requiredOrigins,
		"splitExperiment": r.splitExperiment, "scarceExperiment": r.scarceExperiment,
		"verdict": verdict, "origin": r.origin, "grouped": grouped, "overLateConfirmations": r.overLateConfirmations,
		"queueSampling": r.queueSampling, "queueRate": QueueRate.rate,
		"queueConnections": QueueRate.connections, "chunkConnections": QueueRate.chunkConnections,
		"drainConnections": func() Spread {
			return spreadOver(r.Drains, func(d drain) float64 { return float64(orZero(d.Sample).Connections) })
		},
		"firstPage": func() string { return url.PathEscape(name) },
		"file": func(ending string) string {
			return url.PathEscape(strings.TrimSuffix(name, filepath.Ext(name)) + ending)
		},
		"layout":  strings.NewReplacer(shippedLayout, "default").Replace,
		"drained": func() Spread { return spreadOver(r.Drains, func(d drain) float64 { return d.PerSecond }) },
		"ceiling": func() Spread {
			return spreadOver(r.Drains, func(d drain) float64 { return d.ceiling(r.Machine.Cores) })
		},
	}).ParseFS(templates, page, "shared.md.tmpl")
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
