package scenarios

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// Needs is a set of things without which a fault of a schedule cannot work.
type Needs uint16

const (
	NeedsPipeline Needs = 1 << iota // a booking service or a broker, which monolithd has not
	NeedsSMTP
	NeedsHTTP
	NeedsAttempt  // it affects an email only while that is sent
	NeedsServers  // it stops a server or measures times, so no other schedule may run meanwhile
	NeedsDead     // it affects only emails that are DEAD
	NeedsDuration // it uses [Scheduled.Lasts]
	NeedsShare    // it uses [Scheduled.Share]
)

// FaultNeeds reports whether a fault of [ScheduledFaults] needs one of these.
func FaultNeeds(name string, one Needs) bool { return scheduledFaults[name].needs&one != 0 }

// ScheduledFaults returns the names of the faults that a [Schedule] can have.
func ScheduledFaults(monolith bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(scheduledFaults)), func(name string) bool {
		return monolith && FaultNeeds(name, NeedsPipeline|NeedsHTTP)
	})
}

type scheduledFault struct {
	needs  Needs
	outage func(in injection) faults.Outage
}

// injection is one fault of a schedule that runs.
type injection struct {
	*Env
	id    string // no other fault of the schedule has it
	lasts time.Duration
	share float64
}

var scheduledFaults = withProxyFaults(map[string]scheduledFault{
	"booking-service-killed": {NeedsPipeline, func(in injection) faults.Outage { return faults.Killed(in.Process("bookingd-1")) }},
	"mail-service-killed":    {0, func(in injection) faults.Outage { return faults.Killed(in.Sender()) }},
	"mail-service-paused":    {NeedsDuration, func(in injection) faults.Outage { return faults.Paused(in.Sender(), in.lasts) }},
	"mail-service-stopped":   {0, func(in injection) faults.Outage { return faults.Ended("", in.stoppable(in.Sender().Name())) }},
	"killed-before-storing":  killedAt(smtp.StageData),
	"killed-after-storing":   killedAt(smtp.StageStored),
	"paused-before-dot": {NeedsSMTP | NeedsAttempt | NeedsDuration, func(in injection) faults.Outage {
		return faults.AtStage(in.Mail, smtp.StageData, whenBound, in.Sender(), func(p faults.Pausable) faults.Outage { return faults.Paused(p, in.lasts) })
	}},

	"mail-server-down":  {NeedsSMTP | NeedsAttempt | NeedsDuration, func(in injection) faults.Outage { return faults.MailServerDown(in.Mail, in.lasts) }},
	"reply-lost":        mailRule(0, script.Action{Kind: script.Drop, Stage: smtp.StageStored}),
	"reply-late":        mailRule(0, script.Action{Kind: script.Delay, Stage: smtp.StageStored, For: Duration(lateReply)}),
	"rejected-451":      mailRule(NeedsSMTP, script.Action{Kind: script.Reply, Stage: smtp.StageDot, Code: 451}),
	"rejected-550":      mailRule(NeedsSMTP, script.Action{Kind: script.Reply, Stage: smtp.StageRcpt, Code: 550}),
	"stalls-at-rcpt":    mailRule(NeedsSMTP, script.Action{Kind: script.Hang, Stage: smtp.StageRcpt}),
	"closes-before-dot": mailRule(NeedsSMTP, script.Action{Kind: script.Drop, Stage: smtp.StageBody}),
	faults.ThrottleName: mailRule(NeedsHTTP, script.Action{Kind: script.Rate, Stage: resendapi.StageRequest, Limit: 1, For: Duration(throttleWindow)}),

	faultDomain: {NeedsPipeline | NeedsSMTP | NeedsAttempt | NeedsServers, injection.stallDomain},

	"dead-replayed": {NeedsPipeline | NeedsSMTP | NeedsDead, func(in injection) faults.Outage {
		return faults.Outage{Target: "operators", Inject: in.replayTwice}
	}},
	faultExpires: {NeedsPipeline, func(in injection) faults.Outage {
		return faults.Outage{Target: "campaign", Inject: in.expiringCampaign}
	}},
	"rabbitmq-binding-removed": {NeedsPipeline, func(in injection) faults.Outage {
		o := repeated(faults.TopologyRemoved(in.cluster(), "", "notify.x", "notify.ticket.*"))
		// The system notices it with the next new email, so there must be one.
		o.Restore = func(ctx context.Context) (string, error) {
			in.confirm(ctx, 1, "customers.test")
			return "", nil
		}
		return o
	}},
	"malformed-events": {NeedsPipeline, func(in injection) faults.Outage {
		topic, records := in.Target.(inner), malformedRecords(in.Rand(in.id), bookingEvent())
		return events(len(records), func(ctx context.Context, n int) (string, error) {
			return "", topic.ProduceRecord(ctx, topic.Topic(), fmt.Sprint(n), records[n])
		})
	}},
	"old-events": {NeedsPipeline, func(in injection) faults.Outage { return events(5, in.oldEvent) }},

	"postgres-stalled": {NeedsDuration, func(in injection) faults.Outage {
		return faults.Stalled("Postgres", in.Proxies.Postgres, in.lasts, false)
	}},
	"postgres-killed": {NeedsServers | NeedsDuration, func(in injection) faults.Outage {
		return faults.ServerKilled("", in.Stack.Postgres(), in.lasts, faults.PostgresRefuses(in.Stack.Postgres()))
	}},
	"kafka-killed": {NeedsPipeline | NeedsServers | NeedsDuration, func(in injection) faults.Outage {
		return faults.ServerKilled("", in.Stack.Kafka(), in.lasts, faults.KafkaRefuses(in.Brokers))
	}},
	"rabbitmq-leader-killed": {NeedsPipeline | NeedsServers | NeedsDuration, func(in injection) faults.Outage {
		return faults.LeaderKilled(in.cluster(), faults.For(in.lasts))
	}},
})

