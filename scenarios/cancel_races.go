package scenarios

import (
	"fmt"
	"math/rand/v2"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// cancelRaces lets customers cancel and reopen at every moment of an email's life, while
// others only book. The mail server answers late, so that many cancellations come while
// their email is sent. Messages come in every way, and some cancellations fail or are parked.
// Whether each was honoured is for the checks of every scenario (C-12).
func cancelRaces() runner.Scenario {
	return runner.Scenario{
		Name:      "cancel-races",
		Title:     "customers cancel and reopen at every moment of their email's life",
		Proves:    []string{"C-01", "C-06", "C-07", "C-08", "C-09", "C-10", "C-12", "A2-14", "LAB-C1", "LAB-C2", "LAB-FLAG", "LAB-TOMB", "TRAP-C2-1", "TRAP-C2-2", "TRAP-C2-3", "TRAP-C2-4", "TRAP-C2-6", "TRAP-C2-7"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Setup:     cancelRacesSetup,
		Expect:    45 * time.Second,
		RunsEarly: true,
	}
}

func cancelRacesSetup(runner.Variant, uint64) runner.Setup {
	s := runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: 500, Faults: 2},
		Checks:     append(runner.EveryEmail(), "cancel-is-honoured", scenariocheck.CancelsMeetSends),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 20, Bookings: 500, PerSecond: 25},
		FaultNames: []string{"replies-late", faultCancelRejected},
		Quiesce:    90 * time.Second,
		Adjust: func(p *runner.Plan, r *rand.Rand) {
			for i := range p.DuringFaults {
				if kind := i % 5; kind < 2 { // slow to be accepted, slow to be rejected temporarily
					p.DuringFaults[i].Recipient = fmt.Sprintf("%s%04d@customers.test", []string{"slow", "refused"}[kind], i+1)
				}
				switch {
				case i%10 == 3:
					p.DuringFaults[i].Then = runner.DrawRace(r, false)
				case i%5 != 4: // the others only book
					p.DuringFaults[i].Overtaken, p.DuringFaults[i].Then = runner.DrawChanges(r)
				}
			}
		},
	}
	// On a busy machine the cancellation takes seconds to reach an email that is sent.
	s.System.SendDeadline, s.System.Lease = 6*time.Second, 13*time.Second
	// The late replies hold the workers, so emails wait for longer than a lost message explains.
	s.System.SweepGrace = time.Minute
	s.Faults = func(env *runner.Env) []faults.Fault {
		late := script.Duration(runner.LateReply)
		rejected := env.Outage(faultCancelRejected, faults.Params{ID: faultCancelRejected})
		rejected.Prepare = faults.For(4 * time.Second) // the first cancellations meet no backlog
		return []faults.Fault{&faults.MailRules{Title: "replies-late", Server: env.Mail, Rules: []script.Rule{
			{ID: "accepted-late", Match: script.Match{Recipient: "slow*"}, Action: script.Action{Kind: script.Delay, Stage: smtp.StageDot, For: late}},
			{ID: "rejected-late", Match: script.Match{Recipient: "refused*", Nth: script.First(1)}, Action: script.Action{Kind: script.Delay, Stage: smtp.StageRcpt, For: late}},
			{ID: "rejected", Match: script.Match{Recipient: "refused*", Nth: script.First(1)}, Action: script.Action{Kind: script.Reply, Stage: smtp.StageDot, Code: 451}},
		}}, faults.Sequence(evidence.Now, nil, rejected)[0]}
	}
	return everyWayIn(s, s.Load.Bookings)
}

const faultCancelRejected = "cancellation-rejected"
