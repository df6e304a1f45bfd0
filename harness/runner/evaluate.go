package runner

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

// Evaluator evaluates saved evidence.
type Evaluator struct {
	// Scenarios are those that a run can hold. They tell which variants may have been skipped.
	Scenarios []Scenario
}

// evaluate evaluates the evidence in a variant's folder by the checks that its history
// names, and adds what the runner itself found. It needs no running system, so it gives
// the same answer a year later.
func (ev Evaluator) evaluate(dir string) (summary.Scenario, error) {
	h, loadErr := evidence.Load(filepath.Join(dir, evidence.FileName))
	found, foundErr := loadRunnerFindings(dir)
	history, historyErr := Fingerprint(filepath.Join(dir, evidence.FileName))
	own, runnerErr := Fingerprint(filepath.Join(dir, runnerFile))
	if err := cmp.Or(loadErr, foundErr, historyErr, runnerErr); err != nil {
		return summary.Scenario{}, err
	}
	e := verify.NewEvidence(h, verify.ColumnsOf(h))
	checked := verify.Result{Verdict: verify.Invalid, Figures: verify.Figures{Measured: found.Measured}}
	if !found.NeverReady {
		checked = verify.Evaluate(e, found.Measured, scenariocheck.All()...)
	}
	figures := checked.Figures
	result := summary.Scenario{
		Verdict: checked.Verdict, Findings: checked.Findings, Guarantee: checked.Guarantee,
		Counts: checked.Counts, Latency: checked.Latency, Invariants: checked.Checked,
		Outcomes: checked.Outcomes, Marketing: checked.Marketing, Hits: checked.Hits, PostfixLog: figures.PostfixLog, Overtaken: figures.Overtaken,
		Measured: figures.Measured, Headline: figures.Headline, P95: figures.P95, Dir: filepath.Base(dir), Evidence: history, Runner: own,
	}
	if checked.Marketing.Confirmed >= scenariocheck.FloodMails {
		result.Flood = floodFigure(e)
	}
	for _, f := range found.WithVerdicts(e) {
		result.Verdict = verify.Worse(result.Verdict, f.Verdict)
		result.Findings = append(result.Findings, f)
		for i := range result.Invariants {
			if result.Invariants[i].Name == f.Invariant {
				result.Invariants[i].Findings++
			}
		}
	}
	// A hang comes before its consequences.
	found.addStallAtStop(h)
	hangs := judgeTimeouts(e, found.Timeouts)
	for _, f := range hangs {
		result.Verdict = verify.Worse(result.Verdict, f.Verdict)
	}
	result.Findings = append(hangs, result.Findings...)
	slices.SortStableFunc(result.Findings, func(a, b verify.Finding) int {
		return cmp.Compare(severity(b.Verdict), severity(a.Verdict))
	})
	if v, why := verify.MissedLimit(h, h.Start, h.End); v != verify.Fail {
		tooSlow(&result, why)
	}
	summary.FromHistory(e, &result)
	result.Seconds = evidence.Seconds(h.End - h.Start)
	if exists(filepath.Join(dir, ScheduleFile)) {
		result.Schedule = ScheduleFile
	}
	if h.Meta == nil {
		return result, nil
	}
	result.Name, result.Policy, result.Seed = h.Meta.Scenario, cmp.Or(h.Meta.Params[paramVariant], h.Meta.Policy), h.Meta.Seed
	result.Title = h.Meta.Params[paramTitle]
	result.UserTemplates = h.Meta.UserTemplates.Names
	if result.Name == ownSchedule {
		result.Warnings = append(found.Warnings, lateFaultWarnings(e)...)
	}
	result.RetryDelays, result.MaxAttempts = h.Meta.RetryDelays, h.Meta.MaxAttempts
	return result, nil
}

// tooSlow notes why the machine cannot decide a time limit. A system that was still busy at the
// end has then shown nothing.
func tooSlow(result *summary.Scenario, why string) {
	if result.Machine = strings.TrimPrefix(why, "; "); result.Verdict != verify.Undecided {
		return
	}
	result.Verdict = verify.Invalid
	for i := range result.Findings {
		if f := &result.Findings[i]; f.Verdict == verify.Undecided {
			f.Verdict, f.Text, f.Limit = verify.Invalid, f.Text+why, true
		}
	}
}

// severity orders verdicts from the best to the worst.
func severity(v verify.Verdict) int {
	all := []verify.Verdict{verify.Pass, verify.SkippedRun, verify.Invalid, verify.Undecided, verify.HarnessError, verify.Fail}
	return slices.Index(all, v)
}

