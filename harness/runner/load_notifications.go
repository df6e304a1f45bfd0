package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

// Notification is a message that another service asks for: see docs/system/send-notifications.md.
type Notification struct {
	Key string   `json:"key"`
	To  string   `json:"to"` // of its own: an address, or for an SMS a number
	At  Duration `json:"at"`
	// UserMessage is zero for a template of the harness.
	targets.UserMessage

	SMS    bool `json:"sms,omitempty"`
	Urgent bool `json:"urgent,omitempty"`
	Kafka  bool `json:"kafka,omitempty"` // and not HTTP
	// SQL calls monolithd's functions, and not HTTP. Transaction is that of the first request.
	SQL bool `json:"sql,omitempty"`
	Transaction
	// SendAfter and Expires count from the first call; 0 means none. With Late, it expired before that.
	SendAfter Duration `json:"send_after,omitzero"`
	Expires   Duration `json:"expires,omitzero"`
	Late      bool     `json:"late,omitempty"`
	// Attachment is the size of a file in bytes.
	Attachment int `json:"attachment,omitempty"`
	// Overtaken cancels it before it is asked for.
	Overtaken bool `json:"overtaken,omitempty"`
	// OneBatch writes its cancellation into the Kafka batch of its request.
	OneBatch bool `json:"one_batch,omitempty"`
	// Then is what the service does next: [Confirm] repeats the request, and [ConfirmElsewhere] does that
	// by the other way. It may also [Cancel], [Ask], make a [Mistake], [Replace] it, and have it sent again ([SendAgain]).
	Then []Step `json:"then,omitempty"`
}

// Mistake is a request that must be refused. Only a [Notification] has this step.
const Mistake Deed = "mistake"

// SendAgain cancels a [Notification] over HTTP, and then lets an operator send it again, which must be refused.
const SendAgain Deed = "cancel-and-send-again"

func (n Notification) String() string {
	text := fmt.Sprintf("%s to %s is asked for by %s at %.1f s", n.Key, n.To, n.way(), n.At.D().Seconds())
	for _, part := range []struct {
		has   bool
		words string
	}{
		{n.Template != "", "with the template " + n.Template},
		{n.Transaction != Transaction{}, n.inWords()},
		{n.Urgent, "urgent"},
		{n.SendAfter > 0, "due " + n.SendAfter.D().String() + " later"},
		{n.Expires > 0, "valid for " + n.Expires.D().String()},
		{n.Late, "expired"},
		{n.Attachment > 0, "with a file"},
		{n.Overtaken, "cancelled before"},
		{n.OneBatch, "cancelled in the same batch"},
	} {
		if part.has {
			text += ", " + part.words
		}
	}
	for _, s := range n.Then {
		text += fmt.Sprintf(", %s after %.1f s", s.Do, s.After.D().Seconds())
		if s.Transaction != (Transaction{}) {
			text += " (" + s.inWords() + ")"
		}
	}
	return text
}

func (n Notification) way() evidence.Way {
	switch {
	case n.Kafka:
		return evidence.ByKafka
	case n.SQL:
		return evidence.BySQL
	}
	return evidence.ByHTTP
}

// otherWay is HTTP, or else the system's second entrance.
func (c *Clients) otherWay(way evidence.Way) evidence.Way {
	switch {
	case way != evidence.ByHTTP:
		return evidence.ByHTTP
	case c.hasTopic():
		return evidence.ByKafka
	}
	return evidence.BySQL
}

func (c *Clients) hasTopic() bool { return c.parts.Topics != nil }

// mostAttachment fits into a record of Kafka, also in base64.
const mostAttachment = 512 << 10

func (n Notification) problem() error {
	switch i := slices.IndexFunc(n.Then, func(s Step) bool {
		return s.Together || !slices.Contains([]Deed{Confirm, ConfirmElsewhere, Cancel, Ask, Mistake, SendAgain, Replace}, s.Do)
	}); {
	case n.Key == "" || n.To == "":
		return fmt.Errorf("key is %q and to is %q, and both must be set", n.Key, n.To)
	case i >= 0:
		return fmt.Errorf("step %d must be confirm, confirm-elsewhere, cancel, cancel-and-send-again, replace, ask or mistake, and not together", i+1)
	case slices.ContainsFunc(n.Then, func(s Step) bool { return s.Generation != 0 }):
		return errors.New("a step has a generation, which only a booking has")
	case n.OneBatch && (!n.Kafka || n.Attachment > 0 || slices.ContainsFunc(n.Then, func(s Step) bool { return s.Do == ConfirmElsewhere })):
		return errors.New("one_batch needs kafka, and neither an attachment nor confirm-elsewhere")
	case n.Attachment < 0 || n.Attachment > mostAttachment || n.Attachment > 0 && n.SMS:
		return fmt.Errorf("attachment is %d, and must be from 0 to %d, and 0 for an SMS", n.Attachment, mostAttachment)
	case n.Expires > 0 && n.Expires <= n.SendAfter, n.Late && n.SendAfter+n.Expires > 0:
		return errors.New("it expires before its send_after, or is late and has other times")
	case (n.Kafka || n.Overtaken || n.Late || n.Expires > 0) && slices.ContainsFunc(n.Then, func(s Step) bool { return s.Do == Mistake }):
		return errors.New("a mistake has one right answer only after a request by HTTP that does not expire and was not overtaken")
	}
	return cmp.Or(n.messageProblem(), n.transactionsProblem())
}

