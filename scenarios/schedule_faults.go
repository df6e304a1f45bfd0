package scenarios

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// Needs is a set of things without which a fault of a schedule cannot work.
type Needs uint8

const (
	NeedsPipeline Needs = 1 << iota // a booking service or a broker, which monolithd has not
	NeedsSMTP
	NeedsHTTP
	NeedsAttempt  // it affects an email only while that is sent
	NeedsServers  // it stops a server, so no other schedule may run meanwhile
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

	"malformed-events": {NeedsPipeline, func(in injection) faults.Outage {
		topic, records := in.Target.(inner), malformedRecords(in.Rand(in.id), bookingEvent())
		return events(len(records), func(ctx context.Context, n int) (string, error) {
			return "", topic.ProduceRecord(ctx, topic.Topic(), fmt.Sprint(n), records[n])
		})
	}},
	"old-events": {NeedsPipeline, func(in injection) faults.Outage { return events(5, in.oldEvent) }},

	"postgres-stalled": {NeedsDuration, func(in injection) faults.Outage { return faults.DatabaseStalled(in.Proxies.Postgres, in.lasts) }},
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
	}
	for _, a := range lostAnswers() {
		a.order.Count = 1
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

// events puts count events on the topic. Each is tried again, because another fault may have
// stopped Kafka.
func events(count int, put func(ctx context.Context, n int) (string, error)) faults.Outage {
	return faults.Outage{Target: "inputs", Inject: func(ctx context.Context) (faults.Witness, error) {
		for n := 0; n < count; {
			if _, err := put(ctx, n); err == nil {
				n++
			} else if !pause(ctx, retryPause) {
				return faults.Witness{}, errors.Join(err, ctx.Err())
			}
		}
		return faults.Witness{Text: fmt.Sprintf("Kafka accepted %d events", count), Count: count}, nil
	}}
}

// checkOfFault names what must also hold in a schedule with this fault.
var checkOfFault = map[string]string{
	faults.ThrottleName: "throttle-is-honoured", "malformed-events": eventsAreAlerted, "old-events": eventsAreAlerted,
}

const eventsAreAlerted = "events-are-alerted"

func checkEventsAreAlerted(c *checking) {
	alerts := map[string]int{}
	for _, a := range c.Final.Alerts {
		alerts[a.Kind]++
	}
	for _, f := range c.Faults {
		if kind := map[string]string{"malformed-events": "event-parked", "old-events": "mail-expired"}[f.Name]; kind != "" {
			if c.looked(f.Count); alerts[kind] < f.Count {
				c.find(verify.Fail, "", fmt.Sprintf("%s: %d events, and %d alerts of kind %s", f.Name, f.Count, alerts[kind], kind))
			}
		}
	}
}
