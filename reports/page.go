package reports

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"html/template"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

//go:embed *.html.tmpl
var templates embed.FS

// page is what the template sees.
type page struct {
	summary.Run
	Headline    string
	Sentences   []string
	Openings    []opening
	Definitions []definition
	Lead        *summary.Scenario // whose chart opens the page; nil if none has one
}

// lead chooses the variant whose p95 of all tickets the assertions show. Without one, it chooses the variant with
// the worst verdict, and of those the one with the most kills and duplicates.
func lead(s summary.Run) (best *summary.Scenario) {
	if sc := leadingP95(s); sc != nil && sc.Timeline != nil && sc.Timeline.Limit > 0 {
		return sc
	}
	events := func(sc *summary.Scenario) []int { return []int{min(sc.Kills, 1), sc.Kills + sc.Outcomes.Duplicates} }
	for i := range s.Scenarios {
		switch sc := &s.Scenarios[i]; {
		case sc.Timeline == nil:
		case best == nil, verify.Worse(best.Verdict, sc.Verdict) != best.Verdict:
			best = sc
		case sc.Verdict == best.Verdict && slices.Compare(events(sc), events(best)) > 0:
			best = sc
		}
	}
	return best
}

// figureCell is a cell of the table of variants. A narrow screen shows its heading beside it.
type figureCell struct {
	Heading, Text string
	Bad           bool
}

func (l layout) figureCells(r row) []figureCell {
	texts := l.figures(r)
	cells := make([]figureCell, len(texts))
	for i, heading := range l.headings(false) {
		hasLost := heading == "lost" && r.Lost > 0
		hasForbidden := heading == duplicatesHeading && r.Forbidden > 0
		cells[i] = figureCell{Heading: heading, Text: texts[i], Bad: hasLost || hasForbidden}
	}
	return cells
}

// definition is what a check demands. Variants can state one check differently.
type definition struct{ Name, Statement string }

