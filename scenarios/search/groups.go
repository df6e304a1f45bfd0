package search

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// group is a schedule with all faults of one [faults.Group].
type group struct {
	faults    faults.Group
	variant   string
	marketing int
}

var (
	// opening kills services and loses replies beside marketing, under a policy that allows no duplicate. As in
	// every schedule, some cancellations overtake their confirmations.
	opening = group{faults.GroupKills, "at-most-once", smallFlood}
	// besideTickets has no fault that touches the email of a ticket, so none excuses a late one.
	besideTickets = group{faults.GroupBesideTickets, "at-most-once", smallFlood}
	// ticketQueue stops the queue that holds the bridge up, and otherQueues stops some of the others.
	ticketQueue = group{faults.GroupQueues, "at-least-once", 0}
	otherQueues = group{faults.GroupQueues, "at-most-once", smallFlood}
	// sharedServers is the only group that no other schedule may run beside.
	sharedServers = group{faults.Alone, "at-least-once", 0}
)

// groups hold every fault.
var groups = []group{
	besideTickets,
	{faults.GroupNested, "at-least-once", 0},
	{faults.GroupByHand, "at-most-once", 0},
	{faults.GroupReplies, "at-least-once", 0},
	{faults.GroupInputs, "idempotent-http", 0},
	{faults.GroupAnswers, "at-most-once", 0},
	{faults.GroupKills, "at-least-once", smallFlood},
	{faults.GroupReplies, "at-most-once", smallFlood},
	{faults.GroupBroker, "at-least-once", 0},
	{faults.GroupAfterSending, "at-most-once-http", 0},
	{faults.GroupEachStep, "at-least-once", 0},
	{faults.GroupLease, "at-least-once", 0},
	{faults.GroupOutages, "idempotent", 0},
	{faults.GroupInTurn, "at-least-once", 0},
	{faults.GroupStalls, "at-least-once", smallFlood},
	{faults.GroupOperators, "at-least-once", 0},
	{faults.GroupNested, "at-most-once", smallFlood},
	{faults.GroupLimits, "at-least-once", 0},
	{faults.GroupDamage, "at-least-once", 0},
	{faults.GroupList, "at-most-once-http", 0},
	{faults.GroupFailover, "idempotent", smallFlood},
	opening,
	ticketQueue,
	otherQueues,
	{faults.GroupBacklog, "at-least-once", 0},
	{faults.GroupRepeats, "at-most-once", 0},
	{faults.GroupSweeper, "at-least-once", 0},
	{faults.GroupSilence, "at-least-once", 0},
	{faults.GroupBusy, "at-least-once", 0},
	{faults.GroupScarce, "at-most-once", smallFlood},
	{faults.GroupBlocked, "at-least-once", 0},
	{faults.GroupCutOff, "at-most-once", 0},
	{faults.GroupBackupFails, "at-least-once", 0},
	{faults.GroupPartialOutage, "at-most-once", 0},
	{faults.GroupPauses, "idempotent-http", 0},
	{faults.GroupBudget, "at-most-once", smallFlood},
	sharedServers,
}

// groupOrder begins with [opening], and then the group in which late tickets show. The seed shuffles the others, so
// that short searches try different faults. [sharedServers] is the last, because the others would wait for it.
func groupOrder(seed uint64) []int {
	order := []int{slices.Index(groups, opening), slices.Index(groups, besideTickets)}
	last := slices.Index(groups, sharedServers)
	for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(groups)) {
		if !slices.Contains(order, i) && i != last {
			order = append(order, i)
		}
	}
	return append(order, last)
}

// everyGroup draws the first schedules, from the seed alone, and adds further ones. It sorts the longest to the front, so that none runs on when the others have
// ended. Before them comes the one that runs alone, so that they can start while its reminders wait for Kafka's relay.
func (p *Plan) everyGroup(further ...runner.Schedule) []runner.Schedule {
	earlier := p.Planned
	p.Planned = Coverage{} // or the nests would leave out what an earlier search has tried
	all := make([]runner.Schedule, len(groups))
	for i := range all {
		all[i] = p.Next()
	}
	p.Planned = earlier
	all = append(all, further...)
	length := func(s runner.Schedule) time.Duration {
		if mustRunAlone(s) {
			return math.MaxInt64
		}
		return max(faultsEnd(s), nestsLast(s))
	}
	slices.SortStableFunc(all, func(a, b runner.Schedule) int { return cmp.Compare(length(b), length(a)) })
	return all
}

