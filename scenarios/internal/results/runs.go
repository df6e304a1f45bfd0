package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
	"mailproof/scenarios"
)

// specified are the failure scenarios of the specification, T6.1 to T6.8.
var specified = []string{
	"duplicate-events", "kill-mid-send", "smtp-rejects-all", "permanent-errors",
	"queue-leader-lost", "marketing-flood", "lost-reply", "dlq-replay",
}

// notRun is shown in place of a verdict for what no run has decided.
const notRun verify.Verdict = "not run"

// run is a saved run with the commit that made it.
type run struct {
	summary.Run
	Commit string
	Number int // by which the page's tables refer to it
}

// Date is the day on which the run began.
func (r *run) Date() string { return reports.RunDate(r.RunID) }

// row is one result of a criterion or of a variant.
type row struct {
	ID      string // AC1 or T6.1; "" for a scenario that the specification lacks
	What    string // the criterion's text, or the variant's name
	Verdict verify.Verdict
	Figure  string
	Result  summary.Scenario // zero unless the row is of a variant that ran
	Run     *run             // nil if Verdict is notRun
	// Note holds a variant's diagnostics, which would not fit a cell. Mark refers to it there.
	Mark, Note string
	variants   []summary.Scenario // that decided a criterion
}

// section is all runs on one set of servers.
type section struct {
	Servers string
	Runs    []*run
}

// readSections keeps the order in which the servers first appear.
func readSections(dirs []string) ([]section, error) {
	var sections []section
	for _, dir := range dirs {
		r, err := readRun(dir)
		if err != nil {
			return nil, err
		}
		servers := r.Servers()
		i := slices.IndexFunc(sections, func(s section) bool { return s.Servers == servers })
		if i < 0 {
			i = len(sections)
			sections = append(sections, section{Servers: servers})
		}
		// A pattern such as runs/* names the last run twice, through the link "latest".
		same := func(other *run) bool { return other.RunID == r.RunID && other.Command == r.Command }
		if !slices.ContainsFunc(sections[i].Runs, same) {
			sections[i].Runs = append(sections[i].Runs, r)
		}
	}
	return sections, nil
}

// programPattern takes the commit out of "mailproof 6923240c, go1.26.8".
var programPattern = regexp.MustCompile(`^mailproof (.+), go[^,]+$`)

// versionStamp is what Go records in a clone: a pseudo-version, and the whole commit.
var versionStamp = regexp.MustCompile(`^\S+ ([0-9a-f]{8})[0-9a-f]{32}`)

func readRun(dir string) (*run, error) {
	sum, err := summary.Read(dir)
	if err != nil {
		return nil, err
	}
	program := programPattern.FindStringSubmatch(sum.Program)
	switch {
	case sum.Format > summary.Format:
		return nil, fmt.Errorf("%s: a later release saved it, in format %d", dir, sum.Format)
	case sum.NotRun != "":
		return nil, fmt.Errorf("%s has no results: %s", dir, sum.NotRun)
	case sum.Versions.Postgres == "":
		return nil, fmt.Errorf("%s names no servers: it is no run of gate or chaos", dir)
	case program == nil || program[1] == "(devel)":
		return nil, fmt.Errorf("%s does not name its commit: run again after \"make build\" in a clone", dir)
	}
	return &run{Run: sum, Commit: versionStamp.ReplaceAllString(program[1], "$1")}, nil
}

// Servers leaves out the name of Postgres' package, as in "15.18 (Debian 15.18-0+deb12u1)".
func (r *run) Servers() string {
	versions := r.Versions
	versions.Postgres, _, _ = strings.Cut(versions.Postgres, " (")
	return reports.Infrastructure(versions)
}

// Criteria has at least one row for each criterion. Only gates decide the criteria, because "make chaos" shortens
// the retry delays. The combined test is the same everywhere, so each of its runs counts.
func (s section) Criteria() (rows []row) {
	for _, want := range scenarios.Criteria() {
		before := len(rows)
		for _, r := range s.Runs {
			if r.Gate == nil {
				continue
			}
			for _, c := range r.Gate.Criteria {
				if c.ID == want.ID {
					rows = append(rows, row{ID: c.ID, What: want.Text, Verdict: c.Verdict, Figure: reports.Said(c), Run: r, variants: r.decidedBy(c)})
				}
			}
		}
		if len(rows) == before {
			rows = append(rows, row{ID: want.ID, What: want.Text, Verdict: notRun})
		}
	}
	return append(rows, s.combinedOutsideGates()...)
}

// Specified has at least one row for each variant of the specification's scenarios.
func (s section) Specified() (rows []row) {
	ran := s.variants()
	for i, scenario := range specifiedScenarios() {
		for _, v := range scenario.Variants {
			name := scenario.Name + "/" + v.Name()
			found := slices.DeleteFunc(slices.Clone(ran), func(r row) bool { return r.What != name })
			if len(found) == 0 {
				found = []row{{What: name, Verdict: notRun, Figure: "on " + s.Servers}}
			}
			for _, r := range found {
				r.ID = scenarioID(i)
				rows = append(rows, r)
			}
		}
	}
	return rows
}

func scenarioID(index int) string { return fmt.Sprintf("T6.%d", index+1) }

func specifiedScenarios() (chosen []runner.Scenario) {
	all := scenarios.All(scenarios.Draw{})
	for _, name := range specified {
		s := all[slices.IndexFunc(all, func(s runner.Scenario) bool { return s.Name == name })]
		if name == "marketing-flood" {
			// T6.6 has no faults. The variants that draw some are shown among the other scenarios, and the title describes them too.
			s.Variants = []runner.Variant{runner.AtLeastOnce()}
			s.Title = "customers book while 50,000 marketing emails wait; the test then stops the campaign, so most marketing emails are cancelled"
		}
		chosen = append(chosen, s)
	}
	return chosen
}

// Others has the variants that [section.Specified] lacks, except the combined test, and the searches.
func (s section) Others() []row {
	shown := s.Specified()
	rows := slices.DeleteFunc(s.variants(), func(r row) bool {
		return r.isCombined() || slices.ContainsFunc(shown, func(other row) bool { return other.What == r.What })
	})
	for _, r := range s.Runs {
		if r.Search != nil {
			rows = append(rows, row{What: "search", Verdict: r.Search.Verdict, Figure: reports.SearchLine(r.Search), Run: r})
		}
	}
	return rows
}

func (s section) variants() (rows []row) {
	for _, r := range s.Runs {
		for _, sc := range r.Scenarios {
			result := row{What: sc.Name + "/" + sc.Policy, Verdict: sc.Verdict, Figure: remarks(sc), Result: sc, Run: r}
			result.Mark, result.Note = note(sc)
			rows = append(rows, result)
		}
	}
	return rows
}

func (s section) passed() bool {
	rowsPassed := !slices.ContainsFunc(slices.Concat(s.Criteria(), s.Specified(), s.Others()), func(r row) bool {
		return r.Verdict != verify.Pass
	})
	return rowsPassed && !slices.ContainsFunc(s.Runs, func(r *run) bool { return r.Verdict != verify.Pass })
}
