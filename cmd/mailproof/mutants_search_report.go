//go:build linux

package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports"
)

// resultName is the file of a [searchResult], in the folder of its run.
const resultName = "result.json"

const (
	noVerdict      = "no verdict"
	failsUnchanged = "fails unchanged too"
)

// searchResult is what a search made of one defect.
type searchResult struct {
	Name    string         `json:"name"`
	Title   string         `json:"title"`
	Seed    uint64         `json:"seed"`
	Result  string         `json:"result"`
	Verdict verify.Verdict `json:"verdict"` // Pass: caught
	Check   string         `json:"check,omitempty"`
	// Text is the finding, or why there is none.
	Text     string  `json:"text"`
	Schedule string  `json:"schedule,omitempty"` // its folder, which is its number in the search
	Seconds  float64 `json:"seconds"`
	// Quick says that the schedules before this one did not run, so Seconds is not the time that a search needs.
	Quick bool `json:"quick,omitempty"`
	// Diff is set for a drawn change. Ran says that the dropped code would have acted.
	Diff string `json:"diff,omitempty"`
	Ran  bool   `json:"ran,omitempty"`
}

func newSearchResult(f mutantsFlags, d defect) *searchResult {
	r := &searchResult{Name: d.Name, Title: d.Title, Seed: f.seed}
	if d.change != nil {
		r.Diff = d.change.Diff()
	}
	return r
}

// finishedSearch returns the result of an interrupted run with the same seed and defect, nil if it has none.
func finishedSearch(f mutantsFlags, d defect) *searchResult {
	var r searchResult
	body, err := os.ReadFile(filepath.Join(f.out, d.Name, "latest", resultName))
	if err != nil || json.Unmarshal(body, &r) != nil || r.Seed != f.seed || r.Diff != newSearchResult(f, d).Diff ||
		r.Result != caught && r.Result != survived || r.Quick && !f.quick {
		return nil
	}
	return &r
}

// notFound records a search in which no schedule failed. The defect has survived only if that search passed.
func (r *searchResult) notFound(search summary.Search, err error) {
	r.Result = noVerdict
	r.Verdict = search.Verdict
	r.Text = reports.SearchLine(&search)
	switch {
	case err != nil:
		r.Verdict, r.Text = verify.HarnessError, err.Error()
	case search.Verdict == verify.Pass:
		r.Result, r.Verdict = survived, verify.Fail
	}
}

func (r *searchResult) save(dir string) error {
	body, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, resultName), append(body, '\n'), 0o644), linkLatest(dir))
}

// text is the result for a terminal.
func (r *searchResult) text() string {
	if r.Result == caught {
		return indent(r.Name, fmt.Sprintf("caught by %s after %.0f s, in schedule %s", r.Check, r.Seconds, r.Schedule))
	}
	why, _, _ := strings.Cut(r.finding(), "\n") // a process's log may follow; the summary has it
	said := fmt.Sprintf("%s after %.0f s: %s\n%s", r.Result, r.Seconds, r.Title, why)
	if r.Diff != "" {
		said += "\nthe dropped code " + r.ran()
	}
	return indent(r.Name, said)
}

func (r *searchResult) finding() string {
	return visible.Text(strings.TrimPrefix(r.Check+": "+r.Text, ": "))
}

func (r *searchResult) ran() string {
	switch {
	case r.Diff == "":
		return ""
	case r.Ran:
		return "was needed"
	}
	return "was never needed"
}

// searchResults has nil for a defect without a result yet.
type searchResults []*searchResult

func (x searchResults) known() searchResults {
	return slices.DeleteFunc(slices.Clone(x), func(r *searchResult) bool { return r == nil })
}

func (x searchResults) verdict() verify.Verdict {
	worst := verify.Pass
	for _, r := range x.known() {
		worst = verify.Worse(worst, r.Verdict)
	}
	return worst
}

func (x searchResults) conclusion() string {
	var seconds []float64 // of each that was caught
	var quick, survivors, notNeeded, undecided int
	for _, r := range x.known() {
		switch r.Result {
		case caught:
			if seconds = append(seconds, r.Seconds); r.Quick {
				quick++
			}
		case survived:
			if survivors++; r.Diff != "" && !r.Ran {
				notNeeded++
			}
		default:
			undecided++
		}
	}
	text := fmt.Sprintf("%d of %d defects were caught", len(seconds), len(x))
	if slices.Sort(seconds); len(seconds) > 0 && quick == 0 {
		text += fmt.Sprintf(", the median after %.0f s", seconds[len(seconds)/2])
	}
	for _, part := range []struct {
		n      int
		format string
	}{
		{quick, ", %d by a schedule that --quick tried first"},
		{survivors, "; %d survived"},
		{notNeeded, ", and no schedule needed the dropped code of %d"},
		{undecided, "; no verdict for %d"},
		{len(x) - len(x.known()), "; %d not run yet"},
	} {
		if part.n > 0 {
			text += fmt.Sprintf(part.format, part.n)
		}
	}
	return text
}

func (x searchResults) markdown(f mutantsFlags) string {
	t := table.NewWriter()
	t.AppendHeader(table.Row{"defect", "what is wrong", "result", "check", "schedule", "s", "the dropped code"})
	t.SetColumnConfigs([]table.ColumnConfig{{Number: 7, Hidden: f.draw == 0}})
	var details strings.Builder
	for _, r := range x.known() {
		t.AppendRow(table.Row{r.Name, r.Title, r.Result, cmp.Or(r.Check, "–"), cmp.Or(r.Schedule, "–"), fmt.Sprintf("%.0f", r.Seconds), r.ran()})
		fmt.Fprintf(&details, "- **%s**, %s: %s\n", r.Name, r.Result, reports.Markdown(r.finding()))
		if r.Diff != "" {
			fmt.Fprintf(&details, "\n  ````diff\n  %s````\n\n", strings.ReplaceAll(r.Diff, "\n", "\n  "))
		}
	}
	return fmt.Sprintf("# A search of %s for each defect, seed %d\n\n%s. Run by %s.\n\n%s\n\n## What was found\n\n%s",
		f.search, f.seed, x.conclusion(), version(), t.RenderMarkdown(), &details)
}

func (x searchResults) save(f mutantsFlags) error { return saveMutantSummary(f.out, x.markdown(f)) }

// needed notes whether the dropped code would have acted. If not, it cannot be the cause of a finding, even if
// the unchanged system then passes: a defect of that may show only in some runs.
func (r *searchResult) needed(ran bool) {
	if r.Ran = ran; !ran && r.Result == caught {
		r.Result, r.Verdict = failsUnchanged, verify.Invalid
	}
}