// has lets people work also while each step is broken, because most statements are only theirs. Reports also come while Postgres is away.
func (g group) has(k faults.Kind) bool {
	switch {
	case g == ticketQueue: // a new leader would start the queue again
		return k.Name == queueStopped
	case k.Group == g.faults || slices.Contains(firstTurns[g.faults], k.Name):
		return true
	case g == opening:
		return k.Name == "reply-lost"
	case g.faults == faults.GroupEachStep:
		return k.Group == faults.GroupByHand
	case g.faults == faults.GroupByHand:
		return k.Group == faults.GroupSettings
	}
	return g.faults == faults.GroupInTurn && k.Name == "reports-arrive"
}

const queueStopped = "rabbitmq-queue-stopped"

// firstTurns has the groups whose faults come one after the other, and the faults with which each begins. The order
// keeps a fault from repairing what an earlier one has left: a new leader of a queue, for example, delivers its
// unacked messages again.
var firstTurns = map[faults.Group][]string{
	faults.GroupInTurn:        {"rabbitmq-connections-silent", "rabbitmq-confirms-nothing", "rabbitmq-stalled"}, // after a stall, the system has left every broken connection
	faults.GroupSilence:       {"mail-database-stalled", "kafka-unreachable"},
	faults.GroupFailover:      {faults.PrimaryStalls, "provider-fails", "mail-database-stalled"}, // a breaker that has tripped would hide the stall
	faults.GroupBusy:          {faults.PrimaryBusy, "rejected-451"},
	faults.GroupScarce:        {faults.ConnectionsScarce},
	faults.GroupBlocked:       {faults.InstanceRefused},
	faults.GroupCutOff:        {faults.InstanceCutOff},
	faults.GroupBackupFails:   {faults.BackupRejectsLogin}, // later, emails would go to the backup too
	faults.GroupPartialOutage: {faults.RecipientThrottled}, // it needs the primary in use
	faults.GroupPauses:        {faults.AccountFailsLate},
	faults.GroupBudget:        {faults.QuotaRenews},
	faults.Alone:              {"one-domain-stalls", "rabbitmq-leader-killed"},
}

// names returns the faults of the group that the schedule can have.
func (g group) names(s runner.Schedule) []string {
	all := scheduled(s.Monolith, func(k faults.Kind) bool { return g.has(k) && s.Allows(k.Name) })
	first := slices.DeleteFunc(slices.Clone(firstTurns[g.faults]), func(name string) bool { return !slices.Contains(all, name) })
	return append(first, slices.DeleteFunc(all, func(name string) bool { return slices.Contains(first, name) })...)
}

const (
	// pastTimers is longer than each timer that [runner.Schedule.DrawThresholds] draws.
	pastTimers = 4500 * time.Millisecond
	// longOutage is so long that a customer cancels in it, and the reminder falls due well after that.
	longOutage = 13 * time.Second
	// pastRestart is longer than the outage of a mail server that a sender takes for a restart.
	pastRestart = 7 * time.Second
	// pastReturn is longer than emails may go on using the backup after the primary has returned.
	pastReturn = 7 * time.Second
)

// withOneSender has the groups in which each end of a process must meet the bridge and the workers, and those whose
// emails must fill the lanes of one process.
var withOneSender = []faults.Group{faults.GroupKills, faults.GroupBacklog, faults.GroupBusy, faults.GroupScarce}

// drawGroup switches the sweeper off, because it would hide a lost message.
func (p *Plan) drawGroup(r *rand.Rand, g group) (s runner.Schedule, met []field) {
	s = runner.Schedule{Variant: g.variant, Marketing: g.marketing, NoSweeper: true}
	if p.Monolith {
		s = runner.Schedule{Variant: g.variant, Monolith: true}
	}
	if g.faults == faults.GroupNested {
		return p.drawNestedGroup(r, s)
	}
	s.OneSender = slices.Contains(withOneSender, g.faults)
	for _, name := range g.names(s) {
		drawn, state := g.drawFault(r, s, name)
		s.Faults = append(s.Faults, drawn...)
		met = append(met, field{name, state})
	}
	return s, met
}

