package scenarios

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	faultInstanceCutOff = "instance-loses-server"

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
		return faults.InstanceStoppedName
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

// handover has a variant for each of the [handoverCases]. They have few customers and mostly wait, so several run at once.
func handover() runner.Scenario {
	s := runner.Scenario{
		Name:   "handover",
		Title:  "of two instances with default settings, one stops for good or lacks one of its servers, and the other takes over",
		Proves: []string{"A2-03", "A2-10"},
		Setup:  handoverSetup,
		Expect: time.Minute,
	}
	for _, c := range handoverCases() {
		v := runner.Variant{Policy: runner.AtLeastOnce().Policy, Procedure: c.name()}
		s.Variants = append(s.Variants, v)
	}
	return s
}

func handoverSetup(v runner.Variant, _ uint64) runner.Setup {
	cases := handoverCases()
	c := cases[slices.IndexFunc(cases, func(c handoverCase) bool { return c.name() == v.Procedure })]
	return runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: handoverCustomers, Faults: 1},
		Checks:     append(runner.EveryEmail(), scenariocheck.PeerTakesOver),
		System:     c.system(),
		Load:       runner.Load{Baseline: handoverCustomers, PerSecond: 5},
		FaultNames: []string{c.fault()},
		Faults: func(env *runner.Env) []faults.Fault {
			return faults.Sequence(evidence.Now, nil, handoverOutage(env, c))
		},
		Quiesce: 90 * time.Second, // the second message of an email may wait in the retry queue of one minute
	}
}