func withProxyFaults(all map[string]scheduledFault) map[string]scheduledFault {
	for server, needs := range map[string]Needs{"Postgres": 0, "RabbitMQ": NeedsPipeline, "Kafka": NeedsPipeline} {
		all[strings.ToLower(server)+"-connections-cut"] = scheduledFault{needs, func(in injection) faults.Outage {
			return faults.ConnectionsReset(server, in.Proxies.to(server), 2, time.Second)
		}}
		all[strings.ToLower(server)+"-unreachable"] = scheduledFault{needs | NeedsDuration, func(in injection) faults.Outage {
			return faults.Stalled(server, in.Proxies.to(server), in.lasts, true)
		}}
	}
	for _, a := range lostAnswers() {
		a.order.Count = 2
		all[a.name] = scheduledFault{NeedsPipeline, func(in injection) faults.Outage {
			return faults.AnswerLost(a.name, a.server, in.Proxies.to(a.server), a.order, whenBound)
		}}
	}
	return all
}

func killedAt(stage script.Stage) scheduledFault {
	return scheduledFault{NeedsSMTP | NeedsAttempt, func(in injection) faults.Outage {
		return faults.AtStage(in.Mail, stage, whenBound, in.Sender(), func(p faults.Pausable) faults.Outage { return faults.Killed(p) })
	}}
}

func mailRule(needs Needs, action script.Action) scheduledFault {
	return scheduledFault{needs | NeedsAttempt | NeedsDuration | NeedsShare, func(in injection) faults.Outage {
		rule := script.Rule{ID: in.id, Action: action}
		if in.share > 0 {
			rule.Match.Probability = &in.share
		}
		return (&faults.MailRules{Server: in.Mail, Rules: []script.Rule{rule}}).During(in.lasts)
	}}
}

// repeated injects a fault again until that works, because another fault may have stopped what it needs.
func repeated(o faults.Outage) faults.Outage {
	inject := o.Inject
	o.Inject = func(ctx context.Context) (faults.Witness, error) {
		for {
			if w, err := inject(ctx); err == nil || !pause(ctx, retryPause) {
				return w, err
			}
		}
	}
	return o
}

// events puts count events on the topic.
func events(count int, put func(ctx context.Context, n int) (string, error)) faults.Outage {
	n := 0
	return repeated(faults.Outage{Target: "inputs", Inject: func(ctx context.Context) (faults.Witness, error) {
		for ; n < count; n++ {
			if _, err := put(ctx, n); err != nil {
				return faults.Witness{}, err
			}
		}
		return faults.Witness{Text: fmt.Sprintf("Kafka accepted %d events", count), Count: count}, nil
	}})
}

// confirm lets n more customers of a domain book, 100 a second.
func (in injection) confirm(ctx context.Context, n int, domain string) {
	r, more := in.Rand(in.id), make([]Booking, n)
	for i := range more {
		more[i] = Booking{ID: drawUUID(r), Recipient: fmt.Sprintf("%s-%d@%s", in.id, i, domain), At: Duration(i) * Duration(10*time.Millisecond)}
	}
	newClients(in.Target, evidence.Now, in.Record).drive(ctx, evidence.Now(), more, nil)
}

const faultDomain = "one-domain-stalls"

