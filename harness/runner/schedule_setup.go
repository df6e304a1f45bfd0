package runner

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify/scenariocheck"
)

// MustSetup translates the schedule of a built-in scenario. It panics if the schedule cannot run: a test draws them all.
func (s Schedule) MustSetup() Setup {
	if err := s.problem(); err != nil {
		panic(err)
	}
	setup := s.withCampaign().WithSeed(s.Seed).setup()
	setup.Schedule = &s
	return setup
}

// setup translates a schedule that has its campaign and its customers.
func (s Schedule) setup() Setup {
	system := s.system()
	limitedThroughout := slices.ContainsFunc(s.Faults, func(f Scheduled) bool { return f.Throughout })
	setup := Setup{
		Seed:     s.Seed,
		Minimums: evidence.Minimums{Confirmed: 1, Faults: len(s.Faults)},
		// Which emails a fault may keep from their customers is for the other checks.
		Undelivered:        func(Plan) int { return len(s.Customers) },
		Checks:             s.checks(),
		Adjust:             s.plan,
		Quiesce:            90 * time.Second,
		FaultsUntilSettled: s.Faults.Needs(faults.NeedsSettling) || (limitedThroughout && !s.isStopped()),
		MeasureCPU:         slices.Contains(s.Checks, scenariocheck.IdleWhileRefused) || slices.Contains(s.Checks, scenariocheck.NoHotLoop),
		p95Limit:           s.p95Limit(),
	}
	if s.SendDeadline != 0 {
		setup.Quiesce = max(setup.Quiesce, system.StuckAfter())
	}
	if s.DefaultSettings || len(s.RetryDelays) > 0 {
		// An email counts as stalled after twice the longest retry delay.
		setup.Quiesce += 2 * slices.Max(system.RetryDelays)
	}
	if slices.Contains(s.Checks, "backlog-present") {
		setup.MarketingWaiting = scenariocheck.FloodMails
	}
	if s.WholeCampaign && !s.DefaultSettings {
		system.SweepGrace = max(system.SweepGrace, time.Minute)
	} else if s.slowsMarketing() {
		// Marketing waits for its rate limit, and the sweeper cannot know for how long.
		if !s.NoSweeper {
			system.SweepGrace = max(system.SweepGrace, time.Minute)
		}
		system.Env["NOTIFYD_MARKETING_RATE"] = "200"
		if s.Marketing < scenariocheck.FloodMails {
			maps.Copy(system.Env, map[string]string{
				"NOTIFYD_MARKETING_RATE": fmt.Sprint(scenariocheck.SlowMarketing), "NOTIFYD_MARKETING_CONSUMERS": "1", "NOTIFYD_MARKETING_PARALLEL": fmt.Sprint(scenariocheck.SlowWorkers),
			})
		}
	}
	system.NeedsSweeper = s.Faults.Needs(faults.NeedsDesk) || slices.ContainsFunc(s.Faults, s.losesMessages)
	if s.Marketing > 0 {
		setup.FaultNames = []string{faults.FloodName}
	}
	for _, f := range s.Faults {
		setup.FaultNames = append(setup.FaultNames, f.Name)
		if f.Name == FaultDomain && !s.DefaultSettings {
			system.ReplyDeadline = faults.DomainStall * 3 / 2
		}
		maps.Copy(system.Env, scheduledKind(f.Name).Settings)
	}
	s.withRoomForLimits(&system)
	s.withRoomForFaults(&system)
	setup.System = system
	s.Reconcile.Apply(&setup)
	s.withOwnMessages(&setup)
	setup.Faults = func(env *Env) []faults.Fault { return env.scheduled(s) }
	s.behindMarketing(&setup)
	s.withLoad(&setup)
	s.withWholeCampaign(&setup)
	s.Minimums.apply(&setup)
	setup.Quiesce = cmp.Or(s.QuiesceLimit.D(), setup.Quiesce)
	return setup
}

// system returns the configuration that the schedule asks for, without what its faults and its marketing need.
func (s Schedule) system() (system System) {
	switch {
	case !s.DefaultSettings:
		system = FastSystem()
		if s.mayRemoveDeadLetters() {
			system.DLQSyncEvery = 2 * time.Second
		}
		system.Env = map[string]string{}
	case s.Monolith:
		system = MonolithdDefaults()
	default:
		system = NotifydDefaults()
	}
	system.Proxies = s.breaksAServer() || s.Faults.Needs(faults.NeedsProxies)
	system.WatchReadiness = s.InTurn
	system.Backup = s.Backup
	system.OverLimit = s.OverLimit
	system.Monolith = s.Monolith
	system.WakeUps = s.WakeUps
	system.Login = s.Login
	system.OAuth = s.OAuth
	system.MailServices = 2
	if s.OneSender {
		system.MailServices = 1
	}
	system.BookingServices = system.MailServices
	system.BounceEmails = s.Faults.has(faults.ReportsName)
	if s.NoSweeper {
		maps.Copy(system.Env, WithoutSweeper())
	}
	s.withThresholds(&system, s.Faults)
	s.withConfiguration(&system)
	return system
}

// breaksAServer reports whether a fault is aimed at Postgres, RabbitMQ or Kafka. Only those use the proxies, which
// take CPU time from the system and delay each of its round trips.
func (s Schedule) breaksAServer() bool {
	return slices.ContainsFunc(s.Faults, func(f Scheduled) bool {
		kind := scheduledKind(f.Name)
		usesTrigger := f.Name == faults.CancelRejectedName
		if usesTrigger || (s.InTurn && actsOnServerItself(kind)) {
			return false
		}
		return kind.Breaks(evidence.Postgres) || kind.Breaks(evidence.RabbitMQ) || kind.Breaks(evidence.Kafka)
	})
}
