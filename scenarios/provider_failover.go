package scenarios

import (
	"context"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// providerFailover leaves unresolved attempts at both providers. The leases of the first kill expire while
// the primary is down, and those of the later kills when it is back: each time the other provider is in use.
func providerFailover(variants ...runner.Variant) runner.Scenario {
	return runner.Scenario{
		Name:     "provider-failover",
		Title:    "the primary provider loses replies, goes down and returns, while notifyd is killed",
		Proves:   []string{"OB-01", "OB-04", "OB-07"},
		Variants: variants,
		Setup:    providerFailoverSetup,
		Expect:   40 * time.Second,
	}
}

func providerFailoverSetup(runner.Variant, uint64) runner.Setup {
	const kills = 4
	s := runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: kills + 1},
		Checks:     append(runner.EveryEmail(), scenariocheck.FailsOverAndReturns, scenariocheck.ReportsAreRecorded),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 20, Bookings: 3600, PerSecond: 18, UntilFaultsEnd: true},
		FaultNames: []string{faults.ProviderFailsName, "killed-after-storing", "killed-before-storing", "mail-service-killed"},
		Faults:     failoverFaults,
	}
	s.System.Backup = true
	s.System.Env = map[string]string{}
	runner.Reconcile(runner.ByLog).Apply(&s)
	return s
}

func failoverFaults(env *runner.Env) []faults.Fault {
	p := faults.Params{ID: faults.ProviderFailsName, Lasts: 10 * time.Second, Wait: scenariocheck.ReturnLimit}
	primary := env.Mail.(*smtp.Server)
	awaitPrimary := func(ctx context.Context) error {
		enough, end := primary.Totals().Stored+30, time.Now().Add(scenariocheck.ReturnLimit)
		return infra.Until(ctx, recoveryPoll, func() (bool, error) { return primary.Totals().Stored >= enough || time.Now().After(end), nil })
	}
	atPrimary := faults.Sequence(evidence.Now, awaitPrimary, env.Outage("killed-after-storing", p), env.Outage(faults.ProviderFailsName, p))
	atBackup := *env
	gap := faults.Gaps(env.Rand("kills"), 0, time.Second)
	atBackup.Mail = env.Backup
	kill := func(name string, after time.Duration) faults.Outage {
		o := atBackup.Outage(name, p)
		o.Prepare = faults.For(after + gap())
		return o
	}
	return append(atPrimary, faults.Sequence(evidence.Now, nil,
		kill("killed-after-storing", 5*time.Second), kill("killed-before-storing", 0), kill("mail-service-killed", 0))...)
}

// failoverTime sends single emails under the default timeouts, so that no other email finds the outage for them.
func failoverTime(name, title, fault string, limit time.Duration) runner.Scenario {
	return runner.Scenario{
		Name:     name,
		Title:    title,
		Variants: []runner.Variant{runner.AtMostOnce()},
		Proves:   []string{"M6-01"},
		Schedule: func(v runner.Variant, seed uint64) runner.Schedule {
			return failoverTimeSchedule(v, seed, fault, limit)
		},
		Expect: limit + 20*time.Second,
		Waits:  true,
	}
}

func failoverTimeSchedule(v runner.Variant, seed uint64, fault string, limit time.Duration) runner.Schedule {
	customers := drawCustomers(seed, "failover", 4, 5)
	for i := range customers {
		customers[i].At = runner.Duration(time.Duration(1+2*i)*time.Second + time.Duration(min(i, 1))*limit)
	}
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true, Backup: true,
		SendDeadline: shippedDeadline(),
		Baseline:     runner.Baseline{Count: 3, PerSecond: 5},
		Customers:    customers,
		Faults:       []runner.Scheduled{{Name: fault, Lasts: runner.Duration(limit + 8*time.Second + scenariocheck.FailoverLimit)}},
		Minimums:     runner.Minimums{Confirmed: 7, AllDelivered: true},
		Checks:       append(runner.FailoverChecks(), scenariocheck.FailsOverInTime),
	}
}
