package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// Outage is one failure of a service, until the service works again.
type Outage struct {
	// Title and Target are the fault's name and target.
	Title, Target string
	// Harm is what it does; zero for that of the built-in [Kind] of its name.
	Harm evidence.Harm
	// Processes that it acts on.
	Processes []string
	// Only are the recipients whose emails it delays: see [MailRules.Only].
	Only []string
	// Unavailable is nil, or says why the outage cannot be injected here.
	Unavailable error
	// Prepare finds out what Inject needs to know. May be nil.
	Prepare func(ctx context.Context) error
	// Inject breaks the service, waits for as long as the outage is to last, and
	// returns what a client saw meanwhile. It also restores the service, unless
	// Restore does. The fault's record spans it.
	Inject func(ctx context.Context) (Witness, error)
	// Restore restores what Inject left broken; what it returns is added to the
	// witness. May be nil.
	Restore func(ctx context.Context) (string, error)
	// Cleanup restores the service after one of them has failed or was cut short;
	// it must tolerate a service that works. May be nil.
	Cleanup func(ctx context.Context) error

	// Times is how often it takes place, in one record; 0 means once. Pause draws the time between two.
	Times int
	Pause func() time.Duration
	// Await returns when the system is ready for the next Inject. May be nil.
	Await func(ctx context.Context) error
	// Summarize writes the text of a witness from those of each time. May be nil.
	Summarize func(each []Witness) string
}

// Gaps returns an [Outage.Pause] that draws a time between lo and hi at each call.
func Gaps(r *rand.Rand, lo, hi time.Duration) func() time.Duration {
	return func() time.Duration { return lo + time.Duration(r.Int64N(int64(hi-lo))) }
}

// Sequence returns one fault per outage. They are injected together and take place one after
// the other. After each, settle waits for the system to recover, so that the next outage hides
// nothing. clock gives monotonic nanoseconds.
func Sequence(clock func() int64, settle func(ctx context.Context) error, outages ...Outage) []Fault {
	var before <-chan struct{}
	all := make([]Fault, len(outages))
	for i, o := range outages {
		s := &step{outage: o, clock: clock, settle: settle, before: before}
		s.series = newSeries[Witness](o.Title, o.Target, max(1, o.Times), s.run)
		all[i] = s
		if o.Unavailable == nil {
			before = s.Done()
		}
	}
	return all
}

// step is one outage of a sequence.
type step struct {
	*series[Witness]
	outage Outage
	clock  func() int64
	settle func(ctx context.Context) error
	before <-chan struct{} // closed when the outage before is over; nil for the first

	from, to atomic.Int64
}

func (s *step) Available() error { return s.outage.Unavailable }

func (s *step) Delays() []string { return s.outage.Only }

func (s *step) Harm() evidence.Harm { return s.outage.Harm }

func (s *step) Processes() []string { return s.outage.Processes }

// Span is when the outage began and when it was over; zero before that.
func (s *step) Span() (from, to int64) { return s.from.Load(), s.to.Load() }

func (s *step) run(ctx context.Context) error {
	if s.before != nil {
		select {
		case <-s.before:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if s.outage.Prepare != nil {
		if err := s.outage.Prepare(ctx); err != nil {
			return err
		}
	}
	s.from.Store(s.clock())
	for i := range s.steps {
		if i > 0 && !sleep.For(ctx, s.outage.Pause()) {
			return ctx.Err()
		}
		if err := s.once(ctx); err != nil {
			return err
		}
	}
	if s.settle == nil {
		return nil
	}
	return s.settle(ctx)
}

func (s *step) once(ctx context.Context) error {
	if s.outage.Await != nil {
		if err := s.outage.Await(ctx); err != nil {
			s.to.Store(s.clock())
			return err
		}
	}
	seen, err := s.outage.Inject(ctx)
	s.to.Store(s.clock())
	if err == nil && s.outage.Restore != nil {
		var more string
		more, err = s.outage.Restore(ctx)
		seen.Text += more
	}
	if err != nil {
		return err
	}
	s.add(seen)
	return nil
}

// Remove ends the outage, and restores the service if that has not happened.
func (s *step) Remove(ctx context.Context) error {
	err := s.Task.Remove(ctx)
	restored, of := s.Progress()
	if s.from.Load() == 0 || restored == of || s.outage.Cleanup == nil {
		return err
	}
	if cleanup := s.outage.Cleanup(ctx); cleanup != nil {
		err = errors.Join(err, fmt.Errorf("restore %s: %w", s.target, cleanup))
	}
	s.to.Store(max(s.to.Load(), s.clock()))
	return err
}

// Witness is what Inject and Restore returned.
func (s *step) Witness(context.Context) (Witness, error) {
	seen, err := s.results("outages")
	if len(seen) == 0 {
		return Witness{}, err
	}
	if len(seen) == 1 && s.outage.Summarize == nil {
		return seen[0], nil
	}
	all := Witness{Text: fmt.Sprintf("%d times; the last time, %s", len(seen), seen[len(seen)-1].Text)}
	if s.outage.Summarize != nil {
		all.Text = s.outage.Summarize(seen)
	}
	for _, w := range seen {
		all.Count += w.Count
		all.Keys = append(all.Keys, w.Keys...)
		all.Held = append(all.Held, w.Held...)
	}
	slices.Sort(all.Keys)
	all.Keys = slices.Compact(all.Keys)
	return all, nil
}
