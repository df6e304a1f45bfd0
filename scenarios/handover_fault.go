package scenarios

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/faults/proxy"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

const (
	// takeWorkTime is what an instance gets to take the outbox's lock or its partitions. No event can end that wait,
	// because one that lacks a server must take nothing.
	takeWorkTime = 3 * time.Second
	// reminderMargin is for the steps between the request of a reminder and its cancellation.
	reminderMargin = 25 * time.Second
	// handoverPace is the time between two customers, and between two looks at their emails.
	handoverPace = 250 * time.Millisecond
)

// routes has the setting that names each server, and its protocol.
var routes = map[evidence.Server]struct {
	setting  string
	protocol proxy.Protocol
}{
	evidence.Postgres:   {"DATABASE_URL", proxy.Postgres},
	evidence.Kafka:      {"KAFKA_BROKERS", proxy.Kafka},
	evidence.RabbitMQ:   {"AMQP_URLS", proxy.RabbitMQ},
	evidence.MailServer: {"SMTP_ADDR", proxy.Bytes},
}

var loopbackAddress = regexp.MustCompile(`(127\.[\d.]+|localhost):\d+`)

// configurable is a process with settings of its own.
type configurable interface {
	faults.Stoppable
	Setting(name string) string
	Set(name, value string)
}

// handingOver is one run of a [handoverCase].
type handingOver struct {
	handoverCase
	env       *runner.Env
	desk      targets.Desk
	customers *runner.Clients
	victim    configurable
	peer      faults.Stoppable // gets the customers' requests
	proxy     *proxy.Proxy     // between the victim and its server
	reminders []targets.Notification
}

func handoverOutage(env *runner.Env, c handoverCase) faults.Outage {
	victim, ok := env.Process(c.program + "-2").(configurable)
	if !ok {
		return faults.Outage{Title: c.fault(), Unavailable: errors.New("the target has no second process with settings of its own")}
	}
	h := &handingOver{
		handoverCase: c, env: env, desk: env.Site().Desk, customers: runner.NewClients(env.Target, evidence.Now, env.Record),
		victim: victim, peer: stoppableProcess(env, c.program+"-1"),
	}
	o := faults.Outage{Title: c.fault(), Target: victim.Name(), Processes: []string{victim.Name()}, Prepare: h.prepare, Inject: h.inject}
	if c.stops {
		return o
	}
	o.Harm = evidence.Breaking(evidence.Stalled, c.server)
	if c.fromStart {
		o.Harm = evidence.Breaking(evidence.Down, c.server)
	}
	h.proxy, o.Unavailable = reroute(env, c.server, victim)
	o.Cleanup = h.repair
	o.Restore = func(ctx context.Context) (string, error) { return "", h.repair(ctx) }
	return o
}

// reroute gives processes one proxy to a server, from their next start to the end of the variant.
func reroute(env *runner.Env, server evidence.Server, processes ...configurable) (*proxy.Proxy, error) {
	route := routes[server]
	servers := loopbackAddress.FindAllString(processes[0].Setting(route.setting), -1)
	if len(servers) == 0 {
		return nil, fmt.Errorf("%s of %s names no server on loopback", route.setting, processes[0].Name())
	}
	link, err := proxy.Start(route.protocol, servers...)
	if err != nil {
		return nil, err
	}
	closeWithVariant(env, link)
	for _, p := range processes {
		p.Set(route.setting, loopbackAddress.ReplaceAllStringFunc(p.Setting(route.setting), func(server string) string {
			addr, _ := link.Addr(server)
			return addr
		}))
	}
	return link, nil
}

func closeWithVariant(env *runner.Env, link *proxy.Proxy) {
	closeEnv := env.Close
	env.Close = func(ctx context.Context) error { return errors.Join(closeEnv(ctx), link.Close()) }
}

// prepare leaves the victim stopped if the fault begins with its start, and otherwise with its share of the work.
func (h *handingOver) prepare(ctx context.Context) error {
	if err := stopCleanly(ctx, h.victim); err != nil {
		return err
	}
	if !h.fromStart {
		if err := h.victim.Restart(ctx); err != nil {
			return err
		}
		if err := h.offerWork(ctx); err != nil {
			return err
		}
	}
	var err error
	h.reminders, err = remindBaseline(ctx, h.env, h.customers, scenariocheck.HandoverLimit(h.fault())+reminderMargin) // due after the hand-over
	return err
}

// offerWork lets the victim take what it will. bookingd's outbox is free only while the peer restarts.
func (h *handingOver) offerWork(ctx context.Context) error {
	if h.program != "bookingd" {
		return faults.For(takeWorkTime)(ctx)
	}
	if err := stopCleanly(ctx, h.peer); err != nil {
		return err
	}
	sleep.For(ctx, takeWorkTime)
	if err := h.peer.Restart(ctx); err != nil {
		return err
	}
	return faults.For(takeWorkTime)(ctx)
}

