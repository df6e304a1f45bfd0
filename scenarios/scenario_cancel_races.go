package scenarios

import (
	"fmt"
	"math/rand/v2"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// cancelRaces lets customers cancel and reopen at every moment of an email's life, while
// others only book. The mail server answers late, so that many cancellations come while
// their email is sent. Messages come in every way, and some cancellations fail or are parked.
// Whether each was honoured is for the checks of every scenario (C-12).
func cancelRaces() Scenario {
	s := Scenario{
		Name:       "cancel-races",
		Title:      "customers cancel and reopen at every moment of their email's life",
		Proves:     []string{"C-01", "C-06", "C-07", "C-08", "C-09", "C-10", "C-12", "A2-14", "LAB-C1", "LAB-C2", "LAB-FLAG", "LAB-TOMB", "TRAP-C2-1", "TRAP-C2-2", "TRAP-C2-3", "TRAP-C2-4", "TRAP-C2-6", "TRAP-C2-7"},
		Variants:   []Variant{atLeastOnce()},
		Minimums:   evidence.Minimums{Confirmed: 500, Faults: 2},
		Checks:     append(everyEmail(), "cancel-is-honoured", cancelsMeetSends),
		System:     fast(),
		Load:       Load{Baseline: 20, Bookings: 500, PerSecond: 25},
		FaultNames: []string{"replies-late", faultCancelRejected},
		Quiesce:    90 * time.Second,
		Expect:     60 * time.Second,
		Adjust: func(p *Plan, r *rand.Rand) {
			for i := range p.DuringFaults {
				if kind := i % 5; kind < 2 { // slow to be accepted, slow to be rejected temporarily
					p.DuringFaults[i].Recipient = fmt.Sprintf("%s%04d@customers.test", []string{"slow", "refused"}[kind], i+1)
				}
				switch {
				case i%10 == 3:
					p.DuringFaults[i].Then = drawRace(r, false)
				case i%5 != 4: // the others only book
					p.DuringFaults[i].Overtaken, p.DuringFaults[i].Then = drawChanges(r)
				}
			}
		},
	}
	// On a busy machine the cancellation takes seconds to reach an email that is sent.
	s.System.SendDeadline, s.System.Lease = 6*time.Second, 13*time.Second
	// The late replies hold the workers, so emails wait for longer than a lost message explains.
	s.System.SweepGrace = time.Minute
	s.Faults = func(env *Env) []faults.Fault {
		late := script.Duration(lateReply)
		rejected := env.outage(faultCancelRejected, faults.Params{ID: faultCancelRejected})
		rejected.Prepare = faults.For(4 * time.Second) // the first cancellations meet no backlog
		return []faults.Fault{&faults.MailRules{Title: "replies-late", Server: env.Mail, Rules: []script.Rule{
			{ID: "accepted-late", Match: script.Match{Recipient: "slow*"}, Action: script.Action{Kind: script.Delay, Stage: smtp.StageDot, For: late}},
			{ID: "rejected-late", Match: script.Match{Recipient: "refused*", Nth: script.First(1)}, Action: script.Action{Kind: script.Delay, Stage: smtp.StageRcpt, For: late}},
			{ID: "rejected", Match: script.Match{Recipient: "refused*", Nth: script.First(1)}, Action: script.Action{Kind: script.Reply, Stage: smtp.StageDot, Code: 451}},
		}}, faults.Sequence(evidence.Now, nil, rejected)[0]}
	}
	return everyWayIn(s, s.Load.Bookings)
}

// lateReply is longer than the way of a cancellation: outbox, Kafka, bridge.
const lateReply = 1500 * time.Millisecond

// drawChanges draws what a customer changes after the confirmation.
func drawChanges(r *rand.Rand) (overtaken bool, then []Step) {
	cancel, soon := Step{After: early(r, 3*time.Second), Do: Cancel}, early(r, time.Second)
	switch r.IntN(10) {
	case 0:
		// The customer cancels late, so only the tombstone of the early cancellation can stop the email.
		return true, []Step{{After: Duration(lateReply), Do: Cancel}}
	case 1, 2:
		return false, []Step{cancel, {After: soon, Do: Reopen}}
	case 3:
		return false, []Step{cancel, {After: soon, Do: Reopen}, {After: soon, Do: CancelAgain}}
	case 4:
		return false, []Step{cancel, {After: soon, Do: ConfirmAgain}}
	case 5:
		return false, []Step{{After: soon, Do: ConfirmElsewhere}, cancel}
	default:
		return false, []Step{cancel, {After: soon, Do: Ask}}
	}
}

const cancelsMeetSends = "cancels-meet-sends"

// checkCancelsMeetSends counts the cancellations that came while their email was sent. Without one, the
// run says nothing about them.
func checkCancelsMeetSends(c *checking) {
	columns, met := verify.DefaultColumns().Mails, 0
	for _, ch := range c.Changes {
		c.looked(1)
		if ch.Table == columns.Table && ch.New[columns.Status] == "SENDING" && isTrue(ch.New[columns.CancelAsked]) && !isTrue(ch.Old[columns.CancelAsked]) {
			met++
		}
	}
	c.measure("cancellations that came while their email was sent", float64(met), "", "")
	if met == 0 {
		c.find(verify.Invalid, "", "no cancellation came while its email was sent")
	}
}

// isTrue reads a boolean as Postgres prints it.
func isTrue(text string) bool { return text == "true" || text == "t" }
