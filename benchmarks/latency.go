package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Layouts that goals and the first page are about.
const (
	idleLayout        = "idle"
	shippedLayout     = "as it ships"
	noRateLimitLayout = "no rate limit"
	onePoolLayout     = "one pool"
	oneQueueLayout    = "one queue"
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

// backlogSection repeats the first layout of [runner.latencySection] often enough for a goal.
func (r *runner) backlogSection(ctx context.Context) error {
	out, err := r.compare(ctx, 0, r.size.flood, []layout{{name: shippedLayout, repeats: r.size.goalRepeats}})
	r.result.Backlog = &out
	return err
}

// latencySection measures tickets behind a flood, layout by layout. The mail server first replies
// immediately, then takes time for each email.
func (r *runner) latencySection(ctx context.Context) error {
	n := r.size.longRepeats
	quick, err1 := r.compare(ctx, 0, r.size.flood, []layout{
		{name: shippedLayout, repeats: n},
		{name: noRateLimitLayout, env: noRateLimit(), repeats: n},
		{name: onePoolLayout, mutant: "one-pool", repeats: n},
		{name: oneQueueLayout, mutant: "one-queue", env: noRateLimit(), repeats: 1},
	})
	// 25 emails at a time in each of two consumers send at most 250 emails per second,
	// far below what two cores can do: tickets wait for a connection, not for the CPU.
	// The tickets' pool must be smaller than that, or sharing it would cost nothing.
	parallel := map[string]string{"NOTIFYD_MARKETING_PARALLEL": "25", "NOTIFYD_TICKET_CONSUMERS": "8", "NOTIFYD_SLOW_SENDS": "1"}
	slow, err2 := r.compare(ctx, slowEmail, r.size.slowFlood, []layout{
		{name: shippedLayout, env: parallel, repeats: n},
		{name: onePoolLayout, mutant: "one-pool", env: parallel, repeats: n},
	})
	r.result.Latency = []Comparison{quick, slow}
	return errors.Join(err1, err2)
}

// compare measures each layout with the same mail server. A layout that fails does
// not stop the others.
func (r *runner) compare(ctx context.Context, emailTime time.Duration, flood int, layouts []layout) (Comparison, error) {
	out := Comparison{EmailMillis: emailTime.Milliseconds(), Flood: flood, Layouts: []Layout{{Name: idleLayout}}}
	var errs []error
	for _, l := range layouts {
		measured := Layout{Name: l.name}
		for i := range l.repeats {
			r.say("latency: %s, %s for each email, %d of %d", l.name, emailTime, i+1, l.repeats)
			if err := r.measureLayout(ctx, l, i, &out, &measured); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", l.name, err))
				break
			}
		}
		out.Layouts = append(out.Layouts, measured)
	}
	return out, errors.Join(errs...)
}

func (r *runner) measureLayout(ctx context.Context, l layout, repeat int, c *Comparison, into *Layout) (err error) {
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
	for i := range r.size.goalRepeats {
		r.say("beside: %d tickets and a campaign of %d, %d of %d", r.size.besideTickets, out.Flood, i+1, r.size.goalRepeats)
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
