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

const (
	// stalledShare: one ticket in so many goes to the domain that stalls.
	stalledShare = 4
	// slowDot is the delay after the final dot. It is shorter than the sender's limit for that
	// reply, and longer than its other limits.
	slowDot = 5 * time.Second
)

// stalledDomain lets the mail server stall for the recipients of one domain: for some at RCPT, for the
// others after the final dot, after which it accepts the email. Meanwhile it rejects the sender of
// marketing. Tickets to other domains stay fast, and each email arrives once.
func stalledDomain() runner.Scenario {
	return runner.Scenario{
		Name:     "stalled-domain",
		Title:    "the mail server stalls for one domain, and rejects the marketing lane",
		Proves:   []string{"AC6", "M6-01"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Setup:    stalledDomainSetup,
		Expect:   40 * time.Second,
	}
}

func stalledDomainSetup(runner.Variant, uint64) runner.Setup {
	s := runner.Setup{
		Minimums: evidence.Minimums{Confirmed: 300, Faults: 3},
		Checks:   append(runner.EveryEmail(), scenariocheck.OthersStayFast),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 20, Bookings: 300, PerSecond: 25},
		Adjust: func(p *runner.Plan, _ *rand.Rand) {
			for i := range p.DuringFaults {
				if i%stalledShare == 0 {
					p.DuringFaults[i].Recipient = fmt.Sprintf("%s%04d@stalled.test", []string{"rcpt", "dot"}[i/stalledShare%2], i+1)
				}
			}
		},
		FaultNames: []string{faults.FloodName, "marketing-rejected", runner.FaultDomain},
	}
	s.System.ReplyDeadline = 3 * slowDot
	// Marketing waits while its lane is rejected.
	s.System.SweepGrace = time.Minute
	s.Faults = func(env *runner.Env) []faults.Fault {
		return []faults.Fault{
			runner.NewFlooding(env, 200, 0),
			&faults.MailRules{Title: "marketing-rejected", Server: env.Mail, Only: []string{"*@subscribers.test"}, Rules: []script.Rule{{
				// Each connection is good for one email, so that the lane opens and closes.
				ID: "marketing-rejected", Match: script.Match{Client: "*.marketing-*", Message: script.From(2)},
				Action: script.Action{Kind: script.Reply, Stage: smtp.StageMail, Code: 530},
			}}},
			&faults.MailRules{Title: runner.FaultDomain, Server: env.Mail, Only: []string{"*@stalled.test"}, Rules: []script.Rule{
				{ID: "stalls-at-rcpt", Match: script.Match{Recipient: "rcpt*@stalled.test"}, Action: script.Action{Kind: script.Hang, Stage: smtp.StageRcpt}},
				{ID: "slow-after-dot", Match: script.Match{Recipient: "dot*@stalled.test"}, Action: script.Action{Kind: script.Delay, Stage: smtp.StageDot, For: script.Duration(slowDot)}},
			}},
		}
	}
	return s
}
