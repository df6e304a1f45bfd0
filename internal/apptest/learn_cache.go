package apptest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"mailproof/harness/infra/setup"
	"mailproof/harness/targets/application"
	"mailproof/harness/verify"
	"mailproof/internal/apptest/facts"
	"mailproof/internal/apptest/judge"
	"mailproof/internal/apptest/record"
	"mailproof/internal/snapshot"
)

// maxRunsAge is short, because what an application sends may depend on the time of day.
const maxRunsAge = time.Hour

// keptRuns are the fault-free runs of an earlier test: all that [Learn] returned, and the folders no-fault-*.
type keptRuns struct {
	Snapshot time.Time // when the one was made from which they began
	Learned  Learned
	// Their [cost]. Memory and Shared are known only if Inspected.
	Services, Seconds, CPU float64
	Memory                 int
	Shared                 string
	Inspected              bool

	archive *snapshot.Kept
}

// runInputs has a digest of what the fault-free runs depend on, besides their snapshot and the files that they used.
// The snapshot covers the application's folder, its variables and its services.
func (c Config) runInputs() (map[string]string, error) {
	text, readErr := os.ReadFile(c.cache.File)
	loaded, marshalErr := json.Marshal(c.File)
	self, selfErr := os.Executable()
	faketime, _ := setup.Faketime() // "" if it is not installed
	programs := snapshot.States{}
	programs.Add(self)
	programs.Add(faketime)
	now := time.Now()
	return map[string]string{
		"the seed":                 fmt.Sprint(c.Seed),
		"the file or --within":     snapshot.Digest(string(text), string(loaded)),
		"the value of a variable":  snapshot.Digest(os.ExpandEnv(string(loaded))),
		"mailproof or libfaketime": snapshot.Digest(fmt.Sprint(programs)),
		"the date":                 now.Format(time.DateOnly) + now.UTC().Format(time.DateOnly),
	}, errors.Join(readErr, marshalErr, selfErr)
}

// learn reuses the fault-free runs of an earlier test if nothing has changed, and otherwise makes and keeps new ones.
// It knows their memory and their files only if asked to inspect them.
func (s *schedule) learn(ctx context.Context, inspect bool) (cost, error) {
	inputs, err := s.runInputs()
	t := task{Snapshots: snapshot.Store{Cache: s.cache}, Trace: s.cache.Dir != "" && err == nil}
	kept := s.openRuns(inputs, inspect)
	if kept != nil {
		defer func() { _ = kept.archive.Close() }() // it was only read
		t.KeptWith = kept.Snapshot
	}
	o, needed := s.measure(ctx, t, inspect)
	if o.Reused {
		if err = s.reuseRuns(ctx, kept); err == nil {
			s.copies = o.Snapshots
			return cost{services: kept.Services, seconds: kept.Seconds, cpu: kept.CPU, memory: kept.Memory, shared: kept.Shared}, nil
		}
		s.Say(fmt.Sprintf("the fault-free runs are made again: the kept ones cannot be read (%v)", err))
		t.KeptWith = time.Time{}
		o, needed = s.measure(ctx, t, inspect)
	}
	s.single.Wait()
	if s.learned, s.copies = o.Learned, o.Snapshots; o.err == nil {
		o.err = s.finishAlone(ctx)
	}
	// A finding without a fault is repeated by running again.
	if o.err == nil && o.Learning.Trace && judge.Conclude(s.learned, nil).Verdict == verify.Pass {
		runs := keptRuns{
			Snapshot: o.Learning.Snapshot, Learned: s.learned, Inspected: inspect,
			Services: needed.services, Seconds: needed.seconds, CPU: needed.cpu, Memory: needed.memory, Shared: needed.shared,
		}
		if err := s.keepRuns(ctx, runs, inputs, o.Learning); err != nil {
			s.Say(fmt.Sprintf("the fault-free runs are not kept for the next test: %v", err))
		}
	}
	return needed, o.err
}

// openRuns returns nil unless the cache has runs that fit this test. The runner must still confirm their snapshot.
func (s *schedule) openRuns(inputs map[string]string, inspect bool) *keptRuns {
	archive, _ := snapshot.RunsCache(s.cache).Open() // damaged ones are replaced
	if archive == nil {
		return nil
	}
	kept := &keptRuns{archive: archive}
	summary, err := snapshot.RunsSummary(archive)
	isCandidate := err == nil && archive.Inputs["the seed"] == inputs["the seed"] && json.Unmarshal(summary, kept) == nil
	if isCandidate && (kept.Inspected || !inspect) {
		why := archive.Stale(inputs, time.Now())
		if why == "" {
			return kept
		}
		if time.Now().After(archive.Expires) {
			why = "the kept ones have expired"
		}
		s.Say("the fault-free runs are made again: " + why)
	}
	_ = archive.Close() // it was only read
	return nil
}

func (s *schedule) reuseRuns(ctx context.Context, kept *keptRuns) error {
	if err := snapshot.RestoreRuns(ctx, kept.archive, s.Dir); err != nil {
		return err
	}
	s.learned = kept.Learned
	s.learned.Baseline, s.learned.OnlyStep = s.Baseline, s.Step
	s.Say(fmt.Sprintf("the fault-free runs of %s are reused: the application, its file and the seed are the same", kept.archive.Made.Local().Format("15:04")))
	return record.Save(filepath.Join(s.Dir, record.LearnedFile), s.learned)
}

func (s *schedule) keepRuns(ctx context.Context, runs keptRuns, inputs map[string]string, l snapshot.Learning) error {
	if l.Doubt != "" {
		return errors.New(l.Doubt)
	}
	data, marshalErr := json.Marshal(runs)
	folders, globErr := fs.Glob(os.DirFS(s.Dir), facts.NoFault+"-*")
	if err := errors.Join(marshalErr, globErr); err != nil {
		return err
	}
	now := time.Now()
	m := snapshot.Manifest{Made: now, Expires: now.Add(maxRunsAge), Inputs: inputs, Used: l.Used}
	return snapshot.KeepRuns(ctx, snapshot.RunsCache(s.cache), m, data, s.Dir, folders)
}

// learnUnlessKept is a runner's part of [schedule.learn].
func learnUnlessKept(ctx context.Context, c Config, m *application.Machine, t task) (o outcome) {
	store := &m.Snapshots
	l := snapshot.LearningOf(store)
	if !t.KeptWith.IsZero() {
		l.Reuse()
		o.Reused = store.Prepared != nil && l.Snapshot.Equal(t.KeptWith)
	}
	if !o.Reused {
		l.Trace, l.Used = t.Trace, snapshot.States{}
		c.afterFirstRun = func(first Learned) {
			encoded, _ := json.Marshal(task{Fault: aloneRun, Learned: first, Snapshots: *store}) // without it, the run is made afterwards
			c.Progress(aloneIsDue + string(encoded))
		}
		o.Learned, o.err = Learn(ctx, c, m)
		o.Learning, l.Trace = *l, false
	}
	o.Snapshots = *store
	return o
}
