package runner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

const (
	// providerTime is how long the mail server takes for each email. A connection then sends 10
	// emails a second, so the pools matter.
	providerTime = 100 * time.Millisecond
	// Each worker has its own connection. The ticket workers can send 80 emails a second, or 20 on
	// a slow machine, which is twice the load. If the 128 marketing workers shared their
	// connections, tickets would get 7 a second, less than the load.
	ticketWorkers = 8
	TicketRate    = 10
	// requestWorkers is the system's default for the urgent and for the other lane of requests.
	requestWorkers = 4
	// slowSends of each lane may have connections beside these.
	slowSends         = 4
	marketingPrefetch = 10
	// usualHandOver is how long marketing is expected to be sent before all of it is accepted. On a
	// slower machine, up to moreCalls make up for what was sent meanwhile.
	usualHandOver = 40 * time.Second
	moreCalls     = 3
)

// FloodTakes is the [Scenario.Expect] of a run with [NewFullFlood].
const FloodTakes = 80 * time.Second

// WithFlood gives a setup the system for [NewFullFlood]. Its scenario must run alone, and takes [FloodTakes].
func WithFlood(s *Setup) {
	s.MarketingWaiting = scenariocheck.FloodMails
	s.Quiesce = 4 * time.Minute
	// Longer than the backlog lasts, also on a machine that takes ten minutes for
	// the hand-over.
	s.System.SweepGrace = 20 * time.Minute
	s.System.ServiceTime, s.System.Connections = providerTime, ticketWorkers+scenariocheck.MarketingWorkers+2*slowSends
	if s.System.OwnTemplates {
		s.System.Connections += 2 * (requestWorkers + slowSends)
	}
	env := map[string]string{}
	maps.Copy(env, s.System.Env)
	maps.Copy(env, map[string]string{
		"NOTIFYD_TICKET_CONSUMERS":    fmt.Sprint(ticketWorkers),
		"NOTIFYD_MARKETING_CONSUMERS": fmt.Sprint(scenariocheck.MarketingWorkers),
		"NOTIFYD_MARKETING_PREFETCH":  fmt.Sprint(marketingPrefetch),
		"NOTIFYD_SLOW_SENDS":          fmt.Sprint(slowSends),
		"NOTIFYD_MARKETING_RATE":      fmt.Sprint(scenariocheck.MarketingRate),
	})
	s.System.Env = env
}

// Flooding is the campaign, as a fault: it affects the tickets. It is over some time after the
// hand-over.
type Flooding struct {
	*Marketing
	*faults.Task
	beside       time.Duration
	unsent       int  // emails that must be left when the hand-over ends; 0: any
	submitsFirst bool // Inject returns when the hand-over has ended, so customers and faults come after it
	unstopped    bool // Remove leaves it running
	accepted     int  // emails, once the hand-over has ended
}

var _ faults.Background = (*Flooding)(nil)

// NewFlooding returns a campaign of so many emails.
func NewFlooding(env *Env, emails int, beside time.Duration) *Flooding {
	return &Flooding{Marketing: NewMarketing(env, "flood", "reader", emails), Task: faults.NewTask(), beside: beside}
}

// NewFullFlood submits so many emails that this many still wait in the queue when the campaign is stopped.
func NewFullFlood(env *Env, waiting int, beside time.Duration) *Flooding {
	sentIn := func(d time.Duration) int { return scenariocheck.MarketingRate * int(d.Seconds()) }
	// Each worker holds its prefetch, and the rate limit saves up one email for each.
	unsent := waiting + scenariocheck.MarketingWorkers*(marketingPrefetch+2) + sentIn(beside+scenariocheck.TicketsLeft)
	f := NewFlooding(env, unsent+sentIn(usualHandOver), beside)
	f.unsent = unsent
	return f
}

func (*Flooding) Name() string { return faults.FloodName }

func (*Flooding) Target() string { return "campaign" }

func (f *Flooding) Available() error { return f.CheckTarget() }

// Inject begins to hand the campaign over.
func (f *Flooding) Inject(ctx context.Context) error {
	f.begin(ctx, func(ctx context.Context) error {
		f.readDepths(ctx)
		sleep.For(ctx, f.beside)
		return nil
	})
	return nil
}

// begin submits the campaign in the background. The fault lasts until then returns.
func (f *Flooding) begin(ctx context.Context, then func(context.Context) error) {
	submitted := make(chan struct{})
	f.Start(ctx, func(ctx context.Context) error {
		err := f.submit(ctx)
		if close(submitted); err != nil {
			return err
		}
		return then(ctx)
	})
	if f.submitsFirst {
		select {
		case <-submitted:
		case <-ctx.Done():
		}
	}
}

func (f *Flooding) submit(ctx context.Context) error {
	// It must cancel no email of another campaign, and no ticket.
	if err := NewMarketing(f.env, "withdrawn", "", 0).stop(ctx); err != nil {
		return err
	}
	for call, readers := 0, f.Marketing; ; call++ {
		result, err := readers.HandOver(ctx, time.Time{})
		if err != nil {
			return err
		}
		f.accepted += result.New + result.Known
		short := f.unsent - (f.accepted - f.env.Stored())
		if f.unsent == 0 || short <= 0 || call == moreCalls {
			return nil
		}
		readers = NewMarketing(f.env, f.ID, fmt.Sprintf("later%d-", call), short+short/2+5*scenariocheck.MarketingRate)
	}
}

// Remove waits for the last tickets, and stops the campaign.
func (f *Flooding) Remove(ctx context.Context) error {
	err := f.Task.Remove(ctx)
	defer f.DoneReading()
	if f.unstopped {
		return err
	}
	for deadline := time.Now().Add(scenariocheck.TicketsLeft); time.Now().Before(deadline); {
		n, err := f.env.PendingTickets(ctx)
		drained := err == nil && n == 0
		if drained || !sleep.For(ctx, PollEvery) {
			break
		}
	}
	return errors.Join(err, f.stop(ctx))
}

// Witness counts the campaign's emails at the mail server. The system's own count is no evidence.
func (f *Flooding) Witness(context.Context) (faults.Witness, error) {
	seen := f.Delivered()
	if seen == 0 {
		return faults.Witness{}, nil
	}
	return faults.Witness{Text: fmt.Sprintf("%d marketing emails were accepted, %d reached the mail server", f.accepted, seen), Count: f.accepted}, nil
}

// PendingTickets counts what is pending and belongs to no campaign.
func (env *Env) PendingTickets(ctx context.Context) (n int, err error) {
	pending, err := env.Target.Pending(ctx)
	for what := range pending {
		n += btoi(!strings.HasPrefix(what, "campaign:"))
	}
	return n, err
}
