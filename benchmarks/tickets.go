package benchmarks

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
	"uuid"

	"mailproof/harness/evidence"
	"mailproof/loadgen"
)

const (
	// ticketRate is the mean number of ticket arrivals per second.
	ticketRate = 10
	// warmUp tickets are sent before those that count: they open connections and
	// fill caches.
	warmUp         = 10
	requestTimeout = 10 * time.Second
)

// ticket is one booking that will be confirmed.
type ticket struct {
	i                  int // in its schedule
	booking, recipient string
}

type schedule []loadgen.Arrival[ticket]

// drawTickets draws Poisson arrivals. The same seed and purpose give the same
// tickets, and no two purposes share one.
func drawTickets(seed uint64, purpose string, n int) (schedule, error) {
	return drawTicketsAt(seed, purpose, n, ticketRate)
}

func drawTicketsAt(seed uint64, purpose string, n int, perSecond float64) (schedule, error) {
	random := rand.NewChaCha8(sha256.Sum256(fmt.Appendf(nil, "%d %s", seed, purpose)))
	return loadgen.Draw(loadgen.Poisson{N: n, PerSecond: perSecond}, rand.New(random), func(i int, _ time.Duration) ticket {
		var booking uuid.UUID
		_, _ = random.Read(booking[:]) // never fails
		return ticket{i: i, booking: booking.String(), recipient: fmt.Sprintf("%s-%05d@customers.test", purpose, i+1)}
	})
}

// book makes the bookings that will be confirmed.
func (s *system) book(ctx context.Context, tickets schedule) error {
	for _, t := range tickets {
		bounded, cancel := context.WithTimeout(ctx, requestTimeout)
		err := s.Bookings.Book(bounded, t.Op.booking, t.Op.recipient)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// ticketRun is a number of confirmed tickets. Times are on the run's clock.
type ticketRun struct {
	keys     []string
	intended []int64
	answered []int64 // when the client had its answer, 0 if it had none
}

// confirm confirms each booking at its intended time and returns when every client
// has its answer.
func (s *system) confirm(ctx context.Context, tickets schedule) (*ticketRun, error) {
	run := &ticketRun{answered: make([]int64, len(tickets))}
	start := evidence.Now()
	for _, t := range tickets {
		run.keys = append(run.keys, s.Key(t.Op.booking, 1))
		run.intended = append(run.intended, start+int64(t.At))
	}
	driver := loadgen.Driver{Clock: evidence.Now}
	loadgen.Drive(ctx, &driver, start, tickets, func(ctx context.Context, t ticket, _ int64) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if outcome, _ := s.Bookings.ConfirmBooked(ctx, t.booking); outcome == evidence.OpOK {
			run.answered[t.i] = evidence.Now()
		}
	})
	if missed := len(tickets) - int(driver.Tally().Made); missed > 0 && ctx.Err() == nil {
		return nil, fmt.Errorf("the load generator was too slow for %d of %d tickets", missed, len(tickets))
	}
	return run, context.Cause(ctx)
}

// latencies waits until the mail server has accepted the email of every ticket, and
// returns the time from each intended confirmation until then. An email that is not
// there within the bound counts as never.
func (s *system) latencies(ctx context.Context, run *ticketRun, bound time.Duration) (Samples, error) {
	var out Samples
	err := await(ctx, pollEvery, bound, func() (bool, error) {
		s.readLedger()
		out = out[:0]
		for i, key := range run.keys {
			out = append(out, between(run.intended[i], s.accepted[key].StoredAt))
		}
		return !slices.Contains(out, never), nil
	})
	return out, err
}

func (r *runner) send(ctx context.Context, s *system, purpose string, n int) (Samples, error) {
	tickets, err := drawTickets(r.cfg.Seed, purpose, n)
	if err != nil {
		return nil, err
	}
	if err := s.book(ctx, tickets); err != nil {
		return nil, err
	}
	run, err := s.confirm(ctx, tickets)
	if err != nil {
		return nil, err
	}
	return s.latencies(ctx, run, ticketBound(0))
}

// wallClock converts times of the wall clock to the run's clock. Both clocks are
// read together before and after a measurement, because the wall clock may be slewed
// meanwhile.
type wallClock []evidence.Record

func (c *wallClock) mark() {
	*c = append(*c, evidence.Record{
		T: evidence.Now(), Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: "clock", Wall: time.Now()},
	})
}
