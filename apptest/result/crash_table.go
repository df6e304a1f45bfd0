package result

import (
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"mailproof/internal/visible"
)

// Case is what became of the customers whose order met one broken step or service.
type Case struct {
	Label  string `json:"label"` // "web: COMMIT", "redis"
	Fault  string `json:"fault,omitempty"`
	Result string `json:"result"` // CaseSafe …
	// Why says what was broken, or why nothing was.
	Why string `json:"why,omitempty"`
}

// Results of a [Case].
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
func (c Case) Tone() string {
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

// CrashRow is a step of an order or a service, with a cell for each way to break it.
type CrashRow struct {
	Process string `json:"process,omitempty"`
	Service string `json:"service,omitempty"`
	Name    string `json:"name"`
	Detail  string `json:"detail,omitempty"`
	SQL     string `json:"sql,omitempty"`
	Cells   []Case `json:"cells"`
}

// Label is "web: COMMIT", or the name of a service.
func (r CrashRow) Label() string { return strings.TrimPrefix(r.Process+": "+r.Name, ": ") }

// CrashTable has the steps, or the services.
type CrashTable struct {
	Head []string
	Rows []CrashRow
}

// CrashTables returns those that have rows.
func (a Application) CrashTables() []CrashTable {
	services := []string{"service", "restarted", "unreachable", "paused"}
	if len(a.Services) > 0 && len(a.Services[0].Cells) >= len(services) { // only a test with a long fault has these
		services = append(services, "long outage", "long pause")
	}
	return slices.DeleteFunc([]CrashTable{
		{[]string{"step of an order", "killed before", "killed after", "reply lost", "fails", "slow"}, a.Steps},
		{services, a.Services},
	}, func(t CrashTable) bool { return len(t.Rows) == 0 })
}

const longestDetail = 40

var trailing = regexp.MustCompile(`(?m) +$`)

// String is the table for a terminal.
func (t CrashTable) String() string {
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