// Request returns the request that begins now.
func (n Notification) Request(booking string) targets.Notification {
	now := time.Now().Round(time.Millisecond)
	in := func(d Duration) time.Time {
		if d == 0 {
			return time.Time{}
		}
		return now.Add(d.D())
	}
	terms := evidence.Terms{SMS: n.SMS, Urgent: n.Urgent, Way: n.way(), SendAfter: in(n.SendAfter), ExpiresAt: in(n.Expires)}
	if n.Late {
		terms.ExpiresAt = now.Add(-time.Minute)
	}
	return targets.Notification{Key: n.Key, To: n.To, Terms: terms, Booking: booking, Attachment: n.Attachment, OneBatch: n.OneBatch, UserMessage: n.UserMessage}
}

// Notify makes the calls of one notification, until one has no answer. booking is "" unless it is a reminder.
func (c *Clients) Notify(ctx context.Context, n Notification, booking string, intended int64) {
	asked := n.Request(booking)
	steps := append([]Step{{Do: Confirm, Transaction: n.Transaction}}, n.Then...)
	if n.Overtaken {
		steps = slices.Insert(steps, 0, Step{Do: Cancel})
	}
	if n.OneBatch && booking == "" { // so that the history has the cancellation as an operation too
		steps = append(steps, Step{Do: Cancel})
	}
	for _, s := range steps {
		if !sleep.For(ctx, s.After.D()) {
			return
		}
		asked.Transaction = targets.Transaction{Open: s.Open.D(), Rollback: s.Rollback}
		var err error
		if s.Do == Replace {
			asked, err = c.replace(ctx, asked, s.Replacement)
		} else {
			err = c.notifyStep(ctx, asked, s.Do, intended)
		}
		if err != nil && s.Do != Mistake && !s.Rollback {
			return
		}
		intended = 0
	}
}

func (c *Clients) notifyStep(ctx context.Context, n targets.Notification, do Deed, intended int64) error {
	target := c.parts.Requests
	o := evidence.Op{Name: evidence.OpNotify, Key: n.DedupeKey(), Recipient: n.To, Terms: n.Terms, Intended: intended}
	caller := c.clientFor(n.Transaction)
	call := target.Notify
	switch do {
	case Cancel:
		o.Name = string(Cancel)
	case Ask:
		o.Name = string(Ask)
		if o.Terms.Way == evidence.ByKafka {
			o.Terms.Way = evidence.ByHTTP
		}
	case Mistake:
		o.Name, caller.Calls, call = "refusal", 1, target.NotifyWrongly
		o.Terms.Way = evidence.ByHTTP
	case ConfirmElsewhere:
		o.Terms.Way = c.otherWay(n.Terms.Way)
	case SendAgain:
		n.Terms.Way = evidence.ByHTTP
		awaitKnown(ctx, target, n)
		if err := c.notifyStep(ctx, n, Cancel, 0); err != nil {
			return err
		}
		o.Terms = evidence.Terms{SMS: n.Terms.SMS, Urgent: n.Terms.Urgent, Way: evidence.ByCommand}
	}
	return caller.Operate(ctx, o, func(ctx context.Context, o *evidence.Op) { call(ctx, o, n) })
}

// awaitKnown waits until the mail service has read the request, at most for [whenBound].
func awaitKnown(ctx context.Context, target *targets.Requests, n targets.Notification) {
	ctx, cancel := context.WithTimeout(ctx, whenBound)
	defer cancel()
	for o := (evidence.Op{Name: string(Ask)}); o.Outcome != evidence.OpOK && sleep.For(ctx, RetryPause); {
		target.Notify(ctx, &o, n)
	}
}

// ReminderNotification is the notification that a customer's booking asks for.
func (b Booking) ReminderNotification() Notification {
	n := Notification{Key: "reminder-" + b.ID, To: "reminded-" + b.ID + "@customers.test", SendAfter: b.Reminder}
	n.Kafka = len(b.Then)%2 == 1
	return n
}

// wantsOwnMessages reports a plan with messages beside the emails of its bookings.
func (p Plan) wantsOwnMessages() bool {
	return len(p.Notifications) > 0 || slices.ContainsFunc(p.DuringFaults, func(b Booking) bool { return b.Phone != "" || b.Reminder > 0 })
}

// announce tells the target which customers want an SMS.
func (c *Clients) announce(p Plan) error {
	if !p.wantsOwnMessages() {
		return nil
	}
	if c.parts.Requests == nil {
		return fmt.Errorf("%s sends only the emails of bookings", c.target.Name())
	}
	for _, b := range p.DuringFaults {
		if b.Phone == "" {
			continue
		}
		if c.parts.Bookings == nil {
			return fmt.Errorf("%s sends no SMS", c.target.Name())
		}
		c.parts.Bookings.BySMS(b.ID, b.Phone, b.NoEmail)
	}
	return nil
}

// MayExpire counts the notifications that need not arrive, although nobody cancels them.
func (p Plan) MayExpire() (count int) {
	for _, n := range p.Notifications {
		count += btoi((n.Late || n.Expires > 0) && !slices.ContainsFunc(n.Then, func(s Step) bool { return s.Do == Cancel || s.Do == SendAgain }))
	}
	return count
}
