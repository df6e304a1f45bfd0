package search

import (
	"path/filepath"
	"slices"

	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// noteTried needs s.mu.
func (s *Search) noteTried(faults []summary.FaultResult) {
	if s.tried == nil {
		s.tried = map[string]bool{}
	}
	for _, f := range faults {
		s.tried[f.Name] = s.tried[f.Name] || f.Witness != ""
	}
}

// Target names the system on which a schedule runs.
func Target(s runner.Schedule) string {
	if s.Monolith {
		return summary.OnMonolith
	}
	return summary.OnPipeline
}

// noteRun needs s.mu.
func (s *Search) noteRun(folder string, schedule runner.Schedule, result summary.Scenario) {
	run := summary.SearchRun{
		Schedule: folder, Target: Target(schedule), Variant: schedule.Variant, Verdict: result.Verdict,
		LogReader: schedule.Reconcile == runner.ByPostfixLog, LightServers: s.runsOnLightServers(schedule),
		Seconds: result.Seconds, Outcomes: result.Outcomes.Plus(result.Marketing),
	}
	for _, f := range schedule.Faults {
		run.Faults = append(run.Faults, f.Name)
	}
	for _, f := range result.Faults {
		if f.Witness == "" {
			run.NoEffect = append(run.NoEffect, f.Name)
		}
	}
	s.runs = append(s.runs, run)
}

// faultTexts says what each fault of the runs does.
func faultTexts(runs []summary.SearchRun) map[string]string {
	texts := map[string]string{}
	for _, run := range runs {
		for _, name := range run.Faults {
			texts[name] = kind(name).Text
		}
	}
	return texts
}

// Report returns what the search has done so far.
func (s *Search) Report() summary.Search {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.progress
	r := summary.Search{
		Verdict: p.Verdict(), Schedules: p.Schedules, Idle: p.Idle, Undecided: p.Undecided, Emails: p.Emails, Faults: p.Faults,
		Tried: []string{}, NotTried: []string{}, Coverage: s.Coverage.Table(s.Monolith), Repeated: s.repeated, Outcomes: p.Outcomes,
		Runs: slices.Clone(s.runs), FaultTexts: faultTexts(s.runs),
	}
	for _, name := range runner.SearchedFaults(s.Monolith) {
		if s.tried[name] {
			r.Tried = append(r.Tried, name)
		} else {
			r.NotTried = append(r.NotTried, name)
		}
	}
	switch {
	case s.found != nil:
		r.Verdict = verify.Fail
		r.Failed = s.found.Result.FailedChecks()
		r.Evidence, _ = filepath.Rel(s.Dir, s.found.Dir) // it is below that folder
	case p.hasUndecidedRepeat:
		r.Reason = "no verdict alone either: " + p.Last
	case r.Verdict != verify.Pass:
		r.Reason = "no schedule with a fault was decided"
	}
	return r
}