// drawFault returns a fault of the group, behind those that it needs, and the state of the emails that it is to meet.
func (g group) drawFault(r *rand.Rand, s runner.Schedule, name string) (all []runner.Scheduled, state string) {
	state = "PENDING"
	f := drawFaults(r, field{name, state}, faultsWithin*2/3)[0]
	at := func(after, lasts time.Duration) {
		f.When = ""
		f.After = runner.Duration(after)
		if f.Lasts > 0 {
			f.Lasts = runner.Duration(lasts)
		}
	}
	fromStart := func(lasts time.Duration, share float64) {
		f.After = 0
		f.Lasts = runner.Duration(lasts)
		f.Share = share
	}
	switch k := kind(name); {
	case k.Needs&faults.NeedsDead != 0:
		state, f.When = "DEAD", "DEAD"
		f.After = runner.Duration(faultsWithin * 2 / 3)
		if kind(leads[state]).Group != g.faults {
			all = append(all, leading(state, f.After.D()+time.Second, 0.12))
		}
	case k.Needs&faults.NeedsOAuth != 0: // late, because it stops all emails
		at(faultsWithin, 2*time.Second)
		f.When = "SENDING" // the other faults may hold all emails up for longer than it lasts
	case g.faults == faults.GroupInTurn && name == "reports-arrive":
		at(0, 2*time.Second)
		f.While = "postgres-refuses"
	case g.faults == faults.GroupByHand || g.faults == faults.GroupEachStep:
		at(between(r, 0, time.Second).D(), 12*time.Second)
	case g.faults == faults.GroupBesideTickets: // early, so that all is over with the last customer
		at(between(r, time.Second, 2*time.Second).D(), 4*time.Second)
	case g.faults == faults.GroupReplies && f.Lasts == 0: // a backlog comes last: it would keep the other faults from tickets
		at(7*time.Second, 0)
	case g.faults == faults.GroupReplies && k.Needs&faults.NeedsSMS != 0:
		fromStart(8*time.Second, 0.5)
	case name == "stalls-at-dot": // each one occupies a worker, and outlasts the fault
		fromStart(4*time.Second, 0.08)
	case g.faults == faults.GroupReplies:
		fromStart(8*time.Second, 0.12)
	case g == opening && name == "reply-lost": // it outlasts the restarts, in which nothing is sent
		fromStart(18*time.Second, 0.12)
	case g.faults == faults.GroupAfterSending:
		state, f = afterSending(name)
	case firstTurns[g.faults] != nil:
		f = inTurn(s, name)
	case g.faults == faults.GroupLease && k.Effect == evidence.Paused:
		fromStart(11*time.Second, 0) // past the lease
	case g.faults == faults.GroupLease:
		f.Lasts = runner.Duration(3 * time.Second)
	case name == "mail-server-down": // last, because it stops all emails
		at(6*time.Second, pastRestart)
	case name == faults.ProviderRequests: // before the throttle, which would hide it
		at(0, time.Second)
	case name == faults.ProviderParallel: // before the other limits, and while emails take long enough to overlap
		at(0, 2*time.Second)
		all = append(all, leading("SENDING", time.Second, 0.5))
	case name == faults.ProviderRate:
		at(2*time.Second, 3*time.Second)
	case name == faults.ProviderQuota: // last, because it stops all emails
		at(5*time.Second, f.Lasts.D())
	case g.faults == faults.GroupStalls && k.Breaks(evidence.MailServer): // it outlasts the stalls, in which nothing is sent
		fromStart(14*time.Second, 0.2)
	case g == ticketQueue:
		at(2*time.Second, longOutage)
	case g == otherQueues && name == queueStopped:
		return drawStoppedQueues(r, s, f), state
	case g.faults == faults.GroupBacklog && f.Lasts > 0:
		at(3*time.Second, 7*time.Second)
	case g.faults == faults.GroupBacklog: // once while the bridge reads, and once while nobody does
		at(time.Second, 0)
		all = append(all, f)
		at(5*time.Second, 0)
	case g.faults == faults.GroupRepeats && k.Effect == evidence.Killed: // it cuts the callers of the campaign off
		at(between(r, 3500*time.Millisecond, 4500*time.Millisecond).D(), 0)
	case g.faults == faults.GroupRepeats:
		at(3*time.Second, 0)
	case g.faults == faults.GroupSweeper && name == "rabbitmq-messages-lost":
		state, f.When = "FAILED", "FAILED"
		all = append(all, leading(state, faultsWithin, 0.2))
	case outlastsTimers(k):
		f.Lasts = max(f.Lasts, runner.Duration(pastTimers))
	}
	return append(all, f), state
}

