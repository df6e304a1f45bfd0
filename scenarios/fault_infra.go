package scenarios

import (
	"context"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	recoveryPoll = 100 * time.Millisecond
	// outage is how long a server stays unavailable. It is longer than the clients' reconnect delays.
	outage = 3 * time.Second
)

// infraScenario has what all scenarios with faults in the infrastructure share: tickets arrive
// at a steady pace until the last fault is removed. The faults come in turn, from the catalogue.
func infraScenario(name, title string, faultNames ...string) runner.Scenario {
	s := runner.Scenario{
		Name: name, Title: title,
		Variants:   []runner.Variant{runner.AtLeastOnce()},
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: len(faultNames)},
		Checks:     infraChecks(),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 20, Bookings: 6000, PerSecond: 25, UntilFaultsEnd: true},
		Quiesce:    90 * time.Second,
		Expect:     60 * time.Second,
		FaultNames: faultNames,
		Exclusive:  true,
	}
	s.System.WatchReadiness = true
	s.Faults = func(env *runner.Env) []faults.Fault { return faultsInTurn(env, faultNames, usual) }
	return s
}

// faultsInTurn injects faults of the catalogue with [outagesInTurn].
func faultsInTurn(env *runner.Env, names []string, p faults.Params) []faults.Fault {
	outages := make([]faults.Outage, len(names))
	for i, name := range names {
		outages[i] = env.Outage(name, p)
	}
	return outagesInTurn(env, outages...)
}

// usual is how strongly a scenario injects a fault. Of statements in a crowd, every third loses its answer.
var usual = faults.Params{Lasts: outage, Every: 3, Wait: time.Minute}

// outagesInTurn injects one fault after the other, each when the system has recovered.
func outagesInTurn(env *runner.Env, outages ...faults.Outage) []faults.Fault {
	return faults.Sequence(evidence.Now, func(ctx context.Context) error { return awaitRecovery(ctx, env) }, outages...)
}

// awaitRecovery waits until every process is ready and an email has been delivered since the
// call, at most scenariocheck.RecoveryBound. The check recovers-without-restart finds a system that does not recover.
func awaitRecovery(ctx context.Context, env *runner.Env) error {
	before, end := env.Stored(), time.Now().Add(scenariocheck.RecoveryBound)
	return infra.Until(ctx, recoveryPoll, func() (bool, error) {
		recovered := env.Stored() > before && (env.Unready == nil || len(env.Unready()) == 0)
		return recovered || time.Now().After(end), nil
	})
}

// infraChecks are those of a scenario that breaks the infrastructure.
func infraChecks() []string {
	return append(runner.EveryEmail(), "faults-under-load", "recovers-without-restart", "readiness-follows-outage")
}

const (
	// goneBound limits how long the leader stays unavailable. A new AMQP channel was seen to wait
	// 70 s for a silent leader.
	goneBound = 90 * time.Second
)