// definitions returns those of all variants, each once.
func definitions(s summary.Run) (all []definition) {
	for _, sc := range s.Scenarios {
		for _, c := range sc.Invariants {
			if d := (definition{c.Name, c.Statement}); !slices.Contains(all, d) {
				all = append(all, d)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b definition) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// serversFolder of a run has the logs of Postgres, RabbitMQ and Kafka.
const serversFolder = "nodes"

// serviceLogs returns the paths of the logs in a folder of the run, from the run's folder.
func serviceLogs(run, folder string) (logs []string) {
	if folder == "" {
		return nil
	}
	for _, name := range LogsIn(os.DirFS(filepath.Join(run, folder)), ".") {
		logs = append(logs, path.Join(folder, name))
	}
	return logs
}

func htmlReport(dir string, s summary.Run) ([]byte, error) {
	shown := readable(s)
	table := layoutOf(shown)
	defined := definitions(shown)
	t, err := template.New("page.html.tmpl").Funcs(template.FuncMap{
		"capital":        capital,
		"witness":        witness,
		"measured":       measured,
		"ms":             func(v float64) string { return milliseconds(v) },
		"secs":           wholeSeconds,
		"first":          firstFindings,
		"more":           findingsNotShown,
		"listed":         func() int { return verify.MaxFindings },
		"logs":           func(folder string) []string { return serviceLogs(dir, folder) },
		"base":           path.Base,
		"definition":     func(c verify.Checked) int { return slices.Index(defined, definition{c.Name, c.Statement}) },
		"quantity":       quantity,
		"heading":        variantHeading,
		"logReader":      logReaderSentence,
		"columns":        func() []column { return table.outcomes },
		"headings":       func() []string { return table.headings(false) },
		"figures":        func(sc summary.Scenario) []figureCell { return table.figureCells(rowOf(sc)) },
		"marketing":      func(sc summary.Scenario) []figureCell { return table.figureCells(marketingRow(sc)) },
		"span":           func() int { return len(table.headings(false)) + 3 }, // with the name, the verdict and the time
		"checkCommand":   func() string { return checkCommand(dir, s) },
		"serverLogs":     func() []string { return serviceLogs(dir, serversFolder) },
		"machine":        machineSentence,
		"lostReplies":    lostRepliesSentence,
		"withKills":      withKills,
		"flood":          floodSentence,
		"allTimed":       summary.Scenario.LimitsAllTickets,
		"chart":          drawChart,
		"assertions":     Assertions,
		"said":           Said,
		"searchLine":     SearchLine,
		"searchOutcomes": searchOutcomes,
		"codeLine":       CodeLine,
		"packages":       orderedPackages,
		"share":          shareThatRan,
		"branches":       branchLines,
		"outcome":        faultOutcome,
		"name":           measurementName,
		"percent":        func(x float64) string { return fmt.Sprintf("%.2f%%", 100*x/chartWidth) },
		"legend":         func() string { return legend(shown) },
		"number":         number,
		"p95":            p95,
		"evaluated":      evaluatedChecks,
		"anchor":         anchor,
		"label":          variantLabel,
		"add":            func(a, b float64) float64 { return a + b },
	}).ParseFS(templates, "page.html.tmpl", "style.html.tmpl")
	if err != nil {
		return nil, err
	}
	p := page{Run: shown, Headline: headline(shown), Lead: lead(shown), Openings: openings(shown), Definitions: defined}
	if s.NotRun == "" { // else the headline says it
		p.Sentences = append(Conclusion(s), warnings(s)...)
	}
	var b bytes.Buffer
	if err := t.Execute(&b, p); err != nil {
		return nil, err
	}
	return []byte(visible.Text(b.String())), nil
}

// firstWord matches the first word of a shell command, with its quotes.
var firstWord = regexp.MustCompile(`^(?:'[^']*'|\\.|\S)+`)

// checkCommand evaluates the run in dir again. It names the program as the run's own command does.
func checkCommand(dir string, s summary.Run) string {
	return cmp.Or(firstWord.FindString(s.Command), "mailproof") + " check " + folderWord(dir)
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

func wholeSeconds(seconds float64) string {
	return time.Duration(seconds * float64(time.Second)).Round(time.Second).String()
}

func evaluatedChecks(all []verify.Checked) string {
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
func headline(s summary.Run) string {
	if s.NotRun != "" {
		return "No variant was run: " + s.NotRun
	}
	if s.Verdict == verify.Undecided && (s.Left > 0 || s.Search != nil && s.Search.Left) {
		return "The run has not finished, so it neither passed nor failed."
	}
	switch s.Verdict {
	case verify.Pass:
		return "No email was lost, and none arrived twice where its policy forbids that."
	case verify.SkippedRun:
		return "Nothing failed, but not everything could be tested here."
	case verify.Invalid:
		return "This run proves nothing: it had too little traffic, a fault that had no effect, or a machine too busy to decide."
	case verify.Undecided:
		return "The system was still busy at the time limit, so the run neither passed nor failed."
	case verify.HarnessError:
		return "The harness itself failed; what it says about the system is not to be trusted."
	}
	if failed := s.FailedChecks(); len(failed) > 0 && failed[0].IsCrash() {
		return "The system crashed: " + oneLine(failed[0].First.Text) + "."
	}
	switch all := grandTotal(s); {
	case all.Lost > 0:
		return "A guarantee was broken: " + quantity(all.Lost, "message was", "messages were") + " lost."
	case all.Forbidden > 0:
		return "A guarantee was broken: " + quantity(all.Forbidden, "forbidden duplicate", "forbidden duplicates") + " arrived."
	case all.CancelledButSent > 0:
		return "A guarantee was broken: " + quantity(all.CancelledButSent, "message was", "messages were") + " claimed and sent after the cancellation was stored."
	default:
		return "A guarantee was broken. The findings say which, and on which email."
	}
}
