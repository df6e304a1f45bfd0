package summary

import (
	"maps"
	"path"
	"slices"

	"mailproof/harness/verify"
)

// Search is what a search did. Only schedules that failed or had no verdict keep their evidence.
type Search struct {
	Verdict verify.Verdict `json:"verdict"`
	// Reason says why it neither passed nor found a failure.
	Reason string `json:"reason,omitempty"`
	// Left says that it has not run to its end.
	Left    bool    `json:"left,omitempty"`
	Seconds float64 `json:"seconds"`
	Dir     string  `json:"dir,omitempty"` // from the run's folder
	// Schedules that were run. Of these, Idle had a fault that met no email, and Undecided could not be
	// decided for another reason.
	Schedules int `json:"schedules"`
	Idle      int `json:"idle"`
	Undecided int `json:"undecided"`
	Emails    int `json:"emails"`
	Faults    int `json:"faults"`
	// Outcomes are of the schedules that passed or failed, marketing included. Runs up to 2f55f719 have none.
	Outcomes verify.Outcomes `json:"outcomes,omitzero"`
	// Tried are the kinds of fault that took effect in this search, NotTried all others.
	Tried    []string `json:"tried"`
	NotTried []string `json:"not_tried"`
	// Coverage is the table of faults and states, with what earlier searches have visited.
	Coverage string `json:"coverage,omitempty"`
	// Code is nil unless the services were built with counters.
	Code *Code `json:"code,omitempty"`
	// Runs are those of the schedules, in the order in which they ended. Runs up to 2f55f719 have none.
	Runs []SearchRun `json:"runs,omitempty"`
	// FaultTexts say what each fault of Runs does. Runs up to 7a906158 have none.
	FaultTexts map[string]string `json:"fault_texts,omitempty"`
	// Repeated are the schedules that ran again alone.
	Repeated []Repeated `json:"repeated,omitempty"`
	// Story tells of the schedule that failed, and Command runs it again.
	Story   string `json:"story,omitempty"`
	Command string `json:"command,omitempty"`
	// Failed are the checks that this schedule failed before it was shrunk. Evidence is the folder of that run, below Dir.
	Failed   []FailedCheck `json:"failed_checks,omitempty"`
	Evidence string        `json:"evidence,omitempty"`
}

// EvidenceDir leads from the run's folder to the history and the logs of the schedule that failed; "" if none did.
func (s *Search) EvidenceDir() string {
	if s.Evidence == "" {
		return ""
	}
	return path.Join(s.Dir, s.Evidence)
}

// The values of [SearchRun.Target].
const (
	OnPipeline = "the pipeline"
	OnMonolith = "monolithd"
)

// SearchRun is one run of a schedule.
type SearchRun struct {
	Schedule  string         `json:"schedule"`
	Target    string         `json:"target"`
	Variant   string         `json:"variant"`
	LogReader bool           `json:"log_reader"`
	Verdict   verify.Verdict `json:"verdict"`
	// Faults has a name for each fault of the schedule. Runs up to 7a906158 name each kind once, and lack what follows.
	Faults []string `json:"faults"`
	// NoEffect names the faults that left no evidence of an effect.
	NoEffect []string `json:"no_effect,omitempty"`
	// Seconds is the time from the start of its services to its verdict.
	Seconds float64 `json:"seconds,omitempty"`
	// LightServers says that it had one RabbitMQ node, and a Postgres without fsync.
	LightServers bool `json:"light_servers,omitempty"`
	// Outcomes include marketing.
	Outcomes verify.Outcomes `json:"outcomes,omitzero"`
}

// Repeated is a schedule that had no verdict at first.
type Repeated struct {
	Schedule string         `json:"schedule"`
	First    verify.Finding `json:"first"`
	Alone    verify.Verdict `json:"alone"`
}

// Worse returns the verdict of a run whose scenarios have the verdict v. s may be nil.
func (s *Search) Worse(v verify.Verdict) verify.Verdict {
	if s == nil {
		return v
	}
	return verify.Worse(v, s.Verdict)
}

// Add adds a search that came after s, whose schedules are in the folder dir.
func (s *Search) Add(next *Search, dir string) {
	if verify.Worse(s.Verdict, next.Verdict) != s.Verdict {
		s.Verdict, s.Reason, s.Story, s.Command = next.Verdict, next.Reason, next.Story, next.Command
		if next.Evidence != "" {
			s.Failed = next.Failed
			s.Evidence = path.Join(dir, next.Evidence)
		}
	}
	s.Outcomes = s.Outcomes.Plus(next.Outcomes)
	s.Left, s.Seconds = s.Left || next.Left, s.Seconds+next.Seconds
	s.Schedules, s.Idle, s.Undecided = s.Schedules+next.Schedules, s.Idle+next.Idle, s.Undecided+next.Undecided
	s.Emails, s.Faults = s.Emails+next.Emails, s.Faults+next.Faults
	s.Tried = union(s.Tried, next.Tried)
	s.NotTried = slices.DeleteFunc(union(s.NotTried, next.NotTried), func(name string) bool { return slices.Contains(s.Tried, name) })
	s.Coverage += "\n" + dir + "\n" + next.Coverage
	if s.FaultTexts == nil {
		s.FaultTexts = maps.Clone(next.FaultTexts)
	}
	maps.Copy(s.FaultTexts, next.FaultTexts)
	for _, r := range next.Runs {
		r.Schedule = dir + "/" + r.Schedule
		s.Runs = append(s.Runs, r)
	}
	for _, r := range next.Repeated {
		r.Schedule = dir + "/" + r.Schedule
		s.Repeated = append(s.Repeated, r)
	}
}

func union(a, b []string) []string {
	return append(a, slices.DeleteFunc(slices.Clone(b), func(name string) bool { return slices.Contains(a, name) })...)
}

// Code is which statements of the services ran in a search.
type Code struct {
	Packages []CodePackage `json:"packages"`
}

// CodePackage is a package of system/.
type CodePackage struct {
	Name string `json:"name"`
	// OnPath says that an email passes through it.
	OnPath     bool     `json:"on_path"`
	Statements int      `json:"statements"`
	Ran        int      `json:"ran"`
	NotRun     []Branch `json:"not_run,omitempty"`
}

// Branch is a function or a branch that no schedule ran.
type Branch struct {
	File       string `json:"file"`
	Line       int    `json:"line"`
	Func       string `json:"func"`
	Text       string `json:"text"` // of its first line
	Statements int    `json:"statements"`
}
