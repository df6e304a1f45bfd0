package scenarios

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
	"mailproof/harness/verify/scenariocheck"
)

const (
	// The API accepts throttleLimit requests per throttleWindow, and answers others with a
	// Retry-After of one window. That is longer than the first retry delay, so a system that
	// ignores Retry-After fails.
	throttleLimit  = 150
	throttleWindow = 3 * time.Second

	// lastingMails are submitted before the outage and never expire. scenariocheck.StaleMails are submitted
	// during the outage and expire after staleAfter, before it ends. The mail service goes on with the
	// chunks that it has, so up to 170 of the first are sent during the outage.
	lastingMails  = 470
	staleAfter    = 6 * time.Second
	outageTickets = 200
	// bookingRate is low, because a slow machine needs 90 s to start the nodes again. All
	// tickets of that time must then be sent before half of the marketing.
	bookingRate = 8
)

// brokerOutage is CASE-2, an outage of 20 minutes in short form. RabbitMQ loses its majority while
// bookings continue and a campaign waits; a second campaign expires before RabbitMQ is available again.
// Then the whole backlog is sent at once, and the mail API answers 429. Nobody repairs anything: the
// backlog drains as the API allows, tickets first, and expired marketing is not sent.
func brokerOutage() runner.Scenario {
	return runner.Scenario{
		Name:      "broker-outage",
		Title:     "RabbitMQ fails at peak; the backlog drains under 429, tickets first, expired marketing is not sent",
		Proves:    []string{"CASE-2", "OB-10", "OB-11", "M6-01", "M6-17"},
		Variants:  []runner.Variant{runner.IdempotentHTTP()},
		Setup:     brokerOutageSetup,
		Expect:    120 * time.Second,
		Exclusive: true,
	}
}

func brokerOutageSetup(runner.Variant, uint64) runner.Setup {
	s := runner.Setup{
		Minimums:           evidence.Minimums{Confirmed: 500, Faults: 3},
		Checks:             slices.Concat(runner.EveryEmail(), infraChecks(), []string{"throttle-is-honoured", "expiry-is-honoured", "outage-backlog", "urgent-first", "expired-not-sent"}),
		System:             runner.FastSystem(),
		Load:               runner.Load{Baseline: 20, Bookings: 4000, PerSecond: bookingRate, UntilFaultsEnd: true},
		FaultNames:         []string{faults.ThrottleName, faults.CampaignsName, faults.MajorityKilledName},
		FaultsUntilSettled: true,
		Quiesce:            4 * time.Minute,
	}
	s.System.RetryDelays = []time.Duration{time.Second, throttleWindow, 2 * throttleWindow}
	// Longer than marketing waits for its turn.
	s.System.SweepGrace = 90 * time.Second
	s.System.WatchReadiness = true
	s.System.Env = map[string]string{
		"NOTIFYD_MARKETING_RATE":     fmt.Sprint(scenariocheck.DrainRate),
		"NOTIFYD_MARKETING_PREFETCH": "10",
		// The same number as for tickets. It is also the burst of marketing's rate limit.
		"NOTIFYD_MARKETING_PARALLEL": "4",
	}
	s.Faults = func(env *runner.Env) []faults.Fault {
		w := newWaiting(env)
		all := []faults.Fault{faults.Throttle(env.Mail, throttleLimit, throttleWindow), w}
		return append(all, env.InTurn(env.Outage(faults.MajorityKilledName, faults.Params{Until: w.meanwhile}))...)
	}
	return s
}

// waiting is the two campaigns, as a fault.
type waiting struct {
	env            *runner.Env
	lasting, stale *runner.Marketing

	// askStale submits the second campaign, nil where the first was not submitted. Its answer
	// may come some time after the outage.
	askStale func(expires time.Time) error
	handing  sync.WaitGroup
	mu       sync.Mutex
	taken    map[string]targets.CampaignResult
	failed   error
}

func newWaiting(env *runner.Env) *waiting {
	return &waiting{
		env: env, taken: map[string]targets.CampaignResult{},
		lasting: runner.NewMarketing(env, scenariocheck.LastingCampaign, "reader", lastingMails),
		stale:   runner.NewMarketing(env, scenariocheck.StaleCampaign, "guest-list", scenariocheck.StaleMails),
	}
}

func (*waiting) Name() string       { return faults.CampaignsName }
func (*waiting) Target() string     { return "campaign" }
func (w *waiting) Available() error { return w.lasting.CheckTarget() }

// Inject submits the campaign that waits through the outage.
func (w *waiting) Inject(ctx context.Context) error {
	w.askStale = func(expires time.Time) error { return w.handOver(ctx, w.stale, expires) }
	return w.handOver(ctx, w.lasting, time.Time{})
}

func (w *waiting) handOver(ctx context.Context, m *runner.Marketing, expires time.Time) error {
	result, err := m.HandOver(ctx, expires)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.taken[m.ID] = result
	return err
}

// meanwhile submits the second campaign during the outage; the call returns only once RabbitMQ is
// available again. It waits until that campaign has expired and enough tickets wait, or for runner.MaxNodeLoss.
func (w *waiting) meanwhile(ctx context.Context) error {
	expires := time.Now().Add(staleAfter)
	if w.askStale != nil {
		w.handing.Go(func() {
			err := w.askStale(expires)
			w.mu.Lock()
			defer w.mu.Unlock()
			w.failed = err
		})
	}
	end := time.Now().Add(runner.MaxNodeLoss)
	return infra.Until(ctx, runner.PollEvery, func() (bool, error) {
		return time.Now().After(end) || time.Now().After(expires) && w.piledUp(ctx), nil
	})
}

// piledUp reports whether enough tickets wait, and every email of the second
// campaign has its row.
func (w *waiting) piledUp(ctx context.Context) bool {
	tickets, err := w.env.PendingTickets(ctx)
	if err != nil {
		return false
	}
	if tickets < outageTickets || w.askStale == nil {
		return tickets >= outageTickets
	}
	total, err := w.env.Parts.Campaigns.Total(ctx, w.stale.ID)
	return err == nil && total == scenariocheck.StaleMails
}

// Remove waits for the answer to the second campaign.
func (w *waiting) Remove(context.Context) error {
	w.handing.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// Witness counts the first campaign's emails at the mail server. The system's own count is no evidence.
func (w *waiting) Witness(context.Context) (faults.Witness, error) {
	seen := w.lasting.Delivered()
	if seen == 0 {
		return faults.Witness{}, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	before, during := w.taken[scenariocheck.LastingCampaign], w.taken[scenariocheck.StaleCampaign]
	return faults.Witness{
		Text: fmt.Sprintf("%d marketing emails were accepted before the outage, %d reached the mail API; %d were accepted that were asked for during it, %d did",
			before.New+before.Known, seen, during.New+during.Known, w.stale.Delivered()),
		Count: before.New + before.Known,
	}, nil
}
