package scenarios

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	limitsName = "provider-limits"

	// limitedCampaign is far more than any of the limits lets through in a run.
	limitedCampaign = 2000
	// quotaGone is how long the daily quota stays used up.
	quotaGone = 15 * time.Second
)

// providerLimits returns the scenarios in which the system, with its default settings, meets a limit
// of its provider. Tickets need a third of what the limit allows, and marketing wants more than all of it.
func providerLimits() []runner.Scenario {
	full := underProviderLimit("", "Amazon SES accepts 14 emails a second, and 50,000 marketing emails wait", faults.ProviderRate, scenariocheck.FloodMails+limitedCampaign)
	full = full.With(func(s *runner.Setup) {
		s.Checks = append(s.Checks, "backlog-present")
		s.MarketingWaiting = scenariocheck.FloodMails
	})
	full.Expect, full.Alone = 100*time.Second, true

	short := underProviderLimit("-short", "Amazon SES accepts 14 emails a second, and 2,000 marketing emails wait", faults.ProviderRate, limitedCampaign)
	short.Waits = true

	three := underProviderLimit("-three", "three notifyd share the 14 emails a second of Amazon SES", faults.ProviderRate, limitedCampaign)
	three = three.With(func(s *runner.Setup) { s.System.MailServices = 3 })

	resend := underProviderLimit("-resend", "Resend accepts 5 requests a second", faults.ProviderRequests, limitedCampaign)
	resend.Variants, resend.Expect = []runner.Variant{runner.IdempotentHTTP()}, 80*time.Second

	parallel := underProviderLimit("-parallel", "Office 365 accepts three emails at a time", faults.ProviderParallel, limitedCampaign)
	parallel = parallel.With(func(s *runner.Setup) { s.System.ServiceTime = scenariocheck.ConnectionTime })

	return []runner.Scenario{
		full, short, three, resend, parallel, connectionsLimited(), quotaUsedUp(),
		connectionBurst("silence", "greets no other"), connectionBurst("reset", "resets the others"),
	}
}

func underProviderLimit(suffix, title, limit string, campaign int) runner.Scenario {
	return runner.Scenario{
		Name:     limitsName + suffix,
		Title:    title,
		Proves:   []string{"AC6", "OB-10", "OB-11"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Setup:    func(runner.Variant, uint64) runner.Setup { return underProviderLimitSetup(limit, campaign) },
		Expect:   40 * time.Second,
	}
}

func underProviderLimitSetup(limit string, campaign int) runner.Setup {
	return runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: scenariocheck.FloodSamples + 10, Faults: 2},
		Checks:     append(runner.EveryEmail(), "stop-is-honoured", scenariocheck.LimitCostsNothing, scenariocheck.TicketsUnderLimit, scenariocheck.MarketingGetsTheRest),
		System:     runner.NotifydDefaults(),
		Load:       runner.Load{Baseline: 5, Bookings: 2000, PerSecond: scenariocheck.AllowedRates[limit] / 3, UntilFaultsEnd: true},
		FaultNames: []string{limit, faults.FloodName},
		Faults: func(env *runner.Env) []faults.Fault {
			return []faults.Fault{faults.ProviderLimit(limit, env.Mail), runner.NewFlooding(env, campaign, scenariocheck.UnderLimit)}
		},
		Quiesce: 4 * time.Minute,
	}
}

// connectionsLimited lets marketing open its connections before the first ticket.
func connectionsLimited() runner.Scenario {
	s := underProviderLimit("-connections", "the mail server grants three connections, and marketing comes first", faults.ProviderConnections, limitedCampaign)
	return s.With(func(s *runner.Setup) {
		s.System.ServiceTime, s.Load.Baseline = scenariocheck.ConnectionTime, 0
		s.Faults = func(env *runner.Env) []faults.Fault {
			campaign := runner.NewFlooding(env, limitedCampaign, scenariocheck.UnderLimit)
			campaign.SubmitsFirst = true
			return []faults.Fault{faults.ProviderLimit(faults.ProviderConnections, env.Mail), campaign}
		}
	})
}

// quotaUsedUp does not stop its campaign: every email must arrive after the quota has returned.
func quotaUsedUp() runner.Scenario {
	s := underProviderLimit("-quota", "Gmail's daily quota is used up, and returns", faults.ProviderQuota, 0)
	return s.With(func(s *runner.Setup) {
		s.Checks = append(runner.EveryEmail(), scenariocheck.LimitCostsNothing, scenariocheck.QuotaReturns)
		s.Load = runner.Load{Baseline: 5, Bookings: 120, PerSecond: 5}
		s.Faults = func(env *runner.Env) []faults.Fault {
			quota := env.Outage(faults.ProviderQuota, faults.Params{Lasts: quotaGone})
			return append(faults.Sequence(evidence.Now, nil, quota), wholeCampaign{runner.NewFlooding(env, 500, 0)})
		}
	})
}

// wholeCampaign is a campaign that nobody stops.
type wholeCampaign struct{ *runner.Flooding }

func (c wholeCampaign) Remove(ctx context.Context) error {
	defer c.DoneReading()
	return c.Task.Remove(ctx)
}

// ordersLimited is for monolithd, which has no marketing: a burst of orders meets the limit.
func ordersLimited() runner.Scenario {
	const before, burst = 20, 2 * faults.SESRate
	s := underProviderLimit("", "monolithd: Amazon SES accepts 14 emails a second, and twice as many orders arrive at once", faults.ProviderRate, 0)
	s.Name = monolithPrefix + s.Name
	return s.With(func(s *runner.Setup) {
		s.System = runner.MonolithdDefaults()
		s.Checks = append(runner.EveryEmail(), scenariocheck.LimitCostsNothing, scenariocheck.TicketsUnderLimit)
		s.Load.Bookings, s.Load.UntilFaultsEnd = scenariocheck.FloodSamples+burst, false
		s.Adjust = func(p *runner.Plan, _ *rand.Rand) {
			for i := range burst {
				p.DuringFaults[scenariocheck.FloodSamples+i].At = p.DuringFaults[before].At
			}
			slices.SortStableFunc(p.DuringFaults, func(a, b runner.Booking) int { return cmp.Compare(a.At, b.At) })
		}
		s.FaultNames, s.Minimums.Faults, s.FaultsUntilSettled = []string{faults.ProviderRate}, 1, true
		s.Faults = func(env *runner.Env) []faults.Fault {
			return []faults.Fault{faults.ProviderLimit(faults.ProviderRate, env.Mail)}
		}
	})
}
