package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/fakes/smtp"
)

// ticketConsumers is notifyd's default.
const ticketConsumers = 8

// ticketQueueRate fills the ticket queue while the mail server gives no reply, and counts what the
// workers send afterwards.
func (r *runner) ticketQueueRate(ctx context.Context, prefetch int) (_ float64, err error) {
	s, err := r.start(ctx, systemConfig{name: "tickets", env: map[string]string{"NOTIFYD_TICKET_PREFETCH": fmt.Sprint(prefetch)}})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	hold, err := s.server.AddRule(smtp.On(smtp.StageDot, smtp.HoldUntilReleased).Rule())
	if err != nil {
		return 0, err
	}
	n := r.size.queuedEmails / 3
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
