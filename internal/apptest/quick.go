package apptest

import (
	"fmt"
	"slices"
	"time"

	"mailproof/internal/apptest/facts"
	"mailproof/internal/apptest/record"
)

// WithQuickTime returns a Config whose test runs the faults for which [IsQuick] is true, and of the others those that
// can be expected to end within limit of the test's start.
func WithQuickTime(c Config, limit time.Duration) Config {
	c.quickTime = &limit
	return c
}

// openEndedFault lasts as long as the application's timeout, or five minutes without one. Only its run shows which.
const openEndedFault = "silent-connection"

// maxOpenEnded is what that fault adds to a run at most.
const maxOpenEnded = 5 * time.Minute

// extraSeconds is what a fault adds to a run that loses no email, rounded from the saved records of the sample
// applications. Other faults add defaultExtra.
var extraSeconds = map[string]time.Duration{
	"killed-after-storing": 10, "killed-at-random": 10, "killed-child": 10, "worker-lost": 10, "stopped": 10,
	"cancelled-at-step": 10, "cancelled-in-attempt": 10, "cancelled-in-backoff": 10,
	"slow-reply": 20, "paused": 20, "killed-before-step": 20, "step-reply-lost": 20,
	"service-restarted": 25, "service-unreachable": 25, openEndedFault: 30, "step-slow": 35,
	facts.LongOutage: 65, "service-paused": 80,
}

const defaultExtra = 5 * time.Second

// budget decides which faults a quick test has the time for.
type budget struct {
	end       time.Time
	faultFree time.Duration // the length of a run without a fault
	within    time.Duration
	baseline  []record.Known
	runs      []*timedRun
}

// timedRun is a fault that has begun.
type timedRun struct {
	fault        Fault
	began, ended time.Time
}

func (r *timedRun) length() time.Duration {
	if r.ended.IsZero() {
		return time.Since(r.began)
	}
	return r.ended.Sub(r.began)
}

// begin returns the function that notes the end of the run. A nil budget is that of a test without a time.
func (b *budget) begin(f Fault) (ended func(outcome)) {
	if b == nil {
		return func(outcome) {}
	}
	run := &timedRun{fault: f, began: time.Now()}
	b.runs = append(b.runs, run)
	return func(o outcome) {
		run.ended = time.Now()
		if o.err != nil || o.Record.Skipped != "" { // it says nothing about the length of others
			b.runs = slices.DeleteFunc(b.runs, func(other *timedRun) bool { return other == run })
		}
	}
}

// expected is how long a fault will probably take: its usual time, or the median of the faults of its kind in this test
// if that is longer. A known finding usually costs a whole within. A new one cannot be foreseen, and is worth its wait.
func (b *budget) expected(f Fault) time.Duration {
	usual := b.faultFree + max(defaultExtra, extraSeconds[f.Name]*time.Second)
	if slices.ContainsFunc(b.baseline, func(k record.Known) bool { return slices.Contains(k.Faults, f.Name) }) {
		usual += b.within
	}
	var lengths []time.Duration
	for _, run := range b.runs {
		if sameKind(f, run.fault) {
			lengths = append(lengths, run.length())
		}
	}
	if len(lengths) == 0 {
		return usual
	}
	slices.Sort(lengths)
	return max(usual, lengths[len(lengths)/2])
}

// sameKind tells apart the faults that break each step, those that end the sender, and the rest.
func sameKind(a, b Fault) bool {
	return a.kills() == b.kills() && slices.Contains(facts.StepFaults, a.Name) == slices.Contains(facts.StepFaults, b.Name)
}

// allows reports whether a fault may begin now. If its run cannot be cut off, the longest case of [openEndedFault] must fit.
func (b *budget) allows(f Fault, canCutOff bool) bool {
	if b == nil || IsQuick(f.Name) {
		return true
	}
	needed := b.expected(f)
	if f.Name == openEndedFault && !canCutOff {
		needed = b.faultFree + maxOpenEnded
	}
	return needed <= time.Until(b.end)
}

// cutsOff reports whether the run of a fault is given up when the time is over.
func (b *budget) cutsOff(f Fault) bool { return b != nil && f.Name == openEndedFault }

// lacksTime leaves a fault out if the time does not allow it. A repeat is never left out for that: its first run has
// shown something.
func (s *schedule) lacksTime(f Fault, canCutOff bool) bool {
	if s.isRepeat(f) || s.budget.allows(f, canCutOff) {
		return false
	}
	s.leftOut = append(s.leftOut, f.Name)
	return true
}

// quickNote says what a quick test has had the time for.
func (s *schedule) quickNote() string {
	all := len(FaultsOf(s.File))
	if len(s.records) == all && s.Step == "" {
		return fmt.Sprintf("--quick had the time for all %d faults, so this was the whole test.", all)
	}
	return fmt.Sprintf(`--quick had the time for %d of %d faults. The command after "run it again" repeats exactly those.`, len(s.records), all)
}
