package scenarios

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
	"mailproof/harness/verify"
)

const (
	// The API accepts throttleLimit requests per throttleWindow, and answers others with a
	// Retry-After of one window. That is longer than the first retry delay, so a system that
	// ignores Retry-After fails.
	throttleLimit  = 150
	throttleWindow = 3 * time.Second

	// lastingMails are submitted before the outage and never expire. staleMails are submitted
	// during the outage and expire after staleAfter, before it ends. The mail service goes on with the
	// chunks that it has, so up to 170 of the first are sent during the outage.
	lastingMails = 470
	staleMails   = 300
	staleAfter   = 6 * time.Second
	// drainRate is marketing's rate limit, in emails per second. It leaves most of the API's limit
	// to tickets. The campaign lasts a minute, so a busy machine has that long for the tickets.
	drainRate = 5
	// At least minBacklog tickets, and as many marketing emails, must wait after the outage. The
	// outage lasts until outageTickets wait.
	minBacklog    = 200
	outageTickets = 200
	// bookingRate is low, because a slow machine needs 90 s to start the nodes again. All
	// tickets of that time must then be sent before half of the marketing.
	bookingRate = 8
)

const (
	lastingCampaign = "spring"
	staleCampaign   = "tonight"
)

// brokerOutage is CASE-2, an outage of 20 minutes in short form. RabbitMQ loses its majority while
// bookings continue and a campaign waits; a second campaign expires before RabbitMQ is available again.
// Then the whole backlog is sent at once, and the mail API answers 429. Nobody repairs anything: the
// backlog drains as the API allows, tickets first, and expired marketing is not sent.
func brokerOutage() runner.Scenario {
	s := runner.Scenario{
		Name:               "broker-outage",
		Title:              "RabbitMQ fails at peak; the backlog drains under 429, tickets first, expired marketing is not sent",
		Proves:             []string{"CASE-2", "OB-10", "OB-11", "M6-01", "M6-17"},
		Variants:           []runner.Variant{runner.IdempotentHTTP()},
		Minimums:           evidence.Minimums{Confirmed: 500, Faults: 3},
		Checks:             append(infraChecks(), "throttle-is-honoured", "expiry-is-honoured", "outage-backlog", "urgent-first", "expired-not-sent"),
		System:             runner.FastSystem(),
		Load:               runner.Load{Baseline: 20, Bookings: 4000, PerSecond: bookingRate, UntilFaultsEnd: true},
		FaultNames:         []string{faults.ThrottleName, faultCampaigns, faultMajority},
		FaultsUntilSettled: true,
		Quiesce:            4 * time.Minute,
		Expect:             120 * time.Second,
		Exclusive:          true,
	}
	s.System.RetryDelays = []time.Duration{time.Second, throttleWindow, 2 * throttleWindow}
	// Longer than marketing waits for its turn.
	s.System.SweepGrace = 90 * time.Second
	s.System.WatchReadiness = true
	s.System.Env = map[string]string{
		"NOTIFYD_MARKETING_RATE":     fmt.Sprint(drainRate),
		"NOTIFYD_MARKETING_PREFETCH": "10",
		// The same number as for tickets. It is also the burst of marketing's rate limit.
		"NOTIFYD_MARKETING_PARALLEL": "4",
	}
	s.Faults = func(env *runner.Env) []faults.Fault {
		w := newWaiting(env)
		all := []faults.Fault{faults.Throttle(env.Mail, throttleLimit, throttleWindow), w}
		return append(all, outagesInTurn(env, env.Outage(faultMajority, faults.Params{Until: w.meanwhile}))...)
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
		lasting: runner.NewMarketing(env, lastingCampaign, "reader", lastingMails),
		stale:   runner.NewMarketing(env, staleCampaign, "guest-list", staleMails),
	}
}

func (*waiting) Name() string       { return faultCampaigns }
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
// available again. It waits until that campaign has expired and enough tickets wait, or for goneBound.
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
	end := time.Now().Add(goneBound)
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
	return err == nil && total == staleMails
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
	before, during := w.taken[lastingCampaign], w.taken[staleCampaign]
	return faults.Witness{
		Text: fmt.Sprintf("%d marketing emails were accepted before the outage, %d reached the mail API; %d were accepted that were asked for during it, %d did",
			before.New+before.Known, seen, during.New+during.Known, w.stale.Delivered()),
		Count: before.New + before.Known,
	}, nil
}

