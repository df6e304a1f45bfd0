package scenarios

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// lostReply lets the mail server store the email and lose the 250 (T6.7). The connection is
// closed, reset or silent, or an HTTP proxy answers 502. The policy decides what happens next.
// An SMTP server also rejects the next attempt of some emails with 550, and disconnects after
// the 250 of others.
func lostReply() runner.Scenario {
	return runner.Scenario{
		Name:     "lost-reply",
		Title:    "the mail server stores the email, and its 250 is lost",
		Proves:   []string{"OB-01", "OB-03", "OB-04", "OB-07", "M6-16"},
		Variants: []runner.Variant{runner.Idempotent(), runner.AtMostOnce(), runner.AtLeastOnce(), runner.IdempotentHTTP()},
		Minimums: evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:   runner.EveryEmail(),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 30, Bookings: 300, PerSecond: 60},
		Adjust: func(p *runner.Plan, _ *rand.Rand) {
			for i := range p.DuringFaults {
				if kinds := []string{deniedLater, disconnected}; i%10 < len(kinds) {
					p.DuringFaults[i].Recipient = fmt.Sprintf("%s%04d@customers.test", kinds[i%10], i+1)
				}
			}
		},
		// Every email that was drawn must lose its reply before the fault is
		// removed.
		FaultsUntilSettled: true,
		Expect:             35 * time.Second,
		FaultNames:         []string{"lose-250", "smtp-session-ends"},
		FaultsOf: func(v runner.Variant) []string {
			if v.HTTP {
				return []string{"lose-250"}
			}
			return []string{"lose-250", "smtp-session-ends"}
		},
		Faults: func(env *runner.Env) []faults.Fault {
			others := slices.DeleteFunc(recipients(env.Plan.DuringFaults), func(to string) bool {
				return strings.HasPrefix(to, deniedLater) || strings.HasPrefix(to, disconnected)
			})
			lose := func(target string, ways []script.Kind) faults.Fault {
				return faults.NewLose250(env.Mail, target, faults.DrawLosses(env.Rand("lose-250"), others, 0.2, ways))
			}
			if env.Variant.HTTP {
				return []faults.Fault{lose("mail API", faults.OverHTTP())}
			}
			return []faults.Fault{lose("smtp server", faults.OverSMTP()), &faults.MailRules{
				Title: "smtp-session-ends", Server: env.Mail, Rules: sessionEnds(env.Variant.Policy != "at-most-once"),
			}}
		},
	}
}

// The beginnings of the addresses whose emails [sessionEnds] is about.
const (
	deniedLater  = "denied-later"
	disconnected = "disconnected"
)

// sessionEnds are ways in which an SMTP session ends after the server has stored the email. again says
// that the policy makes another attempt if the 250 is lost.
func sessionEnds(again bool) []script.Rule {
	rules := []script.Rule{
		{ID: "closes-after-250", Match: script.Match{Recipient: disconnected + "*"}, Action: script.Action{Kind: script.Drop, Stage: smtp.StageReplied}},
		{ID: "loses-first-250", Match: script.Match{Recipient: deniedLater + "*", Nth: script.Nth(1)}, Action: script.Action{Kind: script.Drop, Stage: smtp.StageStored}},
	}
	if again {
		rules = append(rules, script.Rule{
			ID: "rejects-next-attempt", Match: script.Match{Recipient: deniedLater + "*", Nth: script.From(2)},
			Action: script.Action{Kind: script.Reply, Stage: smtp.StageRcpt, Code: 550},
		})
	}
	return rules
}
