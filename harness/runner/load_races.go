package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

// races reports a customer who sends requests at the same moment, or sends a request that names its generation.
func (b Booking) races() bool {
	return slices.ContainsFunc(b.Then, func(s Step) bool { return s.Together || s.Generation > 0 })
}

// drawRaces lets one in five of the customers who only book send requests that race. One in twenty of the rest sends a late request.
func drawRaces(r *rand.Rand, customers []Booking, monolith bool) {
	for i := range customers {
		if b := &customers[i]; len(b.Then) == 0 && r.IntN(5) == 0 {
			b.Then = DrawRace(r, monolith)
		}
	}
	if monolith {
		return
	}
	for i := range customers {
		if b := &customers[i]; len(b.Then) == 0 && r.IntN(20) == 0 {
			b.Then = drawLateRequest(r)
		}
	}
}

// drawLateRequest reopens the booking, may cancel it again, and then repeats a request of its first generation.
func drawLateRequest(r *rand.Rand) []Step {
	steps := []Step{{After: DrawEarly(r, time.Second), Do: Cancel}, {After: DrawEarly(r, time.Second), Do: Reopen}}
	if r.IntN(2) == 0 {
		steps = append(steps, Step{After: DrawEarly(r, time.Second), Do: Cancel})
	}
	return append(steps, Step{After: DrawEarly(r, time.Second), Do: pick(r, []Deed{Confirm, Cancel, Reopen}), Generation: 1})
}

// DrawRace draws up to three rounds of up to four requests. The first round has the confirmation, which may be alone.
func DrawRace(r *rand.Rand, monolith bool) (steps []Step) {
	deeds := []Deed{Cancel, Cancel, Cancel, Confirm, Ask}
	if !monolith {
		deeds = append(deeds, Reopen, Reopen)
	}
	add := func(s Step) {
		s.Do = deeds[r.IntN(len(deeds))]
		steps = append(steps, s)
	}
	together := func() {
		for range 1 + r.IntN(3) {
			add(Step{Together: true})
		}
	}
	later := 1 + r.IntN(2)
	if r.IntN(3) > 0 {
		together()
		later = r.IntN(3)
	}
	for range later {
		add(Step{After: DrawEarly(r, time.Second)})
		together()
	}
	return steps
}

// possibleRaces says why the plan's requests cannot race.
func (c *Clients) possibleRaces(plan Plan) error {
	for _, b := range plan.DuringFaults {
		if b.races() && c.parts.Customer == nil {
			return fmt.Errorf("customers of %s cannot send requests together", c.target.Name())
		}
		if err := b.raceProblem(); err != nil {
			return fmt.Errorf("customer %s: %w", b.Recipient, err)
		}
	}
	return nil
}

// raceProblem finds a step that cannot race, or whose generation the booking cannot have reached.
func (b Booking) raceProblem() error {
	latest := 1
	for _, s := range b.Then {
		switch {
		case b.races() && !s.Do.isRequest():
			return fmt.Errorf("with together or generation in a step, each step must be confirm, cancel, reopen or ask, not %q", s.Do)
		case s.Generation != 0 && s.Do == Ask:
			return errors.New("ask has no generation: it reads the latest")
		case s.Generation < 0 || s.Generation > latest:
			return fmt.Errorf("generation is %d, and must be from 1 to %d: each earlier reopen adds one", s.Generation, latest)
		case s.Do == Reopen:
			latest++
		}
	}
	return nil
}

// race makes the requests of a customer who races, one round after the other.
func (c *Clients) race(ctx context.Context, b Booking, intended int64) {
	racer := racer{Clients: c, target: c.parts.Customer, booking: b, generation: 1}
	if !racer.book(ctx) {
		return
	}
	steps := append(slices.Repeat([]Step{{Do: Confirm, Together: true}}, max(1, b.Sends)), b.Then...)
	for first := true; len(steps) > 0; first, intended = false, 0 {
		n := 1
		for n < len(steps) && steps[n].Together {
			n++
		}
		if !sleep.For(ctx, steps[0].After.D()) || racer.round(ctx, steps[:n], intended) != nil {
			return
		}
		if steps = steps[n:]; first {
			c.confirmed.Add(1)
		}
	}
}

// racer names the generation in each request, so that it is about one email, however late it arrives.
type racer struct {
	*Clients
	target  targets.Answering
	booking Booking

	mu         sync.Mutex
	generation int // the highest that an answer has shown
}

func (r *racer) book(ctx context.Context) bool {
	for n := range r.Calls {
		bounded, cancel := context.WithTimeout(ctx, r.timeout)
		err := r.target.Book(bounded, r.booking.ID, r.booking.Recipient)
		cancel()
		if err == nil || !sleep.For(ctx, pauseAfter(n)) {
			return err == nil
		}
	}
	return false
}

// round sends requests at one moment, to different processes. Each is repeated until it has an answer.
func (r *racer) round(ctx context.Context, steps []Step, intended int64) error {
	var all errgroup.Group
	start := make(chan struct{})
	for i, s := range steps {
		generation := cmp.Or(s.Generation, r.generation)
		way := targets.Way{Booked: true, Process: i}
		o := r.opOf(r.booking, s.Do, generation)
		o.Generation = generation
		o.Intended = intended
		all.Go(func() error {
			<-start
			if i > 0 && !sleep.For(ctx, s.After.D()) {
				return ctx.Err()
			}
			return r.Operate(ctx, o, func(ctx context.Context, o *evidence.Op) {
				r.target.Request(ctx, o, way)
				way.Process = 0 // the other process may be the reason
				r.learn(o.Saw)
			})
		})
	}
	close(start)
	return all.Wait()
}

func (r *racer) learn(saw *evidence.BookingState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if saw != nil {
		r.generation = max(r.generation, saw.Generation)
	}
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }
