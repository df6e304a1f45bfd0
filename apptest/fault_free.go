package apptest

import (
	"cmp"
	"context"
	"encoding/json"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/learn"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/apptest/snapshot"
	"mailproof/apptest/trial"
	"mailproof/apptest/usage"
)

// learn has the fault-free runs made. It knows their memory only if asked to inspect them.
func (s *scheduler) learn(ctx context.Context, inspect bool) (parallel.Cost, error) {
	o, needed := s.measure(ctx, parallel.Task{Snapshots: snapshot.Store{Cache: s.cache}}, inspect)
	s.single.Wait()
	s.learned, s.copies = o.Learned, o.Snapshots
	if o.Err != nil {
		return needed, o.Err
	}
	return needed, s.finishAlone(ctx)
}

// measure has the runs without a fault made, and measures the last one, which is the most like that of a fault.
// It looks for their memory only if asked to.
func (s *scheduler) measure(ctx context.Context, t parallel.Task, inspect bool) (_ parallel.Outcome, needed parallel.Cost) {
	marks, done := make(chan string), make(chan parallel.Outcome, 1)
	var used usage.Meter
	if j, ok := s.first.(*parallel.Job); ok {
		used.Root = j.PID() // without the single order
	}
	used.Read()
	cpu, began := used.CPU, used.At
	go func() {
		done <- s.first.Do(ctx, t, func(text string) {
			if text == parallel.ServicesStarted || text == trial.Begins || strings.HasPrefix(text, parallel.AloneIsDue) {
				marks <- text
			}
			if !strings.HasPrefix(text, parallel.AloneIsDue) {
				s.report(text, s.Progress)
			}
		})
	}()
	var ticks <-chan time.Time
	if inspect {
		ticks = time.Tick(parallel.Tick)
	}
	needed.Shared = strings.Join(s.File.Share, ", ")
	for {
		select {
		case mark := <-marks:
			if encoded, due := strings.CutPrefix(mark, parallel.AloneIsDue); due {
				s.startAlone(ctx, encoded, needed, inspect)
			}
			if used.Read(); mark == parallel.ServicesStarted {
				needed.Services = used.CPU - cpu
			}
			cpu, began, needed.CPU = used.CPU, used.At, 0
		case <-ticks:
			used.Read()
			needed.CPU = max(needed.CPU, used.CPU-cpu) // a killed process's time may never reach its parent
			needed.Memory = max(needed.Memory, used.Memory())
		case o := <-done:
			used.Read()
			needed.CPU, needed.Seconds = max(needed.CPU, used.CPU-cpu), time.Since(began).Seconds()
			return o, needed
		}
	}
}

// startAlone begins that run beside the second one, if the application can run twice and its services start quickly.
func (s *scheduler) startAlone(ctx context.Context, encoded string, needed parallel.Cost, inspected bool) {
	var t parallel.Task
	fit, _ := needed.Jobs(2, runtime.GOMAXPROCS(0), parallel.FreeMemory())
	parallel := s.load != nil && (inspected || s.Most > 1) && fit > 1 && needed.Services < 1
	if !parallel || json.Unmarshal([]byte(encoded), &t) != nil {
		return
	}
	s.copies, t.Snapshots.Since = t.Snapshots, time.Time{} // only the first job saves a snapshot
	s.single.Go(func() {
		if beside, err := s.newRunner(filepath.Join("services", facts.SingleOrder), true); err == nil {
			s.singleRun = new(beside.Do(ctx, t, func(string) {}).Record)
			_ = beside.Close() // its guardian cleans up
		}
	})
}

// finishAlone makes that run now, unless it has got its emails beside the others, and then those of [learn.OtherKinds].
func (s *scheduler) finishAlone(ctx context.Context) (err error) {
	s.learned.Alone = s.singleRun
	m := facts.ModelOf(s.learned)
	served := len(m.AloneEmails) > 0 && !m.LacksEmails((*facts.Record)(s.singleRun))
	if !served && len(s.learned.Runs) > 1 {
		o := s.first.Do(ctx, parallel.Task{Fault: facts.SingleOrder, Learned: s.learned, Snapshots: s.copies}, func(text string) { s.report(text, s.Progress) })
		s.learned.Alone, err = &o.Record, o.Err
	}
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	for _, n := range learn.OtherKinds(s.learned) {
		t := parallel.Task{Fault: facts.SingleOrder, Customer: n, Learned: s.learned, Snapshots: s.copies}
		o := s.first.Do(ctx, t, func(text string) { s.report(text, s.Progress) })
		if err := cmp.Or(context.Cause(ctx), o.Err); err != nil {
			return err
		}
		s.learned.OthersAlone = append(s.learned.OthersAlone, o.Record)
	}
	return record.Save(filepath.Join(s.Dir, record.LearnedFile), s.learned)
}
