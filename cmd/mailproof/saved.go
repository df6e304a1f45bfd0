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

	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/scenarios"
)

var errRunOfTest = errors.New(`it is a run of "mailproof test"`)

// readRun reads the summary of a run of scenarios. It refuses a summary of another kind or of a
// later release, because writing that again would lose what this program does not know.
func readRun(dir string) (summary.Run, error) {
	var head struct {
		Format            int
		Verdict           string
		Scenarios, Faults json.RawMessage
	}
	err := readSummary(dir, &head)
	switch {
	case err != nil:
		return summary.Run{}, err
	case head.Format > summary.Format:
		err = fmt.Errorf("a later release saved it in format %d, and this program reads up to format %d", head.Format, summary.Format)
	case head.Verdict == "" || head.Scenarios == nil && head.Faults == nil:
		err = errors.New("its summary.json is not that of a run of chaos, gate or test")
	case head.Scenarios == nil:
		err = errRunOfTest
	default:
		return summary.Read(dir)
	}
	return summary.Run{}, fmt.Errorf("%s: %w", dir, err)
}

// resumable returns the summary of an interrupted run, if the run can go on and lose nothing.
func resumable(dir string) (summary.Run, error) {
	saved, err := readRun(dir)
	if err != nil {
		return saved, err
	}
	if saved.Format < summary.Format {
		return saved, fmt.Errorf("an earlier release began this run: %w", runner.ErrOtherSystem)
	}
	again, err := scenarios.EvaluateAgain(dir)
	if err != nil {
		return saved, err
	}
	return saved, lostEvidence(saved, again)
}

// lostEvidence returns the first harness error that the evaluation found and the run itself had not.
func lostEvidence(saved, again summary.Run) error {
	for i, now := range again.Scenarios {
		for _, f := range now.Findings {
			known := i < len(saved.Scenarios) && slices.ContainsFunc(saved.Scenarios[i].Findings, func(then verify.Finding) bool {
				return then.Verdict == f.Verdict && then.Invariant == f.Invariant
			})
			if f.Verdict == verify.HarnessError && !known {
				return fmt.Errorf("%s: %s; the files in the folder stay as they were", cmp.Or(now.Dir, now.Name), f.Text)
			}
		}
	}
	return nil
}

func readSummary(dir string, into any) error {
	path := filepath.Join(dir, "summary.json")
	body, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("no finished run in %s: %w", dir, err)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

// hasRecords reports whether a run of "mailproof test" has saved the record of any fault.
func hasRecords(dir string) bool {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if exists(filepath.Join(dir, e.Name(), "record.json")) {
			return true
		}
	}
	return exists(filepath.Join(dir, "learned.json"))
}
