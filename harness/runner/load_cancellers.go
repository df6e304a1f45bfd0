package runner

import (
	"context"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/targets"
)

// cancellers is [faults.Site.Cancellers]: one for each way of a cancellation.
func (env *Env) cancellers(id, domain string) []faults.Canceller {
	c, r := NewClients(env.Target, evidence.Now, env.Record), env.Rand(id)
	named := func(name string, n Notification) Notification {
		if n.Key, n.To = id+"."+name, id+"."+name+"@"+domain; n.SMS {
			n.To = responses.PhoneNumber(0, r.IntN(1e7))
		}
		return n
	}
	b := Booking{ID: DrawUUID(r), Recipient: id + "@" + domain}
	if env.System.SMS {
		env.Parts.Bookings.BySMS(b.ID, responses.PhoneNumber(0, r.IntN(1e7)), false)
	}
	invoice := named("invoice", Notification{Kafka: true, OneBatch: true})
	later := []Notification{
		named("posted", Notification{}), named("urgent", Notification{Urgent: true, SMS: env.System.SMS}), named("produced", Notification{Kafka: true}),
	}
	return []faults.Canceller{
		{
			Key: c.target.Key(b.ID, 1), Change: targets.BookingCancel(b.ID), Parks: true,
			Cancel: func(ctx context.Context) { c.Notify(ctx, invoice, b.ID, 0) },
			Meanwhile: func(ctx context.Context) {
				for _, n := range later {
					c.Notify(ctx, n, b.ID, 0)
				}
				_ = c.Step(ctx, b, Confirm, 1) // the history has what failed
			},
			Again: func(ctx context.Context) {
				if c.Step(ctx, b, Confirm, 1) == nil {
					_ = c.Step(ctx, b, Cancel, 1)
				}
			},
		},
		c.canceller(named("event", Notification{Kafka: true, SendAfter: Duration(2 * time.Second)})),
		c.canceller(named("call", Notification{SendAfter: Duration(time.Second)})),
		c.canceller(named("batch", Notification{Kafka: true, OneBatch: true})), // it is due while its cancellation fails
	}
}

// canceller is a service that asks for a message, and gives its cancellation up after a few calls.
func (c *Clients) canceller(n Notification) faults.Canceller {
	impatient := &Clients{Client: c.Client, target: c.target}
	impatient.Calls = 3
	asked := n.Request("")
	return faults.Canceller{
		Key: asked.DedupeKey(), Change: targets.RequestCancel(n.Key), Parks: n.Kafka,
		Cancel: func(ctx context.Context) {
			asked = n.Request("")
			_ = c.notifyStep(ctx, asked, Confirm, 0) // the history has what failed
			_ = impatient.notifyStep(ctx, asked, Cancel, 0)
		},
		Again: func(ctx context.Context) { _ = c.notifyStep(ctx, asked, Cancel, 0) },
	}
}
