package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/evidence"
	"mailproof/harness/overdue"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
	"mailproof/loadgen"
)

const (
	// CallTimeout bounds one call of a client; after it the outcome is unknown.
	CallTimeout = 5 * time.Second
	// RetryPause is a client's pause before it repeats an operation.
	RetryPause = 200 * time.Millisecond
	// maxCalls of one client: two minutes of a system that does not answer, or 30 s of one that refuses.
	maxCalls = 25
	// topicTimeout bounds the wait for a booking's events, which a defective relay never publishes.
	topicTimeout = time.Minute
)

// pauseAfter returns the pause after the n-th call, counted from 0.
func pauseAfter(n int) time.Duration { return max(RetryPause, time.Duration(n)*RetryPause/2) }

// Client repeats an operation until it is acknowledged or refused, and records each call. An
// outcome that is unknown stays unknown in the history.
type Client struct {
	clock   func() int64
	record  func(evidence.Record)
	Calls   int           // after which it gives up
	timeout time.Duration // of each call
}

// Customer returns the client of a customer who books or cancels.
func (env *Env) Customer() Client {
	return Client{clock: evidence.Now, record: env.Record, Calls: maxCalls, timeout: CallTimeout}
}

// Operate makes the operation o. do calls the system under test and sets the outcome,
// and what else the system answered.
func (c Client) Operate(ctx context.Context, o evidence.Op, do func(ctx context.Context, o *evidence.Op)) error {
	wait := overdue.Begin(overdue.Response)
	for n := range c.Calls {
		one := o
		bounded, cancel := context.WithTimeout(ctx, c.timeout)
		one.Call = c.clock()
		do(bounded, &one)
		one.Return = c.clock()
		cancel()
		if one.Intended == 0 {
			one.Intended = one.Call
		}
		c.record(one.Record())
		if one.Outcome == evidence.OpOK || one.Refused() {
			return nil
		}
		if !sleep.For(ctx, pauseAfter(n)) {
			return wait.Ended(ctx, fmt.Errorf("%s of %s was not acknowledged: %w", o.Name, o.Key, ctx.Err()))
		}
	}
	return wait.Missed(fmt.Errorf("%s of %s was not acknowledged in %d calls", o.Name, o.Key, c.Calls))
}

// Clients makes the operations of a workload.
type Clients struct {
	Client
	target targets.Target
	parts  targets.Parts
	driver *loadgen.Driver

	confirmed atomic.Int64
	gaveUp    atomic.Pointer[overdue.Error] // of the first customer whose confirmation was never acknowledged
}

// NewClients returns clients of t that pass each operation to record.
func NewClients(t targets.Target, clock func() int64, record func(evidence.Record)) *Clients {
	customer := Client{clock: clock, record: record, Calls: maxCalls, timeout: CallTimeout}
	return &Clients{Client: customer, target: t, parts: targets.PartsOf(t), driver: &loadgen.Driver{Clock: clock}}
}

// Drive lets each customer confirm at the intended time, from the clock's reading at
// start on, and returns when each has done all steps or has given up. Once enough is
// closed (nil: never), no more come.
func (c *Clients) Drive(ctx context.Context, start int64, bookings []Booking, enough <-chan struct{}, others ...Notification) {
	type deed = func(ctx context.Context, intended int64)
	var arrivals []loadgen.Arrival[deed]
	add := func(at Duration, do deed) { arrivals = append(arrivals, loadgen.Arrival[deed]{At: at.D(), Op: do}) }
	for _, b := range bookings {
		add(b.At, func(ctx context.Context, intended int64) { c.act(ctx, b, intended) })
		if b.Reminder > 0 {
			reminder := b.ReminderNotification()
			reminder.Kafka = reminder.Kafka && c.hasTopic()
			add(b.At, func(ctx context.Context, intended int64) { c.Notify(ctx, reminder, b.ID, intended) })
		}
	}
	for _, n := range others {
		add(n.At, func(ctx context.Context, intended int64) { c.Notify(ctx, n, "", intended) })
	}
	slices.SortStableFunc(arrivals, func(a, b loadgen.Arrival[deed]) int { return cmp.Compare(a.At, b.At) })
	loadgen.DriveUntil(ctx, c.driver, start, arrivals, enough, func(ctx context.Context, do deed, intended int64) { do(ctx, intended) })
}

// act makes the requests of one customer. One who is not answered gives up, which the
// evidence shows.
func (c *Clients) act(ctx context.Context, b Booking, intended int64) {
	o := evidence.Op{Name: "confirm", Booking: b.ID, Key: c.target.Key(b.ID, 1), Recipient: b.Recipient, Intended: intended}
	c.mistake(ctx, o)
	if b.Overtaken && c.onTopic(ctx, b, func(ctx context.Context, t *targets.Topics) error { return t.CancelOvertakes(ctx, b.ID, b.Recipient) }) != nil {
		return
	}
	if b.races() {
		c.race(ctx, b, intended)
		return
	}
	var sends errgroup.Group
	for range max(1, b.Sends) {
		sends.Go(func() error { return c.Operate(ctx, o, c.request) })
	}
	if err := sends.Wait(); err != nil {
		c.gaveUp.CompareAndSwap(nil, overdue.In(err))
		return
	}
	c.confirmed.Add(1)
	generation := 1
	request := c.namingGeneration()
	for _, s := range b.Then {
		if !sleep.For(ctx, s.After.D()) || c.stepWith(ctx, request, b, s.Do, generation) != nil {
			return
		}
		if s.Do == Reopen {
			generation++
		}
	}
}

