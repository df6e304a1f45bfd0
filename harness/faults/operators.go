package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"mailproof/harness/overdue"
	"mailproof/internal/sleep"
)

// Runbook is what an operator needs to follow the runbooks of the pipeline.
type Runbook interface {
	// Command runs a command of bookingd or notifyd beside the service, and returns what it prints.
	Command(ctx context.Context, service string, args ...string) ([]byte, error)
	// WriteRefusedEvent writes an event that Kafka always rejects into the outbox. There is one
	// event for a name, however often it is called.
	WriteRefusedEvent(ctx context.Context, name string) error
	// DeadEvent reports whether that event is dead, and has its alert.
	DeadEvent(ctx context.Context, name string) (bool, error)
}

const (
	// handled is how many emails or bookings an operator takes one by one. Each costs a process.
	handled       = 3
	operatorPause = 300 * time.Millisecond
)

var audited = []string{"--actor", "mailproof", "--why", "a drawn fault"}

// operator repeats a command that fails. When ctx ends, it keeps the last error and repeats nothing more.
type operator struct {
	ctx context.Context
	on  Runbook
	err error
}

// operates is the [Kind.Make] of a fault that is the work of an operator.
func operates(work func(*operator, Site, Params) Witness) maker {
	return func(s Site, p Params) Outage {
		return Outage{Target: "operators", Inject: func(ctx context.Context) (Witness, error) {
			o := &operator{ctx: ctx, on: s.Runbook}
			w := work(o, s, p)
			return w, o.err
		}}
	}
}

// until repeats try, because another fault may have stopped what it needs.
func (o *operator) until(try func() error) {
	for o.err == nil {
		err := try()
		if err == nil {
			return
		}
		if !sleep.For(o.ctx, operatorPause) {
			o.err = err
		}
	}
}

// untilSystem is [operator.until] for something that the system under test must do.
func (o *operator) untilSystem(try func() error) {
	if o.err != nil {
		return
	}
	wait := overdue.Begin(overdue.Response)
	o.until(try)
	o.err = wait.Ended(o.ctx, o.err)
}

func (o *operator) run(service string, args ...string) (out []byte) {
	o.untilSystem(func() (err error) {
		out, err = o.on.Command(o.ctx, service, args...)
		return err
	})
	return out
}

// list returns a field of the first entries that a command prints with --json.
func (o *operator) list(field, service string, args ...string) (values []string) {
	var entries []map[string]any
	if out := o.run(service, append(args, "--json")...); o.err == nil {
		o.err = json.Unmarshal(out, &entries)
	}
	for _, e := range entries[:min(handled, len(entries))] {
		values = append(values, fmt.Sprint(e[field]))
	}
	return values
}

// discardThenReplay leaves no email discarded, so each DEAD email still has its dead letter at the end.
func discardThenReplay(o *operator, _ Site, _ Params) Witness {
	keys := o.list("dedupe_key", "notifyd", "dlq", "list", "--type", "ticket", "--older-than", "1ms")
	for i, key := range keys {
		o.run("notifyd", slices.Concat([]string{"dlq", "discard", "--key", key}, audited)...)
		if i == 0 {
			o.run("notifyd", "dlq", "inspect", key)
			o.run("notifyd", "dlq", "replay", "--all", "--dry-run", "--actor", "mailproof")
			o.run("notifyd", slices.Concat([]string{"dlq", "discard", "--all", "--dry-run"}, audited)...)
			o.run("notifyd", "dlq", "list", "--limit", "1")
		}
		o.run("notifyd", slices.Concat([]string{"dlq", "replay", "--key", key, fmt.Sprintf("--render-anew=%t", i == 1)}, audited)...)
	}
	return counted(len(keys), "DEAD emails were discarded, and then replayed")
}

func reEmit(o *operator, s Site, _ Params) Witness {
	bookings := s.Confirmed(cancelling)
	if len(bookings) == 0 {
		return Witness{}
	}
	o.run("bookingd", append([]string{"re-emit", "--"}, bookings...)...)
	o.run("bookingd", "re-emit", "--unanswered", "--older-than", "1ms")
	o.run("bookingd", "outbox", "find", "--", bookings[0])
	// Not repeated: the booking has no email if another fault made the relay give its event up.
	_, _ = o.on.Command(o.ctx, "notifyd", "trace", "--", bookings[0])
	return counted(len(bookings), "bookings got their event again")
}

// reviveRefused waits twice until the relay has given the event up.
func reviveRefused(o *operator, _ Site, p Params) Witness {
	name := "refused:" + p.ID
	awaitDead := func() error {
		dead, err := o.on.DeadEvent(o.ctx, name)
		if err == nil && !dead {
			err = fmt.Errorf("the event %s is not dead with an alert", name)
		}
		return err
	}
	o.until(func() error { return o.on.WriteRefusedEvent(o.ctx, name) })
	o.untilSystem(awaitDead)
	for _, id := range o.list("event_id", "bookingd", "outbox", "dead") {
		// An error can also mean that it worked, and the answer was lost.
		_, _ = o.on.Command(o.ctx, "bookingd", "outbox", "revive", id)
	}
	o.untilSystem(awaitDead)
	return counted(1, "event was given up twice")
}