// backlog is what waited when RabbitMQ was available again: the times of delivery of each kind, in
// order.
type backlog struct {
	resumed            int64
	tickets, marketing []int64
	all                int // tickets, delivered or not
}

// backlogAfterOutage returns what waited when RabbitMQ was available again; ok is false in a run
// without the outage.
func backlogAfterOutage(e *verify.Evidence) (b backlog, ok bool) {
	i := slices.IndexFunc(e.Faults, func(f evidence.Fault) bool {
		return f.Name == faultMajority && f.Outcome == evidence.Installed && f.Witness != ""
	})
	if i < 0 {
		return b, false
	}
	return backlogOf(e, e.Faults[i]), true
}

// backlogOf returns what waited when RabbitMQ was available again. That is at the fault's end, or seconds
// earlier if tickets already arrived again. Marketing shows nothing, because a worker needs no broker for
// the chunks that it has.
func backlogOf(e *verify.Evidence, outage evidence.Fault) backlog {
	b := backlog{resumed: outage.End}
	if at := resumedAt(ticketDeliveries(e), outage); at != 0 {
		b.resumed = min(at, outage.End)
	}
	for _, key := range e.Keys {
		m := e.Mails[key]
		at := deliveredAt(m)
		if at < b.resumed || !askedBy(m, b.resumed) {
			continue
		}
		switch m.Campaign {
		case "":
			if b.all++; at < math.MaxInt64 {
				b.tickets = append(b.tickets, at)
			}
		case lastingCampaign:
			b.marketing = append(b.marketing, at)
		}
	}
	slices.Sort(b.tickets)
	slices.Sort(b.marketing)
	return b
}

// ticketDeliveries are the times at which tickets were first stored, in order.
func ticketDeliveries(e *verify.Evidence) (times []int64) {
	for _, m := range e.Mails {
		if m.Campaign == "" && m.Delivered() {
			times = append(times, deliveredAt(m))
		}
	}
	slices.Sort(times)
	return times
}

// resumedAt is the end of the longest silence that lies in the fault's time or
// begins in it; 0 if nothing was delivered after it began.
func resumedAt(delivered []int64, f evidence.Fault) (at int64) {
	longest, last := int64(0), f.Start
	for _, t := range delivered {
		if t <= f.Start {
			continue
		}
		if last < f.End && t-last > longest {
			longest, at = t-last, t
		}
		last = t
	}
	return at
}

// deliveredAt returns when the email was first stored, math.MaxInt64 if never.
func deliveredAt(m *verify.Mail) int64 {
	at := int64(math.MaxInt64)
	for _, a := range m.Attempts {
		if a.Stored {
			at = min(at, a.DotAt)
		}
	}
	return at
}

// askedBy reports a request for the email that was acknowledged by then.
func askedBy(m *verify.Mail, by int64) bool {
	return slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool {
		return (o.Name == "confirm" || o.Name == "campaign") && o.Outcome == evidence.OpOK && o.Return <= by
	})
}

var piledUpCheck = verify.Check{
	Name:      "outage-backlog",
	Statement: fmt.Sprintf("When the broker is available again, at least %d tickets and as many marketing emails wait, and the mail API returns 429 to tickets.", minBacklog),
	Run:       checkPiledUp,
}

func checkPiledUp(e *verify.Evidence, r *verify.Report) {
	b, ok := backlogAfterOutage(e)
	if !ok {
		return
	}
	r.Looked(b.all + len(b.marketing))
	var throttled [2]int // of tickets, of marketing
	accepted := 0
	for _, key := range e.Keys {
		m := e.Mails[key]
		for _, a := range m.Attempts {
			switch {
			case a.Stored:
				accepted++
			case strings.HasPrefix(a.Reply, "429") && m.Campaign == "":
				throttled[0]++
			case strings.HasPrefix(a.Reply, "429"):
				throttled[1]++
			}
		}
	}
	r.Measure("tickets that waited when the broker was available again", float64(b.all), "", "")
	r.Measure("marketing emails that waited with them", float64(len(b.marketing)), "", "")
	r.Measure("attempts of tickets answered 429", float64(throttled[0]), "", "")
	r.Measure("attempts of marketing emails answered 429", float64(throttled[1]), "", "")
	r.Measure("429 per email accepted", float64(throttled[0]+throttled[1])/float64(max(accepted, 1)), "", "")
	switch {
	case b.all < minBacklog || len(b.marketing) < minBacklog:
		r.Find(verify.Invalid, "", "%d tickets and %d marketing emails waited when the broker was available again, the minimum is %d", b.all, len(b.marketing), minBacklog)
	case throttled[0] == 0:
		r.Find(verify.Invalid, "", "no attempt of a ticket got 429")
	}
}