// namingGeneration is [Clients.request] for the steps of one customer. Once a reopening is acknowledged, each
// request names the generation, as the booking API requires.
func (c *Clients) namingGeneration() func(context.Context, *evidence.Op) {
	reopenedTo := 0
	return func(ctx context.Context, o *evidence.Op) {
		if do := Deed(o.Name); do == Confirm || do == Cancel {
			o.Generation = reopenedTo
		}
		c.request(ctx, o)
		if Deed(o.Name) == Reopen && o.Outcome == evidence.OpOK {
			reopenedTo = o.Generation + 1
		}
	}
}

// opOf returns the request of a customer who has seen this generation of the booking.
func (c *Clients) opOf(b Booking, do Deed, generation int) evidence.Op {
	o := evidence.Op{Name: string(do), Booking: b.ID, Key: c.target.Key(b.ID, generation), Recipient: b.Recipient}
	if do == Reopen {
		o.Key, o.Generation = c.target.Key(b.ID, generation+1), generation
	}
	return o
}

// request makes one call, and notes as much of the answer as the target shows.
func (c *Clients) request(ctx context.Context, o *evidence.Op) {
	if c.parts.Customer != nil {
		c.parts.Customer.Request(ctx, o, targets.Way{})
		return
	}
	switch Deed(o.Name) {
	case Confirm:
		o.Outcome = c.target.Confirm(ctx, o.Booking, o.Recipient)
	case Cancel:
		o.Outcome = c.target.Cancel(ctx, o.Booking)
	}
}

// isRequest reports a deed of the customer, and not one on the topic.
func (d Deed) isRequest() bool { return d == Confirm || d == Cancel || d == Reopen || d == Ask }

// Step makes one step of a customer, and records it.
func (c *Clients) Step(ctx context.Context, b Booking, do Deed, generation int) error {
	return c.stepWith(ctx, c.request, b, do, generation)
}

func (c *Clients) stepWith(ctx context.Context, request func(context.Context, *evidence.Op), b Booking, do Deed, generation int) error {
	if do.isRequest() {
		return c.Operate(ctx, c.opOf(b, do, generation), request)
	}
	return c.onTopic(ctx, b, func(ctx context.Context, t *targets.Topics) error {
		switch do {
		case CancelAgain:
			return t.RepeatCancel(ctx, b.ID, 1)
		case ConfirmAgain, ConfirmElsewhere:
			return t.RepeatConfirm(ctx, b.ID, do == ConfirmElsewhere)
		}
		return fmt.Errorf("no customer can %q", do)
	})
}

// onTopic puts records on the topic that no customer makes. The history has them from the topic.
func (c *Clients) onTopic(ctx context.Context, b Booking, do func(context.Context, *targets.Topics) error) error {
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	for n := range maxCalls {
		err := do(ctx, c.parts.Topics)
		if err == nil {
			return nil
		}
		c.record(evidence.Record{T: c.clock(), Kind: evidence.KindNote, Note: &evidence.Note{Text: "topic: booking " + b.ID + ": " + err.Error()}})
		if !sleep.For(ctx, pauseAfter(n)) {
			return ctx.Err()
		}
	}
	return fmt.Errorf("the records of booking %s were not repeated", b.ID)
}

// possible says why the target cannot serve the plan's customers.
func (c *Clients) possible(plan Plan) error {
	if err := c.possibleRaces(plan); err != nil || c.hasTopic() {
		return err
	}
	isImpossible := func(s Step) bool {
		canAsk := s.Do == Ask && c.parts.Customer != nil
		return s.Do != Confirm && s.Do != Cancel && !canAsk
	}
	for _, b := range plan.DuringFaults {
		if b.Overtaken || slices.ContainsFunc(b.Then, isImpossible) {
			return fmt.Errorf("customers of %s can only confirm and cancel", c.target.Name())
		}
	}
	return nil
}

// mistake makes an invalid request first, for some customers.
func (c *Clients) mistake(ctx context.Context, o evidence.Op) {
	if c.parts.Bookings == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	o.Name, o.Recipient, o.Call = "refusal", "", c.clock()
	made, outcome, why := c.parts.Bookings.Mistake(ctx, o.Booking)
	if !made {
		return
	}
	if o.Outcome, o.Return = outcome, c.clock(); why != nil {
		o.Err = why.Error()
	}
	c.record(o.Record())
}
