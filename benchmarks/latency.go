package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"mailproof/harness/targets"
)

// Layouts that goals and the first page are about.
const (
	idleLayout     = "idle"
	shippedLayout  = "as it ships"
	onePoolLayout  = "one pool"
	oneQueueLayout = "one queue"
)

// layout is one way to run the system.
type layout struct {
	name    string
	mutant  string // planted defect that undoes the separation of the lanes
	env     map[string]string
	repeats int
}

// noRateLimit lets marketing emails go as fast as the system can send them.
func noRateLimit() map[string]string { return map[string]string{"NOTIFYD_MARKETING_RATE": "0"} }

// backlogSection measures tickets behind a flood in each layout, with a mail server that replies immediately.
func (r *runner) backlogSection(ctx context.Context) error {
	layouts := []layout{
		{name: shippedLayout, repeats: r.size.goalRepeats},
		{name: onePoolLayout, mutant: "one-pool", repeats: r.size.goalRepeats},
		// Its tickets wait for the whole flood, which takes minutes.
		{name: oneQueueLayout, mutant: "one-queue", env: noRateLimit(), repeats: 1},
	}
	if targets.Installed() {
		r.say("backlog: only the shipped layout is measured, because building the others %v", targets.ErrNoSource)
		layouts = layouts[:1]
	}
	r.result.Backlog = &Comparison{Flood: r.size.flood}
	return compareLayouts(ctx, r.result.Backlog, layouts, r.measureLayout)
}

// latencySection compares separate pools with a shared one where connections are scarce.
func (r *runner) latencySection(ctx context.Context) error {
	// 25 emails at a time in each of two consumers send at most 250 emails per second,
	// far below what two cores can do: tickets wait for a connection, not for the CPU.
	// The tickets' pool must be smaller than that, or sharing it would cost nothing.
	parallel := map[string]string{"NOTIFYD_MARKETING_PARALLEL": "25", "NOTIFYD_TICKET_CONSUMERS": "8", "NOTIFYD_SLOW_SENDS": "1"}
	layouts := []layout{
		{name: shippedLayout, env: parallel, repeats: r.size.repeats},
		{name: onePoolLayout, mutant: "one-pool", env: parallel, repeats: r.size.repeats},
	}
	r.result.Latency = []Comparison{{EmailMillis: slowEmail.Milliseconds(), Flood: r.size.slowFlood}}
	return compareLayouts(ctx, &r.result.Latency[0], layouts, r.measureLayout)
}

// measureRepeat adds one repeat of l to into, which is one of the layouts of c.
type measureRepeat func(ctx context.Context, l layout, repeat int, c *Comparison, into *Layout) error

// compareLayouts fills in the layouts of c. They take turns, so that a slow minute of the machine affects
// them alike. A layout that fails is not repeated, and does not stop the others.
func compareLayouts(ctx context.Context, c *Comparison, layouts []layout, measure measureRepeat) error {
	c.Layouts = []Layout{{Name: idleLayout}}
	rounds := 0
	for _, l := range layouts {
		c.Layouts = append(c.Layouts, Layout{Name: l.name})
		rounds = max(rounds, l.repeats)
	}
	flooded := c.Layouts[1:]
	errs := make([]error, len(layouts))
	for repeat := range rounds {
		for i, l := range layouts {
			if repeat >= l.repeats || errs[i] != nil {
				continue
			}
			if err := measure(ctx, l, repeat, c, &flooded[i]); err != nil {
				errs[i] = fmt.Errorf("%s: %w", l.name, err)
			}
		}
	}
	return errors.Join(errs...)
}

func (r *runner) measureLayout(ctx context.Context, l layout, repeat int, c *Comparison, into *Layout) (err error) {
	r.say("tickets %s: %s, %d ms for each email, %d of %d", behind(c), l.name, c.EmailMillis, repeat+1, l.repeats)
	rules := takes(time.Duration(c.EmailMillis) * time.Millisecond)
	s, err := r.start(ctx, systemConfig{name: "latency", mutant: l.mutant, env: l.env, rules: rules})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	if _, err := r.send(ctx, s, "warm", warmUp); err != nil {
		return err
	}
	if l.name == shippedLayout {
		idle, err := r.send(ctx, s, fmt.Sprint("idle", repeat), r.size.tickets)
		if err != nil {
			return err
		}
		c.Layouts[0].Tickets = append(c.Layouts[0].Tickets, idle)
	}
	tickets, err := drawTickets(r.cfg.Seed, fmt.Sprint("flood", repeat), r.size.tickets)
	if err != nil {
		return err
	}
	if err := s.book(ctx, tickets); err != nil {
		return err
	}
	if err := s.queueFlood(ctx, c.Flood); err != nil {
		return err
	}
	marketing := s.marketingRate()
	run, err := s.confirm(ctx, tickets)
	if err != nil {
		return err
	}
	samples, err := s.latencies(ctx, run, ticketBound(c.Flood))
	if err != nil {
		return err
	}
	into.MarketingPerSecond = append(into.MarketingPerSecond, marketing())
	into.Tickets = append(into.Tickets, samples)
	return nil
}

// besideSection alternates between idle tickets and tickets during the upload of a large campaign.
func (r *runner) besideSection(ctx context.Context) error {
	out := &Comparison{Flood: 4 * r.size.flood, Layouts: []Layout{{Name: idleLayout}, {Name: shippedLayout}}}
	r.result.Beside = out
	for i := range r.size.uploadRepeats {
		r.say("beside: %d tickets and a campaign of %d, %d of %d", r.size.besideTickets, out.Flood, i+1, r.size.uploadRepeats)
		if err := r.measureUpload(ctx, i, out); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) measureUpload(ctx context.Context, repeat int, into *Comparison) (err error) {
	s, err := r.start(ctx, systemConfig{name: "beside"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	if _, err := r.send(ctx, s, "warm", warmUp); err != nil {
		return err
	}
	idle, err := r.send(ctx, s, fmt.Sprint("idle", repeat), r.size.tickets)
	if err != nil {
		return err
	}
	tickets, err := drawTickets(r.cfg.Seed, fmt.Sprint("beside", repeat), r.size.besideTickets)
	if err != nil {
		return err
	}
	if err := s.book(ctx, tickets); err != nil {
		return err
	}
	marketing, handedOver := s.marketingRate(), make(chan error, 1)
	began, took := time.Now(), time.Duration(0)
	go func() {
		err := s.campaign(ctx, into.Flood)
		took = time.Since(began)
		handedOver <- err
	}()
	run, err := s.confirm(ctx, tickets)
	if err := errors.Join(err, <-handedOver); err != nil {
		return err
	}
	samples, err := s.latencies(ctx, run, ticketBound(0))
	if err != nil {
		return err
	}
	before, during := &into.Layouts[0], &into.Layouts[1]
	before.Tickets, during.Tickets = append(before.Tickets, idle), append(during.Tickets, samples)
	during.MarketingPerSecond = append(during.MarketingPerSecond, marketing())
	into.UploadSeconds = append(into.UploadSeconds, took.Seconds())
	into.HandOverSeconds = into.upload().Median
	return nil
}