func stopCleanly(ctx context.Context, p faults.Stoppable) error {
	if err := p.Terminate(ctx); err != nil {
		return err
	}
	return errorOf(p.AwaitEnd(ctx))
}

// remindBaseline gives each booking of the baseline a reminder.
func remindBaseline(ctx context.Context, env *runner.Env, customers *runner.Clients, after time.Duration) ([]targets.Notification, error) {
	desk := env.Site().Desk
	var reminders []targets.Notification
	for _, b := range env.Plan.Baseline {
		b.Reminder = runner.Duration(after)
		n := b.ReminderNotification().Request(b.ID)
		reminders = append(reminders, n)
		o := evidence.Op{Name: evidence.OpNotify, Key: n.DedupeKey(), Recipient: n.To, Terms: n.Terms}
		if err := customers.Operate(ctx, o, func(ctx context.Context, o *evidence.Op) { desk.Remind(ctx, o, n) }); err != nil {
			return nil, err
		}
	}
	return reminders, nil
}

// inject keeps the fault in place until the peer has done all the work, or has missed its limit.
func (h *handingOver) inject(ctx context.Context) (faults.Witness, error) {
	began := evidence.Now()
	if err := h.breakVictim(ctx); err != nil {
		return faults.Witness{}, err
	}
	first := h.sellTickets(ctx, "during") // before the cancellations, which must get past a ticket that is stuck
	for _, b := range h.env.Plan.Baseline {
		if err := h.customers.Step(ctx, b, runner.Cancel, 1); err != nil {
			return faults.Witness{}, err
		}
	}
	if h.awaitTickets(ctx, first) {
		h.awaitTickets(ctx, h.sellTickets(ctx, "after")) // the victim must not take the work back
	}
	for _, n := range h.reminders {
		awaitUntil(ctx, n.Terms.SendAfter.Add(scenariocheck.TicketP95Limit), func() bool {
			state, err := h.desk.State(ctx, n.DedupeKey())
			return err == nil && !verify.IsUnfinished(state)
		})
	}
	seen := h.witness()
	if h.server == evidence.MailServer { // its ledger cannot show the attempts that ended at the proxy
		seen.Refused = []evidence.Span{{From: began, To: evidence.Now()}}
	}
	return seen, ctx.Err()
}

func (h *handingOver) breakVictim(ctx context.Context) error {
	switch {
	case h.stops:
		return stopCleanly(ctx, h.victim)
	case h.fromStart:
		h.proxy.Refuse(true)
		if err := h.victim.Begin(ctx); err != nil {
			return err
		}
		return h.offerWork(ctx)
	}
	h.proxy.Stall(true)
	return nil
}

func (h *handingOver) sellTickets(ctx context.Context, group string) []runner.Booking {
	bookings := runner.GroupOfCustomers(h.env, group, handoverCustomers, handoverPace)
	h.customers.Drive(ctx, evidence.Now(), bookings, nil)
	return bookings
}

// awaitTickets reports whether the customers were told in time that their tickets were sent.
func (h *handingOver) awaitTickets(ctx context.Context, bookings []runner.Booking) (inTime bool) {
	inTime = awaitUntil(ctx, time.Now().Add(scenariocheck.HandoverLimit(h.fault())), func() bool {
		return !slices.ContainsFunc(bookings, func(b runner.Booking) bool {
			status, err := h.env.Parts.Customer.ReportedStatus(ctx, b.ID)
			return err != nil || status == "pending"
		})
	})
	for _, b := range bookings {
		_ = h.customers.Step(ctx, b, runner.Ask, 1) // the history has its outcome
	}
	return inTime
}

func awaitUntil(ctx context.Context, deadline time.Time, done func() bool) bool {
	for !done() {
		if time.Now().After(deadline) || !sleep.For(ctx, handoverPace) {
			return false
		}
	}
	return true
}

func (h *handingOver) witness() faults.Witness {
	name := h.victim.Name()
	switch {
	case h.stops:
		return faults.Witness{Text: name + " ended after SIGTERM, and was not started again", Count: 1}
	case h.fromStart && h.victim.Running():
		return faults.Witness{Text: fmt.Sprintf("%s ran while its address of %s refused all connections", name, h.server), Count: 1}
	case h.proxy.Stalled() > 0:
		return faults.Witness{Text: fmt.Sprintf("%d messages between %s and %s never arrived", h.proxy.Stalled(), name, h.server), Count: 1}
	}
	return faults.Witness{}
}

func (h *handingOver) repair(ctx context.Context) error {
	h.proxy.Reset()
	h.proxy.Stall(false)
	h.proxy.Refuse(false)
	if !h.fromStart {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, scenariocheck.RecoveryBound)
	defer cancel()
	return h.victim.AwaitReady(ctx)
}
