package reports

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/fakes/visible"
	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/verify"
)

// OfFirstRelease reports whether the first release saved the run: its policies had other names.
func (s Summary) OfFirstRelease() bool {
	return slices.ContainsFunc(s.Scenarios, func(sc Scenario) bool { return evidence.NameToday(sc.Policy) != sc.Policy })
}

// gateFile is gate.json.
//
// Deprecated: summary.json has the same under "gate".
type gateFile struct {
	Gate
	Seed     uint64          `json:"seed"`
	Seconds  float64         `json:"seconds"`
	Versions infra.Versions  `json:"versions"`
	RunID    string          `json:"run_id"`
	Command  string          `json:"command"`
	Criteria []gateCriterion `json:"criteria"`
}

// gateCriterion has "cells" beside "variants", and writes its lists also when they are empty.
type gateCriterion struct {
	Criterion
	Cells    []string         `json:"cells"`
	Evidence []string         `json:"evidence"`
	Findings []verify.Finding `json:"findings"`
}

// writeGateFiles writes gate.json, gate.md and gate-junit.xml, if the run was a gate.
func writeGateFiles(dir string, s Summary) error {
	if s.Gate == nil {
		return nil
	}
	file := gateFile{Gate: *s.Gate, Seed: s.Seed, Seconds: s.Seconds, Versions: s.Versions, RunID: s.RunID, Command: s.Command}
	for _, c := range s.Gate.Criteria {
		file.Criteria = append(file.Criteria, gateCriterion{
			c, append([]string{}, c.Variants...), append([]string{}, c.Evidence...), append([]verify.Finding{}, c.Findings...),
		})
	}
	var page strings.Builder
	markdownGate(&page, s)
	suites := junitSuites{Name: "mailproof gate", junitCounts: junitCounts{Time: junitTime(s.Seconds)}}
	suites.include(gateSuite(*s.Gate))
	junit, junitErr := suites.marshal()
	body, jsonErr := indented(file)
	if err := errors.Join(junitErr, jsonErr); err != nil {
		return fmt.Errorf("the gate's reports: %w", err)
	}
	for name, body := range map[string][]byte{"gate.json": body, "gate.md": []byte(visible.Text(page.String())), "gate-junit.xml": junit} {
		if err := replaceFile(filepath.Join(dir, name), body); err != nil {
			return fmt.Errorf("report %s: %w", name, err)
		}
	}
	return nil
}

// ReadFirstGate reads gate.json, the only place where the first release saved a gate's decision.
// It returns nil for a run that was no gate.
func ReadFirstGate(dir string) (*Gate, error) {
	path := filepath.Join(dir, "gate.json")
	body, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var file gateFile
	if err == nil {
		err = json.Unmarshal(body, &file)
	}
	if err == nil && len(file.Criteria) == 0 {
		err = errors.New("it holds no criterion")
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	for _, c := range file.Criteria {
		c.Variants, c.Criterion.Evidence, c.Criterion.Findings = c.Cells, c.Evidence, c.Findings
		file.Gate.Criteria = append(file.Gate.Criteria, c.Criterion)
	}
	return &file.Gate, nil
}
