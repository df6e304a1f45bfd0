package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/fakes/smtp"
)

// ticketConsumers is the number with which each prefetch is measured.
const ticketConsumers = 8

// drain is the rate at which a filled ticket queue empties, and the baselines measured just before.
type drain struct {
	Tickets   int     `json:"tickets"`
	PerSecond float64 `json:"per_second"`
	Baseline  []Work  `json:"baseline"`
}

func (d drain) ceiling(cores int) float64 { return (&Marketing{Baseline: d.Baseline}).Allowed(cores) }

// ticketsSection alternates between the bare clients and the system with its default settings.
func (r *runner) ticketsSection(ctx context.Context) (err error) {
	for i := range r.size.goalRepeats {
		d := drain{Tickets: r.size.queuedTickets}
		if d.Baseline, err = r.bareWork(ctx); err != nil {
			return err
		}
		if d.PerSecond, err = r.ticketQueueRate(ctx, nil); err != nil {
			return err
		}
		r.say("tickets: %d of %d, %s emails/s", i+1, r.size.goalRepeats, number(d.PerSecond))
		r.result.Drains = append(r.result.Drains, d)
	}
	return nil
}

// ticketQueueRate fills the ticket queue while the mail server gives no reply, and counts what the
// workers send afterwards.
func (r *runner) ticketQueueRate(ctx context.Context, env map[string]string) (_ float64, err error) {
	s, err := r.start(ctx, systemConfig{name: "tickets", env: env, defaults: true})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	hold, err := s.server.AddRule(smtp.On(smtp.StageDot, smtp.HoldUntilReleased).Rule())
	if err != nil {
		return 0, err
	}
	n := r.size.queuedTickets
	if err := r.queueTickets(ctx, s, n); err != nil {
		return 0, err
	}
	s.server.RemoveRule(hold)
	began, before := time.Now(), s.stored()
	s.server.ReleaseAll()
	err = await(ctx, pollEvery/10, queueTime, func() (bool, error) { return s.stored() >= n, nil })
	return float64(s.stored()-before) / time.Since(began).Seconds(), err
}

// queueTickets returns when notifyd has a row of each ticket.
func (r *runner) queueTickets(ctx context.Context, s *system, n int) error {
	tickets, err := drawTickets(r.cfg.Seed, "queue", n)
	if err != nil {
		return err
	}
	var clients errgroup.Group
	clients.SetLimit(orderClients)
	for i, t := range tickets {
		clients.Go(func() error {
			// Emails to one slow domain would be postponed, and leave the queue.
			_, err := s.ConfirmWhy(ctx, t.Op.booking, fmt.Sprintf("guest@customer%d.test", i))
			return err
		})
	}
	if err := clients.Wait(); err != nil {
		return err
	}
	var waiting int
	err = await(ctx, 4*pollEvery, ticketBound(0), func() (_ bool, err error) {
		waiting, _, err = s.unfinished(ctx)
		return waiting == n, err
	})
	if err == nil && waiting != n {
		err = fmt.Errorf("%d of %d tickets wait in the queue", waiting, n)
	}
	return err
}
