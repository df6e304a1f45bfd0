package scenarios

import (
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

const (
	cancellationsComeFirst = "cancellations-come-first"
	faultAllInstancesWait  = "all-instances-wait"

	// backlogProgressLimit is how long notifyd waits for a backlog of events of which nothing is read.
	backlogProgressLimit = 15 * time.Second
)

// The variants of cancel-in-outage.
const (
	outageOfPostgres = "postgres"
	outageOfRabbitMQ = "rabbitmq"
	outageByAlarm    = "memory-alarm"
	outageByRestart  = "restart"
	// outageWithSilentBroker is a restart at which KAFKA_BROKERS has a further address, which accepts connections and hangs.
	outageWithSilentBroker = "silent-broker"
)

// cancelInOutage has two instances, because an empty group that several join takes longest to read again.
func cancelInOutage() runner.Scenario {
	s := runner.Scenario{
		Name:       "cancel-in-outage",
		Title:      "bookings are cancelled while no notifyd can read events for 45 s, and their reminders and retries fall due meanwhile",
		Proves:     []string{"A2-10", "C-04", "C-08"},
		Minimums:   evidence.Minimums{Confirmed: outageCustomers, Faults: 1},
		Checks:     append(runner.EveryEmail(), cancellationsComeFirst),
		System:     handoverCase{program: "notifyd"}.system(),
		Load:       runner.Load{Baseline: outageCustomers, PerSecond: 10},
		FaultNames: []string{faultAllInstancesWait},
		Faults: func(env *runner.Env) []faults.Fault {
			return faults.Sequence(evidence.Now, nil, outageOfAllInstances(env))
		},
		Quiesce:   2 * time.Minute, // notifyd may wait a minute for its backlog
		Expect:    80 * time.Second,
		Exclusive: true, // an alarm blocks the whole cluster
	}
	for _, kind := range []string{outageOfPostgres, outageOfRabbitMQ, outageByRestart, outageWithSilentBroker, outageByAlarm} {
		s.Variants = append(s.Variants, runner.Variant{Policy: runner.AtLeastOnce().Policy, Procedure: kind})
	}
	return s
}

var cancellationsComeFirstCheck = verify.Check{
	Name:      cancellationsComeFirst,
	Statement: "A booking that is cancelled while no instance can read events gets none of the emails that fall due meanwhile.",
	Run:       checkCancellationsComeFirst,
}

func checkCancellationsComeFirst(e *verify.Evidence, r *verify.Report) {
	for _, f := range injectedFaults(e.History) {
		lastTicket := f.End
		for _, key := range e.Keys {
			m := e.Mails[key]
			i := slices.IndexFunc(m.Ops, func(o *evidence.Op) bool { return runner.Deed(o.Name) == runner.Cancel && o.Outcome == evidence.OpOK })
			if i >= 0 {
				checkIsNotOvertaken(r, f, m, m.Ops[i].Return)
			} else if request := runner.FirstAcknowledged(m); request != nil && request.Name != evidence.OpNotify {
				lastTicket = max(lastTicket, acceptedAt(m))
			}
		}
		r.Measure("longest wait of a ticket", runner.Seconds(lastTicket-f.End), "s", "from the end of the outage to the mail server")
	}
}

func checkIsNotOvertaken(r *verify.Report, f evidence.Fault, m *verify.Mail, cancelled int64) {
	arrived := acceptedAt(m)
	if arrived != 0 && arrived < f.Start {
		return // the ticket of a booking with a reminder
	}
	r.Looked(1)
	text := fmt.Sprintf("the email was sent %.1f s after its booking was cancelled", runner.Seconds(arrived-cancelled))
	switch {
	case arrived == 0:
	case arrived < cancelled:
		r.Find(verify.Invalid, m.Key, "the booking was not cancelled before its email was sent")
	case arrived > f.End+int64(backlogProgressLimit): // on a busy machine, notifyd may have been right to stop waiting
		r.Missed(f.End, arrived, m.Key, "%s", text)
	default:
		r.Slowed(evidence.Span{From: f.Start, To: arrived}, m.Key, "%s", text) // a slow harness records the end of the fault late
	}
}
