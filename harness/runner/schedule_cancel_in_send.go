package runner

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/internal/sleep"
)

// cancelInSend is the fault customers-cancel at a ticket. A customer books, and cancels while the mail server holds
// the ticket. Once the sender has stored the cancellation, the mail server defers the ticket, which invites a retry.
// The customer is the fault's own, because one of the load may have further steps.
type cancelInSend struct {
	env *Env
	id  string
	// awaitStored returns nil once the sender has stored the cancellation of this email.
	awaitStored func(ctx context.Context, key string) error
}

// maxCancellingCustomers try one after the other, because a cancellation can take longer than a send may last.
const maxCancellingCustomers = 3

func (c cancelInSend) outage() faults.Outage {
	return faults.Outage{
		Title: faults.CustomersCancelName, Target: "mail server", Harm: evidence.Breaking(evidence.Rejects, evidence.MailServer), Inject: c.inject,
	}
}

// holdLimit leaves the sender a third of its deadline to read the reply.
func (c cancelInSend) holdLimit() time.Duration { return c.env.System.SendDeadline * 2 / 3 }

func (c cancelInSend) inject(ctx context.Context) (faults.Witness, error) {
	r := c.env.Rand(c.id)
	var keys []string
	for n := range maxCancellingCustomers {
		b := Booking{ID: DrawUUID(r), Recipient: fmt.Sprintf("%s-%d@customers.test", c.id, n)}
		key := c.env.Target.Key(b.ID, 1)
		keys = append(keys, key)
		inTime, err := c.bookAndCancel(ctx, b, key)
		if err != nil {
			return faults.Witness{}, err
		}
		if inTime {
			return faults.Witness{Text: key + " was cancelled during its send, which the mail server then deferred", Count: 1, Keys: keys}, nil
		}
	}
	return faults.Witness{}, fmt.Errorf("%d customers cancelled during the send of their ticket, but each send ended before the sender had stored the cancellation, or lost its reply; the mail server waited up to %s",
		len(keys), c.holdLimit().Round(time.Millisecond))
}

// bookAndCancel reports whether the sender stored the cancellation, and then got the mail server's reply.
func (c cancelInSend) bookAndCancel(ctx context.Context, b Booking, key string) (inTime bool, err error) {
	code := 451
	if c.env.Variant.HTTP {
		code = http.StatusRequestTimeout // a 503 would be about all emails, and a 500 would leave the outcome unknown
	}
	holding := script.On(c.env.stageBeforeStoring(), script.HoldUntilReleased).ID(c.id)
	deferring := script.On(c.env.stageBeforeStoring(), script.Reply).Code(code).ID(c.id + "-deferred")
	for _, rule := range []script.Builder{holding, deferring} {
		id, err := c.env.Mail.AddRule(rule.Key(key).Times(1).Rule())
		if err != nil {
			return false, err
		}
		defer c.env.Mail.RemoveRule(id)
	}

	customer := NewClients(c.env.Target, evidence.Now, c.env.Record)
	if err := customer.Step(ctx, b, Confirm, 1); err != nil {
		return false, err
	}
	sending, stopWaiting := context.WithTimeoutCause(ctx, ticketTimeout, fmt.Errorf("%s was not sent within a minute of its confirmation", key))
	defer stopWaiting()
	wait := overdue.Begin(overdue.Progress)
	hold, err := c.env.Mail.AwaitHold(sending, func(h script.Hold) bool { return h.Rule == c.id && h.Key == key })
	if err != nil {
		return false, wait.Ended(sending, cmp.Or(context.Cause(sending), err))
	}
	defer c.env.Mail.Release(hold.ID)

	held, stopHolding := context.WithTimeout(ctx, c.holdLimit())
	defer stopHolding()
	if err := customer.Step(ctx, b, Cancel, 1); err != nil {
		return false, err
	}
	err = c.awaitStored(held, key)
	if held.Err() != nil {
		return false, ctx.Err()
	}
	if err != nil {
		return false, err
	}
	return c.release(ctx, hold), ctx.Err()
}

// release lets the mail server reply, and reports whether the sender still waited for the reply.
func (c cancelInSend) release(ctx context.Context, hold script.Hold) bool {
	ctx, cancel := context.WithTimeout(ctx, ticketTimeout)
	defer cancel()
	attempts := c.env.Mail.Subscribe(ctx)
	c.env.Mail.Release(hold.ID)
	for a := range attempts {
		if a.Key == hold.Key {
			return a.ReplyWritten && !a.PeerGone
		}
	}
	return false
}

const cancelRequestedSQL = `SELECT EXISTS (SELECT FROM notifications WHERE dedupe_key = $1 AND cancel_requested)`

// awaitCancelRequested reads the row, because beside a whole campaign the write-ahead log is read only after the load.
func (env *Env) awaitCancelRequested(ctx context.Context, key string) error {
	const every = 50 * time.Millisecond
	conn, err := env.ConnectToEmails(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	for sleep.For(ctx, every) {
		var requested bool
		if err := conn.QueryRow(ctx, cancelRequestedSQL, key).Scan(&requested); err != nil || requested {
			return err
		}
	}
	return ctx.Err()
}
