package apptest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/trial"
	"mailproof/harness/verify"
)

// repeat is a fault that must run again, because other runs may have caused its result.
type repeat struct {
	why    string
	record *record.Record // of the last run; nil if that ended with an error
	missed int            // the most emails that had not arrived in one of its runs
	alone  bool           // nothing may run beside it
}

func (s *scheduler) isRepeat(f trial.Fault) bool { return s.repeats[f.Name] != nil }

// besideFolder has the logs of a fault's last run that does not count.
func (s *scheduler) besideFolder(f trial.Fault) string { return filepath.Join(s.Dir, f.Name+".beside") }

// settle keeps the record of an attempt, or plans its repeat. That runs alone after an error, or after a second doubt.
func (s *scheduler) settle(a *attempt) error {
	why := s.doubted(a)
	if why == "" {
		return s.keepRun(a.fault, a.outcome.Record)
	}
	next := &repeat{why: why, missed: s.missedIn(a), alone: a.outcome.Err != nil}
	if a.outcome.Err == nil {
		next.record = &a.outcome.Record
	}
	if earlier := s.repeats[a.fault.Name]; earlier != nil {
		next.alone = true
		next.missed = max(next.missed, earlier.missed)
	}
	s.repeats[a.fault.Name] = next
	if err := trial.PutAside(s.besideFolder(a.fault)); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(s.Dir, a.fault.Name), s.besideFolder(a.fault)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// keepRun keeps a record that is beyond doubt. That of a repeat also gets what the runs before it have shown.
func (s *scheduler) keepRun(f trial.Fault, r record.Record) error {
	if earlier := s.repeats[f.Name]; earlier != nil {
		r.MissedBefore = max(r.MissedBefore, earlier.missed)
		if !earlier.alone { // or the result's Alone says it
			r.Notes = append(r.Notes, "was run again: "+earlier.why)
		}
		if err := s.saveRecord(f, r); err != nil {
			return err
		}
	}
	s.keep(f, r)
	return nil
}

func (s *scheduler) saveRecord(f trial.Fault, r record.Record) error {
	dir := filepath.Join(s.Dir, f.Name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return record.Save(filepath.Join(dir, record.RecordFile), r)
}

// skipRepeats keeps the doubted results of those faults that are not running, if no repeat can change the verdict.
// A baseline gets only confirmed findings.
func (s *scheduler) skipRepeats(faults []trial.Fault, running map[string]*attempt) error {
	if !s.failed || s.UpdateBaseline != nil {
		return nil
	}
	for _, f := range faults {
		planned := s.repeats[f.Name]
		if planned == nil || planned.record == nil || s.settled(f) || running[f.Name] != nil {
			continue
		}
		r := *planned.record
		r.DoubtedBecause = planned.why
		r.MissedBefore = max(r.MissedBefore, planned.missed)
		if err := os.Rename(s.besideFolder(f), filepath.Join(s.Dir, f.Name)); err != nil {
			return err
		}
		if err := s.saveRecord(f, r); err != nil {
			return err
		}
		delete(s.repeats, f.Name)
		s.keep(f, r)
	}
	return nil
}

// repeatsBeside lists the faults that may be repeated side by side.
func (s *scheduler) repeatsBeside(faults []trial.Fault) []trial.Fault {
	return facts.Filter(faults, func(f trial.Fault) bool { return s.isRepeat(f) && !s.repeats[f.Name].alone })
}

// missedIn counts the emails that had not arrived at the end of an attempt.
func (s *scheduler) missedIn(a *attempt) int {
	if a.outcome.Err != nil {
		return 0
	}
	r := facts.Record(a.outcome.Record)
	return max(r.MissedBefore, judge.Awaited(facts.ModelOf(s.learned), &r))
}

// pressure is how the other runs bore on one run at a tick.
type pressure int

const (
	uncrowded pressure = iota
	crowded            // the CPU was fully used, but this run had no use for it
	starved            // the CPU was fully used, and this run needed it
)

// longWait is the shortest within in which a sender that is mostly idle has had the time to catch up.
const longWait = 30 * time.Second

// doubt says why the other runs may have caused a result, "" if they cannot have. By leaving no CPU
// they can make a fault miss its moment, and emails miss the end of the wait. A duplicate, an
// unexpected email and one that did not come with the clock moved forward are facts, which a second
// run could hide. So is an email that never came in a long wait, for most of which its sender was not short of CPU.
func doubt(f result.Fault, ticks []pressure, within time.Duration) string {
	part, minShare := "the run", 0.2
	counts := crowded
	switch {
	case f.Verdict == verify.Pass, f.Verdict == verify.SkippedRun:
		return ""
	case f.Avoidable+f.Again+f.Unexpected+f.Unusable > 0, f.Lost > 0 && f.ClockMoved, slices.ContainsFunc(f.Causes, judge.Certain):
		return ""
	case f.Verdict == verify.Invalid:
	case f.Verdict == verify.Fail && f.Lost+f.Late+f.Delayed+f.OrdersHung == 0: // more unavoidable duplicates than allowed
		return ""
	default:
		part, minShare = "the wait", 0.5
		ticks = ticks[max(0, len(ticks)-int(within/parallel.Tick)):]
		if within >= longWait && onlyAbsent(f) {
			counts = starved
		}
	}
	busy := facts.Filter(ticks, func(p pressure) bool { return p >= counts })
	share := float64(len(busy)) / float64(max(1, len(ticks)))
	if share < minShare {
		return ""
	}
	return fmt.Sprintf("in parallel with the others, it ended with %s, while the CPU was fully used for %.0f %% of %s", strings.ToUpper(string(f.Verdict)), 100*share, part)
}

// onlyAbsent reports whether emails have not arrived, and nothing else was too slow. An email that came late, or
// an order that hung, may have lacked the CPU at any time.
func onlyAbsent(f result.Fault) bool {
	absent := f.Expected - f.Arrived
	return absent > 0 && f.Lost+f.Late <= absent && f.OrdersHung == 0
}

// doubted says why a run beside others must be repeated alone, "" if it need not.
func (s *scheduler) doubted(a *attempt) string {
	if a.outcome.Err != nil {
		return "it could not be run in parallel with the others: " + strings.SplitN(a.outcome.Err.Error(), "\n", 2)[0]
	}
	if r := a.outcome.Record; r.Schedule != nil && r.Witness == "" {
		return "" // a drawn fault often has no moment
	}
	return doubt(judge.Judge(s.learned, a.outcome.Record), a.ticks, s.File.Within)
}
