package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	// backlogEvents wait in Kafka when the customers of a fault book. They repeat the cancellations of runner.BacklogBookings.
	backlogEvents = 12_000
	// backlogCustomers book before each fault, and as many during it. Every second booking was cancelled first.
	backlogCustomers = 20
	// backlogSales are two for each fault, and one while an instance is out of the group.
	backlogSales   = 7
	backlogPace    = 50 * time.Millisecond
	backlogTimeout = 2 * time.Minute

	// slowHoldsSQL makes each batch of cancellations take longer by a number of seconds, so that the backlog lasts on any machine.
	slowHoldsSQL = `
CREATE OR REPLACE FUNCTION slow_holds() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(%g); RETURN NULL; END'`
	slowHoldsTriggerSQL = `
CREATE OR REPLACE TRIGGER slow_holds BEFORE INSERT ON cancellation_holds FOR EACH STATEMENT EXECUTE FUNCTION slow_holds()`
	slowHoldsSeconds = 1.2
)

// The faults of event-backlog.
const (
	faultFirstKilled  = "first-killed-in-backlog"
	faultRebalance    = "rebalance-in-backlog"
	faultSecondKilled = "second-killed-in-backlog"
)

// eventBacklog shows that tickets overtake a backlog of events, and that those of cancelled bookings do not. A ticket
// that has overtaken stays cancellable when its partition moves.
func eventBacklog() runner.Scenario {
	return runner.Scenario{
		Name:     "event-backlog",
		Title:    "tickets go ahead of thousands of cancellations in Kafka, but not of their own, while notifyd is killed and the group rebalances",
		Proves:   []string{"A2-10", "C-08", "TRAP-C2-1"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Setup:    eventBacklogSetup,
		Expect:   80 * time.Second,
	}
}

func eventBacklogSetup(runner.Variant, uint64) runner.Setup {
	system := runner.FastSystem()
	system.MailServices = 2
	system.MaxAttempts = deferredAttempts
	for len(system.RetryDelays) < deferredAttempts-1 {
		system.RetryDelays = append(system.RetryDelays, slices.Max(system.RetryDelays))
	}
	return runner.Setup{
		Minimums: evidence.Minimums{Confirmed: 300, Faults: 3},
		Undelivered: func(runner.Plan) int {
			return runner.BacklogBookings + backlogSales*backlogCustomers/2 + deferredTickets
		}, // those cancelled in time
		Checks:     append(runner.EveryEmail(), "cancel-is-honoured", scenariocheck.CancellationsOvertake),
		System:     system,
		Load:       runner.Load{Baseline: 300, PerSecond: 30},
		FaultNames: []string{faultFirstKilled, faultRebalance, faultSecondKilled},
		Faults: func(env *runner.Env) []faults.Fault {
			b := &backlogOfEvents{env: env, customers: runner.NewClients(env.Target, evidence.Now, env.Record)}
			return faults.Sequence(evidence.Now, nil,
				b.outage(faultFirstKilled, "notifyd-1", evidence.Killed, killProcess),
				b.outage(faultRebalance, "notifyd-2", evidence.Stopped, b.cancelAcrossHandover),
				b.outage(faultSecondKilled, "notifyd-2", evidence.Killed, killProcess))
		},
		FaultTimeout: 3 * backlogTimeout,
	}
}

// backlogOfEvents is one run of event-backlog.
type backlogOfEvents struct {
	env       *runner.Env
	customers *runner.Clients
	cancelled []runner.Booking // their cancellations are repeated
}

// disturbance ends a process. It reports whether the backlog has lasted for as long as its story needs.
type disturbance func(context.Context, faults.Stoppable) (lasted bool, err error)

func killProcess(ctx context.Context, p faults.Stoppable) (bool, error) { return true, p.Kill(ctx) }

func (b *backlogOfEvents) outage(name, process string, effect evidence.Effect, disturb disturbance) faults.Outage {
	o := faults.Outage{Title: name, Target: process, Processes: []string{"notifyd-1", "notifyd-2"}, Harm: evidence.Breaking(effect)}
	victim, ok := b.env.Process(process).(faults.Stoppable)
	if !ok {
		o.Unavailable = fmt.Errorf("the target has no process %s", process)
		return o
	}
	o.Prepare = b.prepare
	o.Inject = func(ctx context.Context) (faults.Witness, error) { return b.inject(ctx, name, victim, disturb) }
	o.Cleanup = func(ctx context.Context) error {
		err := b.slowDown(ctx, 0)
		if !victim.Running() {
			err = errors.Join(err, victim.Restart(ctx))
		}
		return err
	}
	return o
}

func (b *backlogOfEvents) prepare(ctx context.Context) error {
	if b.cancelled != nil {
		return nil
	}
	b.cancelled = runner.GroupOfCustomers(b.env, "backlog", runner.BacklogBookings, backlogPace)
	for i := range b.cancelled {
		b.cancelled[i].Overtaken = true
	}
	b.customers.Drive(ctx, evidence.Now(), b.cancelled, nil)
	return b.exec(ctx, fmt.Sprintf(slowHoldsSQL, 0.0)+";"+slowHoldsTriggerSQL)
}

// inject has no witness unless the tickets were stored before half of the backlog was, and the rest has lasted.
func (b *backlogOfEvents) inject(ctx context.Context, name string, victim faults.Stoppable, disturb disturbance) (faults.Witness, error) {
	if err := b.slowDown(ctx, slowHoldsSeconds); err != nil {
		return faults.Witness{}, err
	}
	if err := b.env.ProduceCancellations(ctx, b.cancelled, backlogEvents); err != nil {
		return faults.Witness{}, err
	}
	if err := b.awaitStored(ctx, b.sell(ctx, "before-"+name)); err != nil {
		return faults.Witness{}, err
	}
	unread, _, err := faults.GroupLag(ctx, b.env.Brokers, b.env.Topic)
	if err != nil {
		return faults.Witness{}, err
	}
	lasted, err := disturb(ctx, victim)
	if err != nil {
		return faults.Witness{}, err
	}
	if err := victim.Begin(ctx); err != nil {
		return faults.Witness{}, err
	}
	if err := b.awaitStored(ctx, b.sell(ctx, "after-"+name)); err != nil {
		return faults.Witness{}, err
	}
	if err := b.drain(ctx, victim); err != nil || unread < backlogEvents/2 || !lasted {
		return faults.Witness{}, err
	}
	text := fmt.Sprintf("%d tickets were stored while %d events were unread, and then %s ended", backlogCustomers/2, unread, victim.Name())
	return faults.Witness{Text: text, Count: 1}, nil
}

// sell returns the bookings that must get their ticket.
func (b *backlogOfEvents) sell(ctx context.Context, group string) []runner.Booking {
	bookings := runner.GroupOfCustomers(b.env, group, backlogCustomers, backlogPace)
	for i := range bookings {
		bookings[i].Overtaken = i%2 == 0
	}
	b.customers.Drive(ctx, evidence.Now(), bookings, nil)
	return slices.DeleteFunc(bookings, func(booking runner.Booking) bool { return booking.Overtaken })
}

func (b *backlogOfEvents) awaitStored(ctx context.Context, bookings []runner.Booking) error {
	desk := b.env.Site().Desk
	isMissing := func(booking runner.Booking) bool {
		state, err := desk.State(ctx, b.env.Target.Key(booking.ID, 1))
		return err != nil || state == ""
	}
	return awaitInBacklog(ctx, "the tickets are stored", func() bool { return !slices.ContainsFunc(bookings, isMissing) })
}

func (b *backlogOfEvents) drain(ctx context.Context, victim faults.Stoppable) error {
	if err := b.slowDown(ctx, 0); err != nil {
		return err
	}
	err := awaitInBacklog(ctx, "the backlog is read", func() bool {
		unread, _, err := faults.GroupLag(ctx, b.env.Brokers, b.env.Topic)
		return err == nil && unread == 0
	})
	if err != nil {
		return err
	}
	return victim.AwaitReady(ctx)
}

func awaitInBacklog(ctx context.Context, what string, done func() bool) error {
	wait := overdue.Begin(overdue.Progress)
	if awaitUntil(ctx, time.Now().Add(backlogTimeout), done) || ctx.Err() != nil {
		return ctx.Err()
	}
	return wait.Missed(fmt.Errorf("not within %s: %s", backlogTimeout, what))
}

func (b *backlogOfEvents) slowDown(ctx context.Context, seconds float64) error {
	return b.exec(ctx, fmt.Sprintf(slowHoldsSQL, seconds))
}

// exec runs statements in the database of the emails, which is the target's last.
func (b *backlogOfEvents) exec(ctx context.Context, sql string) error {
	databases := b.env.Target.Databases()
	conn, err := pgx.Connect(ctx, databases[len(databases)-1].URL)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql)
	return errors.Join(err, conn.Close(ctx))
}
