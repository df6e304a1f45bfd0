package scenarios

import (
	"math"
	"math/rand/v2"
	"time"

	"pgregory.net/rapid"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const wholeFloodName = "whole-flood"

// wholeFlood is the combined test: the whole promise at full size, with default settings. The variant
// default-policies changes nothing, and has one copy of each email because the log reader is faster than the retry.
// The other two change the policy or the transport, so that their guarantee depends on no timing.
// The mail server replies at once, unless it must slow down to keep a backlog during the upload.
//
// Each run draws a schedule, like any that a user writes (see examples/schedules), and takes its settings, faults and
// checks from that schedule.
func wholeFlood() runner.Scenario {
	return runner.Scenario{
		Name:      wholeFloodName,
		Title:     "with default settings, 50,000 marketing emails are sent to the end while customers book, processes are killed, replies are lost and cancellations arrive before their confirmation",
		Proves:    []string{"AC3", "AC6", "M6-10", "M6-12", "OB-01", "OB-04", "OB-11"},
		Variants:  []runner.Variant{runner.DefaultPolicies(), runner.AtMostOnce(), runner.IdempotentHTTP()},
		Schedule:  drawWholeFlood,
		Expect:    150 * time.Second,
		Cost:      runner.BaseCost,
		Alone:     true,
		RunsFirst: true,
	}
}

// wholeFloodChecks are the assertions beside those of [runner.EveryEmail], which say above all that no email is missing
// without an alert, and that none arrives twice against its policy.
func wholeFloodChecks(v runner.Variant) []string {
	all := []string{
		"cancel-is-honoured",                // no attempt begins after its cancellation was stored
		"cancel-is-prompt",                  // nor more than 15 s after it was acknowledged
		scenariocheck.CancellationsOvertake, // the run is INVALID unless some cancellation did arrive before its confirmation
		"campaign-delivered",                // the marketing emails arrive too
		scenariocheck.AllTicketsFast,        // the P95 of the tickets that were not cancelled is below 5 s, whatever fault they met
	}
	if !v.HTTP { // the log reader resolves what the kills and the lost replies leave unresolved
		all = append(all, scenariocheck.NothingStaysUnknown, scenariocheck.ExactlyOnce)
	}
	return all
}

// wholeFloodValidity makes a run INVALID unless it did what this file says.
func wholeFloodValidity() []string {
	return []string{
		scenariocheck.FloodIsWhole,     // 50,000 emails, of which at least a third waited at the first ticket
		scenariocheck.FaultsHitTickets, // each aimed fault hit the send of a ticket
	}
}

func drawWholeFlood(v runner.Variant, seed uint64) runner.Schedule {
	s := rapid.Custom(func(t *rapid.T) runner.Schedule {
		// rapid prefers small numbers, but moments must be uniform.
		moments := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "moments"), seed))
		return runner.Schedule{
			Seed:            seed,
			Variant:         v.Name(),
			DefaultSettings: true,
			Marketing:       scenariocheck.FloodMails, // 50,000
			Checks:          append(wholeFloodChecks(v), wholeFloodValidity()...),
			WholeCampaign:   true,
			Generated:       drawWholeFloodCustomers(t),
			Faults:          drawWholeFloodFaults(t, moments),
			P95Limit:        runner.Duration(scenariocheck.TicketP95Limit), // 5 s
		}
	}).Example(int(seed))
	if !v.HTTP { // SMTP has no idempotency key, so "notifyd unknown reconcile --postfix-log" reads the server's log
		s.Reconcile = runner.ByPostfixLog
	}
	return s
}

// drawWholeFloodCustomers is the load beside the campaign: ten customers a second, until the campaign has ended.
func drawWholeFloodCustomers(t *rapid.T) *runner.GeneratedCustomers {
	return &runner.GeneratedCustomers{
		PerSecond: runner.TicketRate,
		Cancel:    float64(rapid.IntRange(3, 10).Draw(t, "percent that cancel")) / 100,
		Overtake:  float64(rapid.IntRange(3, 10).Draw(t, "percent whose cancellation overtakes")) / 100,
	}
}

// drawWholeFloodFaults aims at the sends of 6 to 10 tickets, out of at least 300. A ticket that meets a kill or a lost
// reply waits for the log reader, a retry or a lease, and so may take longer than the limit by design.
func drawWholeFloodFaults(t *rapid.T, moments *rand.Rand) []runner.Scheduled {
	// Throughout the campaign, the mail server stores some emails and hangs up without a reply.
	share := float64(rapid.IntRange(2, 5).Draw(t, "lost replies in a thousand")) / 1000
	all := []runner.Scheduled{{Name: faults.ReplyLostName, Share: share}}

	// Three to five times, a notifyd gets SIGKILL while it sends a ticket, and restarts. At least one kill comes
	// before the mail server has stored the ticket, and one after.
	kinds := []string{faults.KilledAfterStoringName, faults.KilledBeforeStoringName}
	kills := append(rapid.SliceOfN(rapid.SampledFrom(kinds), 1, 3).Draw(t, "further kills"), kinds...)
	for i, name := range rapid.Permutation(kills).Draw(t, "order of the kills") {
		all = append(all, drawAimed(name, moments, i, len(kills)))
	}

	// The share above may miss every ticket, so two to four tickets lose their reply for certain.
	replies := rapid.IntRange(2, 4).Draw(t, "tickets that lose their reply")
	for i := range replies {
		all = append(all, drawAimed(faults.ReplyLostName, moments, i, replies))
	}

	// Once, a customer cancels while the mail server holds the ticket. The mail server then defers the ticket, and no
	// retry may follow.
	return append(all, drawAimed(faults.CustomersCancelName, moments, 0, 1))
}

// drawAimed aims a fault at a ticket, in the i-th of n equal parts of the backlog that the upload has left. It spares
// the start, so that tickets are under way, and the end, so that the recovery from the fault meets the full load.
func drawAimed(name string, r *rand.Rand, i, n int) runner.Scheduled {
	const from, to = 0.05, 0.8
	progress := from + (to-from)*(float64(i)+r.Float64())/float64(n)
	return runner.Scheduled{Name: name, AtTicket: true, Progress: math.Round(100*progress) / 100, OfBacklog: true}
}
