package scenarios

import (
	"context"
	"math/rand/v2"
	"slices"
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
		Setup:    func(runner.Variant, uint64) runner.Setup { return failoverTimeSetup(fault, limit) },
		Expect:   limit + 20*time.Second,
		Waits:    true,
	}
}

func failoverTimeSetup(fault string, limit time.Duration) runner.Setup {
	s := runner.Setup{
		Minimums: evidence.Minimums{Confirmed: 7, Faults: 1},
		Checks:   slices.Concat(runner.EveryEmail(), runner.FailoverChecks(), []string{scenariocheck.FailsOverInTime}),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 3, Bookings: 4, PerSecond: 5},
		Adjust: func(p *runner.Plan, _ *rand.Rand) {
			for i := range p.DuringFaults {
				p.DuringFaults[i].At = runner.Duration(time.Duration(1+2*i)*time.Second + time.Duration(min(i, 1))*limit)
			}
		},
		FaultNames: []string{fault},
		Faults: func(env *runner.Env) []faults.Fault {
			return faults.Sequence(evidence.Now, nil, env.Outage(fault, faults.Params{ID: fault, Lasts: limit + 8*time.Second + scenariocheck.FailoverLimit}))
		},
	}
	s.System.Backup, s.System.SendDeadline, s.System.Lease, s.System.SweepGrace = true, 30*time.Second, 45*time.Second, 5*time.Minute
	return s
}
