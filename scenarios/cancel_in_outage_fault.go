package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/faults/proxy"
	"mailproof/harness/runner"
	"mailproof/internal/sleep"
)

const (
	// outageLasts is long enough for every instance to give up its work.
	outageLasts = 45 * time.Second
	// outageReminderAfter counts from before the outage, so the reminders fall due in it.
	outageReminderAfter = 40 * time.Second
	// outageCustomers have a reminder, and all but keptReminders of them cancel. As many buy a ticket during the outage,
	// so that each instance has one to publish: RabbitMQ tells only publishers of its alarm.
	outageCustomers = 24
	keptReminders   = 4
	retriedTickets  = 8
	// eventsAhead of the cancellations wait for a restart, and eventProducers write them.
	eventsAhead    = 3000
	eventProducers = 32
	// outboxTime is what the last cancellation gets to reach Kafka.
	outboxTime = 5 * time.Second
)

// jointOutage is one run of a variant of cancel-in-outage.
type jointOutage struct {
	env        *runner.Env
	kind       string
	customers  *runner.Clients
	instances  []configurable
	begin, end func(context.Context) error
	rerouted   bool             // the instances need a restart to use their proxy
	retried    []runner.Booking // their tickets wait for a retry
}

func outageOfAllInstances(env *runner.Env) faults.Outage {
	j := &jointOutage{env: env, kind: env.Variant.Procedure, customers: runner.NewClients(env.Target, evidence.Now, env.Record)}
	o := faults.Outage{
		Title: faultAllInstancesWait, Target: "every notifyd", Processes: []string{"notifyd-1", "notifyd-2"},
		Prepare: j.prepare, Inject: j.inject,
	}
	for _, name := range o.Processes {
		instance, ok := env.Process(name).(configurable)
		if !ok {
			o.Unavailable = fmt.Errorf("the target has no process %s with settings of its own", name)
			return o
		}
		j.instances = append(j.instances, instance)
	}
	switch j.kind {
	case outageOfPostgres:
		o.Harm = evidence.Breaking(evidence.Down, evidence.Postgres)
		o.Unavailable = j.useProxy(evidence.Postgres)
	case outageOfRabbitMQ:
		o.Harm = evidence.Breaking(evidence.Down, evidence.RabbitMQ)
		o.Unavailable = j.useProxy(evidence.RabbitMQ)
	case outageByAlarm:
		o.Harm = evidence.Breaking(evidence.Stalled, evidence.RabbitMQ)
		cluster := env.Stack.RabbitMQ()
		j.begin = func(ctx context.Context) error { return cluster.Alarm(ctx, cluster.Nodes()[0], true) }
		j.end = func(ctx context.Context) error { return cluster.Alarm(ctx, cluster.Nodes()[0], false) }
	case outageByRestart:
		o.Harm = evidence.Breaking(evidence.Stopped)
		j.begin = j.stopAll
		j.end = j.startAll
	case outageWithSilentBroker:
		o.Harm = evidence.Breaking(evidence.Stopped)
		o.Unavailable = j.addSilentBroker()
		j.begin = j.stopAll
		j.end = j.startAll
	}
	o.Cleanup = j.end
	o.Restore = func(ctx context.Context) (string, error) { return "", j.end(ctx) }
	return o
}

// useProxy lets the outage cut only notifyd's connections, so that bookingd still takes cancellations.
func (j *jointOutage) useProxy(server evidence.Server) error {
	link, err := reroute(j.env, server, j.instances...)
	if err != nil {
		return err
	}
	j.rerouted = true
	j.begin = func(context.Context) error {
		link.Refuse(true)
		if link.Reset() == 0 {
			return fmt.Errorf("notifyd had no connection to %s through the proxy", server)
		}
		return nil
	}
	j.end = func(context.Context) error {
		link.Refuse(false)
		return nil
	}
	return nil
}

// addSilentBroker takes effect at the next start of the instances.
func (j *jointOutage) addSilentBroker() error {
	broker := j.env.Brokers[0]
	link, err := proxy.Start(proxy.Kafka, broker)
	if err != nil {
		return err
	}
	closeWithVariant(j.env, link)
	link.Stall(true)
	silent, _ := link.Addr(broker)
	setting := routes[evidence.Kafka].setting
	for _, p := range j.instances {
		p.Set(setting, silent+","+p.Setting(setting))
	}
	return nil
}

