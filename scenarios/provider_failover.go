package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

const (
	faultProviderFails, faultProviderSilent = "provider-fails", "provider-silent"
	failsOverAndReturns, failsOverInTime    = "fails-over-and-returns", "fails-over-in-time"

	// failoverLimit is how long an email may take during an outage. The first at a silent primary has silentLimit.
	failoverLimit, silentLimit = 5 * time.Second, 30 * time.Second
	// returnLimit is the 30 s in which the system must return to the primary, and time for emails to show it.
	returnLimit = 40 * time.Second
)

// providerFailover leaves unresolved attempts at both providers. The leases of the first kill expire while
// the primary is down, and those of the later kills when it is back: each time the other provider is in use.
func providerFailover(variants ...runner.Variant) runner.Scenario {
	const kills = 4
	s := runner.Scenario{
		Name:   "provider-failover",
		Title:  "the primary provider loses replies, goes down and returns, while notifyd is killed",
		Proves: []string{"OB-01", "OB-04", "OB-07"}, Variants: variants,
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: kills + 1},
		Checks:     append(runner.EveryEmail(), failsOverAndReturns, runner.ReportsAreRecorded),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 20, Bookings: 3600, PerSecond: 18, UntilFaultsEnd: true},
		Expect:     40 * time.Second,
		FaultNames: []string{faultProviderFails, "killed-after-storing", "killed-before-storing", "mail-service-killed"},
		Faults:     failoverFaults,
	}
	s.System.Backup = true
	s.System.Env = map[string]string{}
	runner.Schedule{Reconcile: runner.ByLog}.AddReconciliation(&s)
	return s
}

func failoverFaults(env *runner.Env) []faults.Fault {
	p, primary := faults.Params{ID: faultProviderFails, Lasts: 10 * time.Second, Wait: returnLimit}, env.Mail.(*smtp.Server)
	awaitPrimary := func(ctx context.Context) error {
		enough, end := primary.Totals().Stored+30, time.Now().Add(returnLimit)
		return infra.Until(ctx, recoveryPoll, func() (bool, error) { return primary.Totals().Stored >= enough || time.Now().After(end), nil })
	}
	atPrimary := faults.Sequence(evidence.Now, awaitPrimary, env.Outage("killed-after-storing", p), env.Outage(faultProviderFails, p))
	atBackup, gap := *env, drawGap(env.Rand("kills"), 0, time.Second)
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
	s := runner.Scenario{
		Name: name, Title: title, Variants: []runner.Variant{runner.AtMostOnce()}, Proves: []string{"M6-01"},
		Minimums: evidence.Minimums{Confirmed: 7}, Checks: slices.Concat(runner.EveryEmail(), runner.FailoverChecks(), []string{failsOverInTime}),
		System: runner.FastSystem(), Load: runner.Load{Baseline: 3, Bookings: 4, PerSecond: 5}, Expect: limit + 20*time.Second, Waits: true,
		Adjust: func(p *runner.Plan, _ *rand.Rand) {
			for i := range p.DuringFaults {
				p.DuringFaults[i].At = runner.Duration(time.Duration(1+2*i)*time.Second + time.Duration(min(i, 1))*limit)
			}
		},
		FaultNames: []string{fault}, FaultsOf: func(runner.Variant) []string { return []string{fault} },
		Faults: func(env *runner.Env) []faults.Fault {
			return faults.Sequence(evidence.Now, nil, env.Outage(fault, faults.Params{ID: fault, Lasts: limit + 8*time.Second + failoverLimit}))
		},
	}
	s.System.Backup, s.System.SendDeadline, s.System.Lease, s.System.SweepGrace = true, 30*time.Second, 45*time.Second, 5*time.Minute
	return s
}

var failsOverAndReturnsCheck = verify.Check{
	Name:      failsOverAndReturns,
	Statement: "The backup carries emails while the primary provider is down, and the primary carries new ones afterwards.",
	Run:       checkFailsOverAndReturns,
}

func checkFailsOverAndReturns(e *verify.Evidence, r *verify.Report) {
	for _, f := range e.Faults {
		for _, outage := range f.Refused {
			byBackup, afterwards := 0, 0
			for _, a := range e.Attempts {
				if m := e.Mails[a.Key]; a.Stored && m != nil && m.Confirmed() {
					byBackup += btoi(a.Backup && a.From > outage.From && a.From < outage.To)
					afterwards += btoi(!a.Backup && m.Ops[0].Call > outage.To)
				}
			}
			r.Measure("emails through the backup during the outage", float64(byBackup), "", fmt.Sprintf("and %d new ones through the primary afterwards", afterwards))
			if r.Looked(len(e.Attempts)); byBackup == 0 {
				r.Missed(outage.From, outage.To, "", "the backup carried no email while the primary was down")
			}
			if afterwards == 0 {
				missedAfter(e, r, f, outage.To, e.End, fmt.Sprintf("the primary carried no new email within %s of its return", returnLimit))
			}
		}
	}
}

var failsOverInTimeCheck = verify.Check{
	Name:      failsOverInTime,
	Statement: fmt.Sprintf("While the primary provider is down, each email arrives within %s. The first one has %s if the provider is silent.", failoverLimit, silentLimit),
	Run:       checkFailsOverInTime,
}

func checkFailsOverInTime(e *verify.Evidence, r *verify.Report) {
	for _, f := range e.Faults {
		for _, s := range samplesOf(e) {
			into, took, limit := time.Duration(s.Intended-f.Start), s.Since(s.Accepted), failoverLimit
			if f.Name == faultProviderSilent && into < silentLimit {
				limit = silentLimit
			}
			if r.Looked(1); into > 0 && took != loadgen.Never {
				r.Measure(fmt.Sprintf("email requested %.0f s into the outage", into.Seconds()), loadgen.Milliseconds(took), "ms", "until a provider had it")
			}
			if into > 0 && took > limit {
				r.Missed(s.Intended, s.Intended+int64(limit), s.Key, "no provider had it within %s", limit)
			}
		}
	}
}