// outlastsTimers reports a fault behind which the system waits for one of its timeouts.
func outlastsTimers(k faults.Kind) bool {
	ownServer := k.Breaks(evidence.Postgres) || k.Breaks(evidence.Kafka) || k.Breaks(evidence.RabbitMQ)
	return ownServer && k.Holds()
}

// leading is the fault that brings a share of the emails into a state, from the start on.
func leading(state string, lasts time.Duration, share float64) runner.Scheduled {
	return runner.Scheduled{Name: leads[state], Lasts: runner.Duration(lasts), Share: share}
}

// drawStoppedQueues stops two queues other than that of the tickets, while emails are retried and given up.
func drawStoppedQueues(r *rand.Rand, s runner.Schedule, f runner.Scheduled) []runner.Scheduled {
	all := []runner.Scheduled{leading("FAILED", faultsWithin, 0.3), leading("DEAD", faultsWithin, 0.1)}
	queues := slices.DeleteFunc(s.Queues(), func(queue string) bool { return queue == "q.notify.ticket" })
	for _, i := range r.Perm(len(queues))[:2] {
		f.Queue = queues[i]
		f.Lasts = runner.Duration(pastTimers)
		all = append(all, f)
	}
	return all
}

// inTurn begins a fault when those of the schedule are over. A stall lasts until a client gives its node up.
func inTurn(s runner.Schedule, name string) runner.Scheduled {
	f := runner.Scheduled{Name: name, After: runner.Duration(faultsEnd(s) + time.Second)}
	switch k := kind(name); {
	case name == faults.ConnectionsScarce || name == faults.QuotaReached: // they count from the first email
		f.After = 0
	case name == faults.PrimaryStalls || name == faults.InstanceCutOff: // they need pooled connections
		f.When = "SENT"
	case name == "rejected-451": // too few in a row to trip a breaker
		f.Lasts = runner.Duration(2500 * time.Millisecond)
		f.Share = 0.25
	case k.Group == faults.GroupFailover && len(s.Faults) > 0:
		f.After += runner.Duration(pastReturn)
		f.Lasts = runner.Duration(2 * time.Second)
	case k.Needs&faults.NeedsDuration == 0:
	case k.Effect == evidence.Stalled && k.Needs&faults.NeedsServers == 0 && !k.Breaks(evidence.MailServer):
		f.Lasts = runner.Duration(9 * time.Second)
	case k.Group == faults.GroupInTurn && !k.Breaks(evidence.Postgres):
		f.Lasts = runner.Duration(2 * time.Second)
	default:
		f.Lasts = runner.Duration(pastTimers)
	}
	// On a slow machine, the recovery from an outage takes longer than such a fault lasts.
	if kind(name).Needs&faults.NeedsAttempt != 0 && followsOutage(s) {
		f.When = "SENT"
	}
	return f
}

// followsOutage reports that the latest fault of the schedule keeps the system from one of its own servers.
func followsOutage(s runner.Schedule) bool {
	return len(s.Faults) > 0 && outlastsTimers(kind(s.Faults[len(s.Faults)-1].Name))
}

// faultsEnd is when the last fault that is inside no other is expected to be over.
func faultsEnd(s runner.Schedule) (end time.Duration) {
	for _, f := range s.Faults {
		lasts := cmp.Or(kind(f.Name).Lasts, f.Lasts.D())
		switch k := kind(f.Name); {
		case f.While != "":
			continue
		case k.Needs&faults.NeedsServers != 0 && !k.Breaks(evidence.MailServer):
			lasts += restart
		case lasts == 0:
			lasts = 2 * time.Second
		}
		end = max(end, f.After.D()+lasts)
	}
	return end
}

// turnsLast is how long customers must book, so that each long outage of a schedule meets some. It is 0 without one.
func turnsLast(s runner.Schedule) time.Duration {
	long := []faults.Group{faults.GroupInTurn, faults.GroupSilence, faults.GroupQueues, faults.GroupBacklog, faults.Alone}
	if s.Faults.Needs(faults.NeedsOwnRun) || slices.ContainsFunc(long, func(g faults.Group) bool { return has(s, g) }) {
		return faultsEnd(s)
	}
	return 0
}

func has(s runner.Schedule, g faults.Group) bool {
	return slices.ContainsFunc(s.Faults, func(f runner.Scheduled) bool { return kind(f.Name).Group == g })
}
