package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/overdue"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

const (
	faultSMTPBounces = "smtp-bounces"
	bouncedSentAgain = "bounced-sent-again"
)

// smtpBounces lets the mail server accept tickets and return them a second later, while the mail service
// and its database fail. When the system has acknowledged every report, a campaign goes to all customers,
// and an operator sends some of the returned tickets again.
func smtpBounces() runner.Scenario {
	return runner.Scenario{
		Name:      "smtp-bounces",
		Title:     "accepted emails bounce while notifyd and Postgres are killed; a campaign follows",
		Proves:    []string{"A2-14"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Setup:     smtpBouncesSetup,
		Expect:    60 * time.Second,
		Exclusive: true,
	}
}

func smtpBouncesSetup(runner.Variant, uint64) runner.Setup {
	outages := []string{"postgres-connections-reset", "mail-service-killed", "postgres-killed"}
	s := inTurnSetup(append([]string{faultSMTPBounces, scenariocheck.CampaignAfterBounces, bouncedSentAgain}, outages...)...)
	s.Checks = append(runner.EveryEmail(), scenariocheck.BouncesAreReported, scenariocheck.ReportsAreRecorded, scenariocheck.BouncesSuppress, "commands-are-true")
	s.System.Proxies, s.System.BounceEmails = true, true
	s.Adjust = func(p *runner.Plan, _ *rand.Rand) {
		kinds := []string{scenariocheck.UnknownUser, scenariocheck.FullMailbox, scenariocheck.BlockedByPolicy, scenariocheck.Complainer}
		for i := range p.DuringFaults {
			if i%6 < len(kinds) {
				p.DuringFaults[i].Recipient = fmt.Sprintf("%s%04d@customers.test", kinds[i%6], i+1)
			}
		}
	}
	s.Faults = func(env *runner.Env) []faults.Fault {
		rules := &faults.MailRules{Title: faultSMTPBounces, Server: env.Mail, Rules: bounceRules()}
		var steps []faults.Outage
		for _, name := range outages {
			steps = append(steps, env.Outage(name, faults.Params{Lasts: outage.D()}))
		}
		steps = append(steps, faults.Outage{
			Title: scenariocheck.CampaignAfterBounces, Target: "mail service",
			Inject: func(ctx context.Context) (faults.Witness, error) { return submitAfterBounces(ctx, env, rules) },
		}, env.Outage(bouncedSentAgain, faults.Params{}))
		settle := func(ctx context.Context) error {
			err := env.AwaitRecovery(ctx)
			sleep.For(ctx, 2*time.Second) // so that bounces are on their way when the next outage begins
			return err
		}
		return append([]faults.Fault{rules}, faults.Sequence(evidence.Now, settle, steps...)...)
	}
	return s
}

func bounceRules() []smtp.Rule {
	bounce := smtp.On(smtp.StageLifecycle, smtp.Bounce)
	policy := bounce.ID(scenariocheck.BlockedByPolicy).To(scenariocheck.BlockedByPolicy + "*").Text("Message refused").Rule()
	policy.Action.Enhanced = "5.7.1"
	return []smtp.Rule{
		bounce.ID(scenariocheck.UnknownUser).To(scenariocheck.UnknownUser + "*").Rule(),
		bounce.ID(scenariocheck.FullMailbox).To(scenariocheck.FullMailbox + "*").Error("Transient").Rule(),
		policy,
		smtp.On(smtp.StageLifecycle, smtp.Complain).ID(scenariocheck.Complainer).To(scenariocheck.Complainer + "*").Rule(),
		// The report then races with the next attempt, whose copy comes back too.
		smtp.On(smtp.StageStored, smtp.Drop).ID("loses-250").First(1).Chance(0.1).Rule(),
	}
}

// submitAfterBounces ends the rules, and writes to everybody whose ticket was stored until then.
func submitAfterBounces(ctx context.Context, env *runner.Env, rules *faults.MailRules) (faults.Witness, error) {
	campaign := runner.NewMarketing(env, scenariocheck.CampaignAfterBounces, "", 0)
	for _, a := range env.Mail.Ledger() {
		if a.Stored && !a.Open() && strings.HasSuffix(a.Recipient, "@customers.test") && !slices.Contains(campaign.Recipients, a.Recipient) {
			campaign.Add(a.Recipient)
		}
	}
	if err := rules.Remove(ctx); err != nil {
		return faults.Witness{}, err
	}
	if err := awaitBounces(ctx, env); err != nil {
		return faults.Witness{}, fmt.Errorf("waiting until the system has acknowledged all bounces: %w", err)
	}
	_, err := campaign.HandOver(ctx, time.Time{})
	n := len(campaign.Recipients)
	return faults.Witness{Text: fmt.Sprintf("a campaign for %d customers followed the last bounce", n), Count: n}, err
}

func awaitBounces(ctx context.Context, env *runner.Env) error {
	ctx, cancel := context.WithTimeout(ctx, scenariocheck.RecoveryBound)
	defer cancel()
	wait := overdue.Begin(overdue.Response)
	err := infra.Until(ctx, recoveryPoll, func() (bool, error) {
		var server struct{ Waiting int }
		err := runner.CallAPI(http.MethodGet, env.Mail.(*smtp.Server).URL()+"/bounces", nil, &server)
		return server.Waiting == 0 && env.Webhooks.Open() == 0, err
	})
	if err != nil && ctx.Err() != nil {
		return wait.Ended(ctx, fmt.Errorf("the system has not accepted every bounce: %w", err))
	}
	return err
}
