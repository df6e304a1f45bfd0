package scenarios

import (
	"cmp"
	"slices"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	limitsName = "provider-limits"

	// limitedCampaign is far more than any of the limits lets through in a run.
	limitedCampaign = 2000
	// quotaGone is how long the daily quota stays used up.
	quotaGone = runner.Duration(15 * time.Second)
	// limitsQuiesce outlasts the pause of an account.
	limitsQuiesce = runner.Duration(4 * time.Minute)
	// usualServiceTime is what a provider takes for an email.
	usualServiceTime = runner.Duration(100 * time.Millisecond)
)

// providerLimits returns the scenarios in which the system, with its default settings, meets a limit
// of its provider. Tickets need a third of what the limit allows, and marketing wants more than all of it.
func providerLimits() []runner.Scenario {
	full := underProviderLimit("", "Amazon SES accepts 14 emails a second, and 50,000 marketing emails wait", faults.ProviderRate, scenariocheck.FloodMails+limitedCampaign)
	full = changed(full, func(s *runner.Schedule) { s.Checks = append(s.Checks, "backlog-present") })
	full.Expect, full.Alone = 100*time.Second, true

	short := underProviderLimit("-short", "Amazon SES accepts 14 emails a second, and 2,000 marketing emails wait", faults.ProviderRate, limitedCampaign)
	short.Waits = true

	three := underProviderLimit("-three", "three notifyd share the 14 emails a second of Amazon SES", faults.ProviderRate, limitedCampaign)
	three = changed(three, func(s *runner.Schedule) {
		s.OneSender = false
		s.Senders = 3
	})

	resend := underProviderLimit("-resend", "Resend accepts 5 requests a second", faults.ProviderRequests, limitedCampaign)
	resend.Variants, resend.Expect = []runner.Variant{runner.IdempotentHTTP()}, 80*time.Second

	parallel := underProviderLimit("-parallel", "Office 365 accepts three emails at a time", faults.ProviderParallel, limitedCampaign)
	parallel = changed(parallel, func(s *runner.Schedule) { s.ServiceTime = runner.Duration(scenariocheck.ConnectionTime) })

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
		Schedule: func(v runner.Variant, seed uint64) runner.Schedule {
			return providerLimitSchedule(v, seed, limit, campaign)
		},
		Expect: 40 * time.Second,
	}
}

func providerLimitSchedule(v runner.Variant, seed uint64, limit string, campaign int) runner.Schedule {
	perSecond := scenariocheck.AllowedRates[limit] / 3
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true, DefaultSettings: true,
		ServiceTime:    usualServiceTime,
		Baseline:       runner.Baseline{Count: 5, PerSecond: perSecond},
		Generated:      &runner.GeneratedCustomers{PerSecond: perSecond},
		Marketing:      campaign,
		MarketingLasts: runner.Duration(scenariocheck.UnderLimit),
		Faults:         []runner.Scheduled{{Name: limit, Throughout: true}},
		Minimums:       runner.Minimums{Confirmed: scenariocheck.FloodSamples + 10, AllDelivered: true},
		Checks:         []string{scenariocheck.LimitCostsNothing, scenariocheck.TicketsUnderLimit, scenariocheck.MarketingGetsTheRest},
		QuiesceLimit:   limitsQuiesce,
	}
}

// connectionsLimited lets marketing open its connections before the first ticket.
func connectionsLimited() runner.Scenario {
	s := underProviderLimit("-connections", "the mail server grants three connections, and marketing comes first", faults.ProviderConnections, limitedCampaign)
	return changed(s, func(s *runner.Schedule) {
		s.ServiceTime = runner.Duration(scenariocheck.ConnectionTime)
		s.Baseline = runner.Baseline{}
		s.MarketingFirst = true
	})
}

// quotaUsedUp does not stop its campaign: every email must arrive after the quota has returned.
func quotaUsedUp() runner.Scenario {
	s := underProviderLimit("-quota", "Gmail's daily quota is used up, and returns", faults.ProviderQuota, 0)
	return changed(s, func(s *runner.Schedule) {
		const perSecond = 5
		s.Baseline.PerSecond = perSecond
		s.Generated = &runner.GeneratedCustomers{Count: 120, PerSecond: perSecond}
		s.Campaign = runner.Campaign{Marketing: 500, MarketingUnstopped: true}
		s.Faults = []runner.Scheduled{{Name: faults.ProviderQuota, Lasts: quotaGone}}
		s.Checks = []string{scenariocheck.LimitCostsNothing, scenariocheck.QuotaReturns}
	})
}

// ordersLimited is for monolithd, which has no marketing: a burst of orders meets the limit.
func ordersLimited() runner.Scenario {
	const before, burst = 20, 2 * faults.SESRate
	scenario := underProviderLimit("", "monolithd: Amazon SES accepts 14 emails a second, and twice as many orders arrive at once", faults.ProviderRate, 0)
	scenario.Name = monolithPrefix + scenario.Name
	return changed(scenario, func(s *runner.Schedule) {
		s.Monolith = true
		s.Campaign = runner.Campaign{}
		s.Customers = drawCustomers(s.Seed, scenario.Name, scenariocheck.FloodSamples+burst, s.Generated.PerSecond)
		s.Generated = nil
		for i := range burst {
			s.Customers[scenariocheck.FloodSamples+i].At = s.Customers[before].At
		}
		slices.SortStableFunc(s.Customers, func(a, b runner.Booking) int { return cmp.Compare(a.At, b.At) })
		s.Checks = []string{scenariocheck.LimitCostsNothing, scenariocheck.TicketsUnderLimit}
	})
}
