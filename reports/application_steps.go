package reports

import (
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"mailproof/internal/visible"
)

// ApplicationCase is what became of the customers whose order met one broken step or service.
type ApplicationCase struct {
	Label  string `json:"label"` // "web: COMMIT", "redis"
	Fault  string `json:"fault,omitempty"`
	Result string `json:"result"` // CaseSafe …
	// Why says what was broken, or why nothing was.
	Why string `json:"why,omitempty"`
}

// Results of an [ApplicationCase].
const (
	CaseSafe       = "ok"
	CaseTwice      = "twice" // an unavoidable duplicate
	CaseUntried    = "-"
	CaseUndecided  = "UNDECIDED"
	CaseMissing    = "MISSING"
	CaseUnusable   = "UNUSABLE"
	CaseAvoidable  = "AVOIDABLE"
	CaseUnexpected = "UNEXPECTED"
	CaseHangs      = "HANGS"
)

// Tone is the verdict whose colour the result has.
func (c ApplicationCase) Tone() string {
	switch c.Result {
	case CaseSafe, CaseTwice:
		return "pass"
	case CaseUntried:
		return "skipped"
	case CaseUndecided:
		return "undecided"
	}
	return "fail"
}

// ApplicationCrashRow is a step of an order or a service, with a cell for each way to break it.
type ApplicationCrashRow struct {
	Process string            `json:"process,omitempty"`
	Service string            `json:"service,omitempty"`
	Name    string            `json:"name"`
	Detail  string            `json:"detail,omitempty"`
	SQL     string            `json:"sql,omitempty"`
	Cells   []ApplicationCase `json:"cells"`
}

// Label is "web: COMMIT", or the name of a service.
func (r ApplicationCrashRow) Label() string { return strings.TrimPrefix(r.Process+": "+r.Name, ": ") }

// ApplicationCrashTable has the steps, or the services.
type ApplicationCrashTable struct {
	Head []string
	Rows []ApplicationCrashRow
}

// CrashTables returns those that have rows.
func (a Application) CrashTables() []ApplicationCrashTable {
	services := []string{"service", "restarted", "unreachable", "paused"}
	if len(a.Services) > 0 && len(a.Services[0].Cells) >= len(services) { // only a test with a long fault has these
		services = append(services, "long outage", "long pause")
	}
	return slices.DeleteFunc([]ApplicationCrashTable{
		{[]string{"step of an order", "killed before", "killed after", "reply lost", "fails", "slow"}, a.Steps},
		{services, a.Services},
	}, func(t ApplicationCrashTable) bool { return len(t.Rows) == 0 })
}

const longestDetail = 40

var trailing = regexp.MustCompile(`(?m) +$`)

// String is the table for a terminal.
func (t ApplicationCrashTable) String() string {
	lines := []string{strings.Join(t.Head, "\t") + "\t"}
	for _, row := range t.Rows {
		words := []string{strings.Join(strings.Fields(visible.Text(row.Label())), " ")}
		for _, c := range row.Cells {
			words = append(words, c.Result)
		}
		if detail := []rune(strings.Join(strings.Fields(visible.Text(row.Detail)), " ")); len(detail) > longestDetail {
			words = append(words, string(detail[:longestDetail])+"…")
		} else {
			words = append(words, string(detail))
		}
		lines = append(lines, strings.Join(words, "\t"))
	}
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	_, _ = w.Write([]byte(strings.Join(lines, "\n"))) // a Builder does not fail
	_ = w.Flush()
	return trailing.ReplaceAllString(text.String(), "")
}

// diagram is the steps of an order as a sequence diagram: a column for each process and service.
type diagram struct {
	Parties []string
	Lines   []diagramLine
}

// diagramLine is an arrow, or a gap in which a kill does harm. Its columns count half columns from 1,
// so that it begins and ends in the middle of a party.
type diagramLine struct {
	From, To     int
	Back         bool // the arrow points to the left
	Text, Detail string
	Gap          string // the tone of a gap
}

func diagramOf(steps []ApplicationCrashRow) (d diagram) {
	middle := func(party string) int {
		if !slices.Contains(d.Parties, party) {
			d.Parties = append(d.Parties, party)
		}
		return 2*slices.Index(d.Parties, party) + 2
	}
	marked := map[string]bool{} // the processes whose last line is a gap
	gap := func(process string, c ApplicationCase) {
		if tone := c.Tone(); (tone == "fail" || tone == "undecided") && !marked[process] {
			marked[process] = true
			d.Lines = append(d.Lines, diagramLine{Gap: tone, Text: c.Why + ": " + map[string]string{
				CaseHangs:    "the order hangs",
				CaseUnusable: "the email comes, but does not work",
				CaseMissing:  "the email does not come", CaseAvoidable: "the email comes twice without need",
				CaseUnexpected: "an email comes that nobody should get", CaseUndecided: "no email has come, and one may be due",
			}[c.Result]})
		}
	}
	for _, s := range steps {
		from, to := middle(s.Process), middle(s.Service)
		if len(s.Cells) < 2 {
			continue
		}
		gap(s.Process, s.Cells[0])
		d.Lines = append(d.Lines, diagramLine{From: min(from, to), To: max(from, to), Back: to < from, Text: s.Name, Detail: s.Detail})
		marked[s.Process] = false
		gap(s.Process, s.Cells[1])
	}
	return d
}
