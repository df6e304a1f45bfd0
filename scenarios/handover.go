package scenarios

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

const (
	peerTakesOver = "peer-takes-over"

	faultInstanceStopped = "instance-stopped"
	faultInstanceCutOff  = "instance-loses-server"

	// The longest waits that the manual promises: after a clean stop, and beside an instance that lacks a server.
	stopHandoverLimit   = 10 * time.Second
	outageHandoverLimit = time.Minute

	// handoverCustomers is the size of each group of customers. In one run of 4,096, a group has none in the
	// partitions of the instance that fails.
	handoverCustomers = 12
)

// handoverCase is what happens to the second of two instances of a program.
type handoverCase struct {
	program string
	stops   bool // cleanly and for good; otherwise it lacks server
	server  evidence.Server
	// fromStart lets the server refuse it from its start. Otherwise the server falls silent while it holds work.
	fromStart bool
}

func handoverCases() (all []handoverCase) {
	for _, p := range []struct {
		program string
		servers []evidence.Server
	}{
		{"bookingd", []evidence.Server{evidence.Postgres, evidence.Kafka}},
		{"notifyd", []evidence.Server{evidence.Postgres, evidence.Kafka, evidence.RabbitMQ, evidence.MailServer}},
		{"monolithd", []evidence.Server{evidence.Postgres, evidence.RabbitMQ, evidence.MailServer}},
	} {
		all = append(all, handoverCase{program: p.program, stops: true})
		for _, server := range p.servers {
			all = append(all, handoverCase{program: p.program, server: server, fromStart: true}, handoverCase{program: p.program, server: server})
		}
	}
	return all
}

func (c handoverCase) name() string {
	server := strings.ReplaceAll(strings.ToLower(string(c.server)), " ", "-")
	switch {
	case c.stops:
		return c.program + "-stops"
	case c.fromStart:
		return c.program + "-starts-without-" + server
	}
	return c.program + "-loses-" + server
}

func (c handoverCase) fault() string {
	if c.stops {
		return faultInstanceStopped
	}
	return faultInstanceCutOff
}

// system has the default settings of the services, also those that the harness otherwise shortens.
func (c handoverCase) system() runner.System {
	s := runner.NotifydDefaults()
	switch c.program {
	case "bookingd":
		s.BookingServices = 2
	case "notifyd":
		s.MailServices = 2
	case "monolithd":
		s = runner.MonolithdDefaults()
		s.MailServices = 2
		s.WakeUps = c.server == evidence.RabbitMQ
	}
	s.ServiceTime = 0
	s.OwnTemplates = true
	return s
}

func handoverLimit(fault string) time.Duration {
	if fault == faultInstanceStopped {
		return stopHandoverLimit
	}
	return outageHandoverLimit
}

// handover has a variant for each of the [handoverCases]. They have few customers and mostly wait, so several run at once.
func handover() runner.Scenario {
	cases := map[runner.Variant]handoverCase{}
	s := runner.Scenario{
		Name:       "handover",
		Title:      "of two instances with default settings, one stops for good or lacks one of its servers, and the other takes over",
		Proves:     []string{"A2-03", "A2-10"},
		Minimums:   evidence.Minimums{Confirmed: handoverCustomers},
		Checks:     append(runner.EveryEmail(), peerTakesOver),
		System:     handoverCase{}.system(),
		SystemOf:   func(v runner.Variant) runner.System { return cases[v].system() },
		Load:       runner.Load{Baseline: handoverCustomers, PerSecond: 5},
		FaultNames: []string{faultInstanceStopped, faultInstanceCutOff},
		FaultsOf:   func(v runner.Variant) []string { return []string{cases[v].fault()} },
		Faults: func(env *runner.Env) []faults.Fault {
			return faults.Sequence(evidence.Now, nil, handoverOutage(env, cases[env.Variant]))
		},
		Quiesce: 90 * time.Second, // the second message of an email may wait in the retry queue of one minute
		Expect:  time.Minute,
	}
	for _, c := range handoverCases() {
		v := runner.Variant{Policy: runner.AtLeastOnce().Policy, Procedure: c.name()}
		cases[v] = c
		s.Variants = append(s.Variants, v)
	}
	return s
}

var peerTakesOverCheck = verify.Check{
	Name:      peerTakesOver,
	Statement: "While one of two instances is stopped or lacks a server, each ticket is delivered and reported: within 10 s after a clean stop, and otherwise within a minute. A cancellation stops a reminder that is due later than that.",
	Run:       checkPeerTakesOver,
}

func checkPeerTakesOver(e *verify.Evidence, r *verify.Report) {
	for _, f := range injectedFaults(e.History) {
		var longest time.Duration
		for _, key := range e.Keys {
			m := e.Mails[key]
			switch request := runner.FirstAcknowledged(m); {
			case request == nil:
			case request.Name == evidence.OpNotify:
				checkReminderIsStopped(r, f, m)
			case request.Call >= f.Start:
				longest = max(longest, checkTicketIsTakenOver(r, f, m, request.Return))
			}
		}
		r.Measure("longest wait of a ticket", longest.Seconds(), "s", "from its confirmation to the mail server, during "+f.Name)
	}
}

// checkTicketIsTakenOver returns how long the ticket has waited during the fault.
func checkTicketIsTakenOver(r *verify.Report, f evidence.Fault, m *verify.Mail, confirmed int64) time.Duration {
	r.Looked(1)
	limit := handoverLimit(f.Name)
	deadline := confirmed + int64(limit)
	arrived := acceptedAt(m)
	isReportedLate := slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool {
		return runner.Deed(o.Name) == runner.Ask && o.Answer == "pending" && o.Call > deadline
	})
	switch {
	case arrived == 0 || arrived > f.End:
		arrived = f.End
		r.Missed(confirmed, deadline, m.Key, "the ticket was not delivered during %s on %s", f.Name, f.Target)
	case arrived > deadline:
		r.Missed(confirmed, deadline, m.Key, "the ticket waited for %.1f s, and the limit is %s", runner.Seconds(arrived-confirmed), limit)
	case isReportedLate:
		r.Missed(confirmed, deadline, m.Key, "the ticket was delivered, and still reported as pending %s after its confirmation", limit)
	}
	return time.Duration(arrived - confirmed)
}

func checkReminderIsStopped(r *verify.Report, f evidence.Fault, m *verify.Mail) {
	r.Looked(1)
	arrived := acceptedAt(m)
	i := slices.IndexFunc(m.Ops, func(o *evidence.Op) bool { return runner.Deed(o.Name) == runner.Cancel && o.Outcome == evidence.OpOK })
	switch {
	case arrived == 0:
	case i < 0 || arrived < m.Ops[i].Return+int64(handoverLimit(f.Name)):
		r.Find(verify.Invalid, m.Key, "the booking was not cancelled early enough before its reminder")
	default:
		cancelled := m.Ops[i].Return
		r.Missed(cancelled, arrived, m.Key, "the reminder was sent %.1f s after its booking was cancelled", runner.Seconds(arrived-cancelled))
	}
}
