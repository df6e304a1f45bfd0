package apptest

import (
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/experiment"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
)

// WithQuickTime returns a Config whose test chooses among the faults that can happen to the application. It runs those
// for which [IsQuick] is true, and of the others those that can be expected to end within limit of the test's start.
func WithQuickTime(c Config, limit time.Duration) Config {
	c.Quick = true
	c.quickTime = limit
	return c
}

// applicable returns the faults that can happen to the application as it was seen without a fault, and for each other one
// the reason. If none can, it keeps all: a test without a fault must not pass.
func (c Config) applicable(all []trial.Fault, l record.Learned) (kept []trial.Fault, whyNot map[string]string) {
	whyNot = map[string]string{}
	for _, f := range all {
		required := f.Name == facts.LongOutage && c.File.Outage != 0 // its skip is the verdict
		if why := experiment.Unbreakable(c.Config, f, l); why != "" && !required {
			whyNot[f.Name] = why
		} else {
			kept = append(kept, f)
		}
	}
	if len(kept) == 0 {
		return all, nil
	}
	return kept, whyNot
}

// defaultExtra is for a fault without [faults.Kind.Extra].
const defaultExtra = 5 * time.Second

// budget decides which faults a quick test has the time for.
type budget struct {
	end       time.Time
	faultFree time.Duration // the length of a run without a fault
	within    time.Duration
	baseline  []record.Known
	workload  bool // the file has no order
	runs      []*timedRun
}

// timedRun is a fault that has begun.
type timedRun struct {
	fault        trial.Fault
	began, ended time.Time
}

func (r *timedRun) length() time.Duration {
	if r.ended.IsZero() {
		return time.Since(r.began)
	}
	return r.ended.Sub(r.began)
}

// begin returns the function that notes the end of the run. A nil budget is that of a test without a time.
func (b *budget) begin(f trial.Fault) (ended func(parallel.Outcome)) {
	if b == nil {
		return func(parallel.Outcome) {}
	}
	run := &timedRun{fault: f, began: time.Now()}
	b.runs = append(b.runs, run)
	return func(o parallel.Outcome) {
		run.ended = time.Now()
		if o.Err != nil || o.Record.Skipped != "" { // it says nothing about the length of others
			b.runs = slices.DeleteFunc(b.runs, func(other *timedRun) bool { return other == run })
		}
	}
}

// expected is how long a fault will probably take: its usual time, or the median of the faults of its kind in this test
// if that is longer. A known finding usually costs a whole within. A new one cannot be foreseen, and is worth its wait.
func (b *budget) expected(f trial.Fault) time.Duration {
	usual := b.faultFree + max(defaultExtra, f.Traits().Extra)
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
func sameKind(a, b trial.Fault) bool {
	return a.Kills() == b.Kills() && slices.Contains(facts.StepFaults, a.Name) == slices.Contains(facts.StepFaults, b.Name)
}

// allows reports whether a fault may begin now. If its run cannot be cut off, its longest case must fit.
// Its runs may have to follow each other.
func (b *budget) allows(f trial.Fault, runs int, canCutOff bool) bool {
	if b == nil || b.alwaysHas(f) {
		return true
	}
	needed := time.Duration(runs) * b.expected(f)
	if b.cutsOff(f) && !canCutOff {
		needed = b.faultFree + f.Traits().MaxExtra
	}
	return needed <= time.Until(b.end)
}

// alwaysHas reports whether a fault runs however long it takes. A workload has no COMMIT of an order to hold.
func (b *budget) alwaysHas(f trial.Fault) bool {
	if f.Name == faults.StepSlow && b.workload {
		return false
	}
	return IsQuick(f.Name)
}

// cutsOff reports whether the run of a fault is given up when the time is over.
func (b *budget) cutsOff(f trial.Fault) bool { return b != nil && f.Traits().MaxExtra > 0 }

// lacksTime leaves a fault out if the time does not allow it. A repeat is never left out for that: its first run has
// shown something.
func (s *scheduler) lacksTime(f trial.Fault, canCutOff bool) bool {
	if s.isRepeat(f) || s.budget.allows(f, s.countRuns([]trial.Fault{f}), canCutOff) {
		return false
	}
	s.leftOut = append(s.leftOut, f.Name)
	return true
}

// quickNote says what a quick test has had the time for.
func (s *scheduler) quickNote() string {
	all := len(FaultsOf(s.File)) - len(s.learned.Inapplicable)
	slow := s.records[faults.StepSlow].Breaks
	shortened := slow != nil && slices.ContainsFunc(slow.Cases, func(c faults.Case) bool { return c.Untried == faults.NotInQuickTest })
	if len(s.records) == all && shortened {
		return fmt.Sprintf("--quick had the time for all %d faults, but %s held only the order's COMMIT.", all, faults.StepSlow)
	}
	if len(s.records) == all && s.Step == "" {
		return fmt.Sprintf("--quick had the time for all %d faults, so this was the whole test.", all)
	}
	return fmt.Sprintf(`--quick had the time for %d of %d faults. The command after "run it again" repeats exactly those.`, len(s.records), all)
}