// EvaluateRun replaces the results in the summary of a finished run with those that its evidence gives.
func (ev Evaluator) EvaluateRun(dir string, sum *summary.Run) error {
	before := sum.Scenarios
	unlisted, err := ev.unlistedVariants(dir, before)
	if err != nil {
		return err
	}
	sum.Scenarios, sum.Verdict = nil, sum.Search.Worse(verify.Pass)
	if sum.Left > 0 { // the variants that were running have folders and no result
		sum.Verdict, unlisted = verify.Worse(sum.Verdict, verify.Undecided), nil
	}
	for _, result := range before {
		if !wasInterrupted(result) {
			result = ev.evaluateVariantAgain(dir, result)
		}
		sum.Scenarios = append(sum.Scenarios, result)
	}
	sum.Scenarios = append(sum.Scenarios, unlisted...)
	for _, s := range sum.Scenarios {
		sum.Verdict = verify.Worse(sum.Verdict, s.Verdict)
	}
	if len(before) == 0 && sum.Search == nil {
		sum.Verdict = verify.Worse(sum.Verdict, verify.Invalid)
	}
	return nil
}

// unlistedVariants returns the folders that hold a history and are not in the summary: somebody
// may have removed a variant that failed.
func (ev Evaluator) unlistedVariants(dir string, listed []summary.Scenario) ([]summary.Scenario, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("the run's folder: %w", err)
	}
	var unlisted []summary.Scenario
	for _, e := range entries {
		if !e.IsDir() || !exists(filepath.Join(dir, e.Name(), evidence.FileName)) ||
			slices.ContainsFunc(listed, func(s summary.Scenario) bool { return s.Dir == e.Name() || s.First != nil && s.First.Dir == e.Name() }) {
			continue
		}
		result := ev.evaluateVariantAgain(dir, summary.Scenario{Name: e.Name(), Dir: e.Name(), Verdict: verify.HarnessError})
		noEvidence(&result, "the folder %s holds a history that the run's summary does not list", e.Name())
		unlisted = append(unlisted, result)
	}
	return unlisted, nil
}

// evaluateVariantAgain evaluates one variant from its history. A variant without a history keeps
// its verdict only if the harness failed before there was evidence. A history or a list of the
// runner's findings that has changed since the run is a harness error: lines can be removed so
// that nothing contradicts itself.
func (ev Evaluator) evaluateVariantAgain(dir string, old summary.Scenario) summary.Scenario {
	result := ev.evaluateFolderAgain(dir, old)
	if old.First == nil {
		return result
	}
	first := ev.evaluateFolderAgain(dir, *old.First)
	if result.First = &first; first.Verdict != verify.Pass && !mayBeCrowded(first) {
		result.Verdict, result.Findings = verify.Worse(result.Verdict, first.Verdict), slices.Concat(first.Findings, result.Findings)
	}
	return result
}

func (ev Evaluator) evaluateFolderAgain(dir string, old summary.Scenario) summary.Scenario {
	variant := filepath.Join(dir, old.Dir)
	if old.Dir == "" || !exists(filepath.Join(variant, evidence.FileName)) {
		if old.Verdict != verify.HarnessError && !ev.wasSkipped(old, variant) {
			noEvidence(&old, "the evidence is gone: %s is missing, so the earlier verdict does not count", filepath.Join(variant, evidence.FileName))
		}
		return old
	}
	again, err := ev.evaluate(variant)
	if err != nil {
		noEvidence(&old, "evaluated again: %v", err)
		return old
	}
	again.Command, again.Seconds = old.Command, old.Seconds
	again.Evidence = sameAsThen(&again, "history", again.Evidence, old.Evidence)
	again.Runner = sameAsThen(&again, "list of the runner's own findings", again.Runner, old.Runner)
	return again
}

// sameAsThen adds a finding if a file's SHA-256 differs from the summary's. It returns the
// summary's value, so that the next evaluation finds the change too.
func sameAsThen(variant *summary.Scenario, file, now, then string) string {
	switch {
	case then == "":
		noEvidence(variant, "the run's summary has no SHA-256 of the %s, so nothing shows that it is unchanged", file)
	case now != then:
		noEvidence(variant, "the %s has changed since the run: its SHA-256 is %s, and was %s", file, now, then)
	}
	return then
}

// noEvidence adds the finding that a variant's evidence cannot be relied upon.
func noEvidence(sc *summary.Scenario, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	sc.Verdict = verify.Worse(sc.Verdict, verify.HarnessError)
	if slices.ContainsFunc(sc.Findings, func(f verify.Finding) bool { return f.Text == text }) {
		return // an earlier evaluation said so
	}
	sc.Findings = append(sc.Findings, verify.Finding{
		Invariant: "well-formed-history", Verdict: verify.HarnessError, Text: text,
	})
}

// Fingerprint is the SHA-256 of a file, in hexadecimal digits.
func Fingerprint(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("fingerprint of a file: %w", err)
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return "", fmt.Errorf("fingerprint of a file: %w", err)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
