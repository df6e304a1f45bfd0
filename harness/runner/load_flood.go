package scenarios

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/internal/sleep"
)

const (
	faultFlood = "flood"
	// floodMails is the size of the combined test's campaign. In AC6, this many emails must wait whenever tickets are measured.
	floodMails = 50_000
	// providerTime is how long the mail server takes for each email. A connection then sends 10
	// emails a second, so the pools matter.
	providerTime = 100 * time.Millisecond
	// Each worker has its own connection. The ticket workers can send 80 emails a second, or 20 on
	// a slow machine, which is twice the load. If the 128 marketing workers shared their
	// connections, tickets would get 7 a second, less than the load.
	ticketWorkers    = 8
	marketingWorkers = 128
	ticketRate       = 10
	// requestWorkers is the system's default for the urgent and for the other lane of requests.
	requestWorkers = 4
	// slowSends of each lane may have connections beside these.
	slowSends         = 4
	marketingPrefetch = 10
	marketingRate     = 50
	// usualHandOver is how long marketing is expected to be sent before all of it is accepted. On a
	// slower machine, up to moreCalls make up for what was sent meanwhile.
	usualHandOver = 40 * time.Second
	moreCalls     = 3
	// ticketsLeft is how long the last tickets may take before the campaign is
	// stopped all the same.
	ticketsLeft = 30 * time.Second
)

// withFlood gives a scenario the system for [newFullFlood].
func withFlood(s *Scenario) {
	s.waiting = floodMails
	s.Quiesce, s.Expect, s.Alone = 4*time.Minute, 80*time.Second, true
	// Longer than the backlog lasts, also on a machine that takes ten minutes for
	// the hand-over.
	s.System.SweepGrace = 20 * time.Minute
	s.System.ServiceTime, s.System.Connections = providerTime, ticketWorkers+marketingWorkers+2*slowSends
	if s.System.OwnTemplates {
		s.System.Connections += 2 * (requestWorkers + slowSends)
	}
	env := map[string]string{}
	maps.Copy(env, s.System.Env)
	maps.Copy(env, map[string]string{
		"NOTIFYD_TICKET_CONSUMERS":    fmt.Sprint(ticketWorkers),
		"NOTIFYD_MARKETING_CONSUMERS": fmt.Sprint(marketingWorkers),
		"NOTIFYD_MARKETING_PREFETCH":  fmt.Sprint(marketingPrefetch),
		"NOTIFYD_SLOW_SENDS":          fmt.Sprint(slowSends),
		"NOTIFYD_MARKETING_RATE":      fmt.Sprint(marketingRate),
	})
	s.System.Env = env
}

// flooding is the campaign, as a fault: it affects the tickets. It is over some time after the
// hand-over.
type flooding struct {
	*marketing
	*faults.Task
	beside   time.Duration
	unsent   int  // emails that must be left when the hand-over ends; 0: any
	first    bool // Inject returns when the hand-over has ended, so customers and faults come after it
	accepted int  // emails, once the hand-over has ended
}

var _ faults.Background = (*flooding)(nil)

func newFlooding(env *Env, emails int, beside time.Duration) *flooding {
	return &flooding{marketing: newMarketing(env, "flood", "reader", emails), Task: faults.NewTask(), beside: beside}
}

// newFullFlood submits so many emails that this many still wait in the queue when the campaign is stopped.
func newFullFlood(env *Env, waiting int, beside time.Duration) *flooding {
	sentIn := func(d time.Duration) int { return marketingRate * int(d.Seconds()) }
	// Each worker holds its prefetch, and the rate limit saves up one email for each.
	unsent := waiting + marketingWorkers*(marketingPrefetch+2) + sentIn(beside+ticketsLeft)
	f := newFlooding(env, unsent+sentIn(usualHandOver), beside)
	f.unsent = unsent
	return f
}

func (*flooding) Name() string { return faultFlood }

func (*flooding) Target() string { return "campaign" }

func (f *flooding) Available() error { return f.available() }

// Inject begins to hand the campaign over.
func (f *flooding) Inject(ctx context.Context) error {
	f.begin(ctx, func(ctx context.Context) error {
		f.readDepths(ctx)
		sleep.For(ctx, f.beside)
		return nil
	})
	return nil
}

// begin submits the campaign in the background. The fault lasts until then returns.
func (f *flooding) begin(ctx context.Context, then func(context.Context) error) {
	submitted := make(chan struct{})
	f.Start(ctx, func(ctx context.Context) error {
		err := f.submit(ctx)
		if close(submitted); err != nil {
			return err
		}
		return then(ctx)
	})
	if f.first {
		select {
		case <-submitted:
		case <-ctx.Done():
		}
	}
}

func (f *flooding) submit(ctx context.Context) error {
	// It must cancel no email of another campaign, and no ticket.
	if err := newMarketing(f.env, "withdrawn", "", 0).stop(ctx); err != nil {
		return err
	}
	for call, readers := 0, f.marketing; ; call++ {
		result, err := readers.handOver(ctx, time.Time{})
		if err != nil {
			return err
		}
		f.accepted += result.New + result.Known
		short := f.unsent - (f.accepted - f.env.Stored())
		if f.unsent == 0 || short <= 0 || call == moreCalls {
			return nil
		}
		readers = newMarketing(f.env, f.id, fmt.Sprintf("later%d-", call), short+short/2+5*marketingRate)
	}
}

// Remove waits for the last tickets, and stops the campaign.
func (f *flooding) Remove(ctx context.Context) error {
	err := f.Task.Remove(ctx)
	defer f.doneReading()
	for deadline := time.Now().Add(ticketsLeft); time.Now().Before(deadline); {
		n, err := f.env.pendingTickets(ctx)
		drained := err == nil && n == 0
		if drained || !sleep.For(ctx, pollEvery) {
			break
		}
	}
	return errors.Join(err, f.stop(ctx))
}

// Witness counts the campaign's emails at the mail server. The system's own count is no evidence.
func (f *flooding) Witness(context.Context) (faults.Witness, error) {
	seen := f.delivered()
	if seen == 0 {
		return faults.Witness{}, nil
	}
	return faults.Witness{Text: fmt.Sprintf("%d marketing emails were accepted, %d reached the mail server", f.accepted, seen), Count: f.accepted}, nil
}

// pendingTickets counts what is pending and belongs to no campaign.
func (env *Env) pendingTickets(ctx context.Context) (n int, err error) {
	pending, err := env.Target.Pending(ctx)
	for what := range pending {
		n += btoi(!strings.HasPrefix(what, "campaign:"))
	}
	return n, err
}