var urgentFirstCheck = verify.Check{
	Name:      "urgent-first",
	Statement: "When the last ticket of the backlog is delivered, more than half of the marketing that waited with it still waits (OB-11, CASE-2).",
	Run:       checkUrgentFirst,
}

// checkUrgentFirst checks that the backlog's tickets are delivered before half of its marketing emails.
func checkUrgentFirst(e *verify.Evidence, r *verify.Report) {
	b, ok := backlogAfterOutage(e)
	if !ok {
		return
	}
	r.Looked(len(b.tickets))
	if len(b.tickets) == 0 || len(b.marketing) == 0 {
		return
	}
	last, middle := b.tickets[len(b.tickets)-1], b.tickets[len(b.tickets)/2]
	before := func(t int64) int { n, _ := slices.BinarySearch(b.marketing, t); return n }
	share := func(t int64) float64 { return 100 * float64(before(t)) / float64(len(b.marketing)) }
	r.Measure("tickets of the backlog delivered after", time.Duration(last-b.resumed).Seconds(), "s", "from the broker's return")
	if end := b.marketing[len(b.marketing)-1]; end < math.MaxInt64 {
		r.Measure("marketing of the backlog delivered after", time.Duration(end-b.resumed).Seconds(), "s", fmt.Sprintf("the bucket allows %d/s", drainRate))
	}
	r.Measure("marketing ahead of the last ticket", share(last), "%", "of the marketing that waited with it")
	r.Measure("marketing ahead of the middle ticket", share(middle), "%", "")
	if ahead := before(last); 2*ahead >= len(b.marketing) {
		// Marketing has a rate: it gets ahead of tickets that the machine delivers slowly.
		r.Missed(b.resumed, last, "", "%d of %d marketing emails of the backlog were delivered before the last of %d tickets, %d before the middle one",
			ahead, len(b.marketing), len(b.tickets), before(middle))
	}
}

var expiredNotSentCheck = verify.Check{
	Name:      "expired-not-sent",
	Statement: "Marketing that expired before the broker was available again ends EXPIRED and is not sent (CASE-2).",
	Run:       checkExpiredNotSent,
}

func checkExpiredNotSent(e *verify.Evidence, r *verify.Report) {
	b, ok := backlogAfterOutage(e)
	if !ok {
		return
	}
	var asked *evidence.Op
	for i := range e.Ops {
		if o := &e.Ops[i]; o.Name == "campaign" && o.Campaign != nil && o.Campaign.ID == staleCampaign {
			asked = o
		}
	}
	r.Looked(staleMails)
	switch {
	case asked == nil || asked.Outcome != evidence.OpOK:
		r.Find(verify.Invalid, "", "the campaign of the outage was never acknowledged")
		return
	case e.Monotonic(asked.Campaign.ExpiresAt) >= b.resumed:
		r.Find(verify.Invalid, "", "the broker was back before the campaign expired")
		return
	}
	laid := 0
	for _, key := range asked.Campaign.Keys {
		switch m := e.Mails[key]; {
		case m.Delivered():
			// A slow harness sees the broker's return late.
			r.Slowed(evidence.Span{From: asked.Call, To: b.resumed}, key, "it was delivered, and it had expired before the broker was available again")
		case m.State() != "expired":
			behindOrSlowed(e, r, runner.IsUnfinished(m.State()), key, fmt.Sprintf("it expired before the broker was available again, and its state is %q", m.State()))
		default:
			laid++
		}
	}
	r.Measure("expired marketing emails not sent", float64(laid), "", fmt.Sprintf("of %d", len(asked.Campaign.Keys)))
}