// stallDomain lets the mail server answer slowly for one domain, which has more emails than there are workers.
func (in injection) stallDomain() faults.Outage {
	rule := script.Rule{ID: in.id, Match: script.Match{Recipient: "*@stalled.test"}, Action: script.Action{Kind: script.Delay, Stage: smtp.StageDot, For: Duration(2 * slowDot)}}
	o := (&faults.MailRules{Server: in.Mail, Rules: []script.Rule{rule}, Only: []string{rule.Match.Recipient}}).During(2 * slowDot)
	stall := o.Inject
	o.Inject = func(ctx context.Context) (faults.Witness, error) {
		var booking sync.WaitGroup
		defer booking.Wait()
		booking.Go(func() { in.confirm(ctx, 40, "stalled.test") })
		return stall(ctx)
	}
	return o
}

// replayTwice lets a slow operator replay the DEAD emails, while a fast one does the same again and again.
// A call may fail, because another fault kills the process.
func (in injection) replayTwice(ctx context.Context) (faults.Witness, error) {
	var replayed atomic.Int64
	replay := func(perSecond float64) {
		report, _ := in.Target.(replayer).ReplayDead(ctx, replayAttempts, perSecond)
		replayed.Add(int64(report.Replayed))
	}
	var slow sync.WaitGroup
	slow.Go(func() { replay(0.5) })
	for n := 0; n < 8 && pause(ctx, 500*time.Millisecond); n++ {
		replay(0)
	}
	slow.Wait()
	if n := int(replayed.Load()); n > 0 {
		return faults.Witness{Text: fmt.Sprintf("%d replays", n), Count: n}, nil
	}
	return faults.Witness{}, ctx.Err()
}

const faultExpires = "campaign-expires"

// expiringCampaign submits more marketing than can be sent before it expires, with some readers in
// two spellings. Then it stops another campaign, which must cancel none of these emails.
func (in injection) expiringCampaign(ctx context.Context) (faults.Witness, error) {
	m := newMarketing(in.Env, in.id, "late", 10*slowMarketing)
	for _, to := range m.recipients[:10] {
		m.add(strings.Replace(to, "@subscribers.test", "@SUBSCRIBERS.test", 1))
	}
	if _, err := m.handOver(ctx, time.Now().Add(2*time.Second)); err != nil {
		return faults.Witness{}, err
	}
	w := faults.Witness{Text: fmt.Sprintf("%d marketing emails were accepted", len(m.keys)), Count: len(m.keys)}
	return w, newMarketing(in.Env, "withdrawn-"+in.id, "", 0).stop(ctx)
}

// checkOfFault names what must also hold in a schedule with this fault.
var checkOfFault = map[string]string{
	faults.ThrottleName: "throttle-is-honoured", "malformed-events": eventsAreAlerted, "old-events": eventsAreAlerted,
	faultExpires: "expiry-is-honoured",
}

const eventsAreAlerted = "events-are-alerted"

func checkEventsAreAlerted(c *checking) {
	alerts := map[string]int{}
	for _, a := range c.Final.Alerts {
		alerts[a.Kind] += btoi(!strings.HasPrefix(a.Key, "campaign:"))
	}
	for _, f := range c.Faults {
		if kind := map[string]string{"malformed-events": "event-parked", "old-events": "mail-expired"}[f.Name]; kind != "" {
			if c.looked(f.Count); alerts[kind] < f.Count {
				c.find(verify.Fail, "", fmt.Sprintf("%s: %d events, and %d alerts of kind %s", f.Name, f.Count, alerts[kind], kind))
			}
		}
	}
}

const (
	rateIsLimited = "rate-is-limited"
	// Without a full flood, each mail service may send slowMarketing emails a second. So a small
	// campaign lasts as long as the faults.
	slowMarketing = 10
	// slowWorkers send them. The rate limit saves up one email for each.
	slowWorkers = 8
)

// checkRateIsLimited allows one full bucket more whenever a process starts.
func checkRateIsLimited(c *checking) {
	began := map[string][]int64{} // by process
	for _, a := range c.Attempts {
		if c.looked(1); a.Stored && strings.HasPrefix(a.Key, "campaign:") {
			process, _, _ := strings.Cut(a.Client, ".")
			began[process] = append(began[process], a.From)
		}
	}
	for process, times := range began {
		most := 3.0 * slowWorkers // in the bucket, about to be sent, and sent slowly
		for _, p := range c.Processes {
			most += slowWorkers * float64(btoi(p.Name == process && p.Event == "started"))
		}
		slices.Sort(times)
		ahead := 1.0
		for i := 1; i < len(times) && ahead <= most; i++ {
			ahead = 1 + max(0, ahead-slowMarketing*seconds(times[i]-times[i-1]))
		}
		if ahead > most {
			c.find(verify.Fail, "", fmt.Sprintf("%s was more than %.0f marketing emails ahead of its limit of %d a second", process, most, slowMarketing))
		}
	}
}
