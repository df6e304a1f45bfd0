package faults

import (
	"cmp"
	"context"
	"errors"
	"time"

	"mailproof/apptest/application"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// LongServiceFault is how long [ServiceLongOutage] and [ServiceLongPause] last, unless [Params.Lasts] is set. It is more
// than the 30 s after which many clients and pools give up.
const LongServiceFault = 35 * time.Second

const noFirstEmail = "the emails of a single order did not arrive"

func isLong(way string) bool { return way == ServiceLongOutage || way == ServiceLongPause }

func (p Params) timeAway(way string) time.Duration {
	if isLong(way) {
		return cmp.Or(p.Lasts, LongServiceFault)
	}
	return serviceAway
}

// takeFromIdle takes a service away while the workers wait for a job, and lets one customer order meanwhile. So the
// timeouts of both sides end: that of the request for work, and that of the order.
func (w *stepWatch) takeFromIdle(ctx context.Context, s application.Service, way string) (Case, error) {
	c := Case{Label: s.Name, OfService: true, Sends: true}
	if w.NextCustomer() == "" {
		c.Untried = NoCustomerLeft
		return c, nil
	}
	if !w.warmUp(ctx) {
		c.Untried = noFirstEmail
		return c, ctx.Err()
	}
	c.From = evidence.Now()
	back, err := w.sendAway(ctx, s, way)
	endErr := w.orderUntilBack(ctx, &c, w.timeAway(way), back)
	return c, errors.Join(err, endErr)
}

// warmUp places one order, and reports whether its emails have arrived. The application has then started, has opened
// its connections, and is idle again.
func (r *armed) warmUp(ctx context.Context) bool {
	order := r.Order(ctx)
	served := func() bool { return closed(order.Done) && r.Served(order.Email) }
	return r.until(ctx, r.Wait, served) == nil && sleep.For(ctx, overdueTime)
}