func (j *jointOutage) stopAll(ctx context.Context) error {
	var all errgroup.Group
	for _, p := range j.instances {
		all.Go(func() error { return stopCleanly(ctx, p) })
	}
	return all.Wait()
}

func (j *jointOutage) startAll(ctx context.Context) error {
	var all errgroup.Group
	for _, p := range j.instances {
		all.Go(func() error { return p.Restart(ctx) })
	}
	return all.Wait()
}

func (j *jointOutage) prepare(ctx context.Context) error {
	if j.rerouted {
		if err := errors.Join(j.stopAll(ctx), j.startAll(ctx)); err != nil {
			return err
		}
	}
	if _, err := remindBaseline(ctx, j.env, j.customers, outageReminderAfter); err != nil {
		return err
	}
	if j.kind == outageByAlarm { // the lanes go on draining, so they would send a retry
		return nil
	}
	return j.failFirstAttempts(ctx)
}

// failFirstAttempts returns when some new tickets wait for their retry, which the mail server would accept.
func (j *jointOutage) failFirstAttempts(ctx context.Context) error {
	rule, err := j.env.Mail.AddRule(script.Rule{
		ID: "mailbox-busy", Match: script.Match{Recipient: "retried-*"},
		Action: script.Action{Kind: script.Reply, Stage: smtp.StageRcpt, Code: 450, Enhanced: "4.2.0", Text: "mailbox busy"},
	})
	if err != nil {
		return err
	}
	defer j.env.Mail.RemoveRule(rule)
	j.retried = runner.GroupOfCustomers(j.env, "retried", retriedTickets, 0)
	j.customers.Drive(ctx, evidence.Now(), j.retried, nil)
	awaitUntil(ctx, time.Now().Add(outageReminderAfter), func() bool { return j.retriesWait(ctx) }) // inject looks again
	return ctx.Err()
}

func (j *jointOutage) retriesWait(ctx context.Context) bool {
	return !slices.ContainsFunc(j.retried, func(b runner.Booking) bool {
		state, err := j.env.Site().Desk.State(ctx, j.env.Target.Key(b.ID, 1))
		return err != nil || state != "failed"
	})
}

// inject has no witness if a retry came before the outage.
func (j *jointOutage) inject(ctx context.Context) (faults.Witness, error) {
	if err := j.begin(ctx); err != nil {
		return faults.Witness{}, err
	}
	began := time.Now()
	if !j.retriesWait(ctx) {
		return faults.Witness{}, ctx.Err()
	}
	sold := runner.GroupOfCustomers(j.env, "during", outageCustomers, handoverPace)
	j.customers.Drive(ctx, evidence.Now(), sold, nil) // first, so that each bridge is stuck with a ticket
	if j.kind == outageByRestart || j.kind == outageWithSilentBroker {
		if err := j.repeatEvents(ctx, sold); err != nil {
			return faults.Witness{}, err
		}
	}
	reminded := j.env.Plan.Baseline[keptReminders:]
	for _, b := range slices.Concat(j.retried, reminded) {
		if err := j.customers.Step(ctx, b, runner.Cancel, 1); err != nil {
			return faults.Witness{}, err
		}
	}
	sleep.For(ctx, max(outageLasts-time.Since(began), outboxTime))
	unread, _, err := faults.GroupLag(ctx, j.env.Brokers, j.env.Topic)
	if err != nil || unread == 0 {
		return faults.Witness{}, err
	}
	text := fmt.Sprintf("%d reminders and %d retries were cancelled, and %d events were unread after %.0f s",
		len(reminded), len(j.retried), unread, time.Since(began).Seconds())
	return faults.Witness{Text: text, Count: 1}, nil
}

func (j *jointOutage) repeatEvents(ctx context.Context, bookings []runner.Booking) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(eventProducers)
	for i := range eventsAhead {
		all.Go(func() error { return j.customers.Step(ctx, bookings[i%len(bookings)], runner.ConfirmAgain, 1) })
	}
	return all.Wait()
}
