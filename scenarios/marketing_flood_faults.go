package scenarios

import (
	"math/rand/v2"
	"slices"
	"time"

	"pgregory.net/rapid"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// The variants of marketing-flood with faults: while 50,000 marketing emails
// wait, workers are killed, replies are lost, and cancellations overtake their confirmations.

const (
	floodCustomers, floodCustomerRate = 400, 12
	// floodFaultsWithin ends a lease before the last customers come.
	floodFaultsWithin = 18 * time.Second
)

// floodFaultVariants are those under which no ticket may arrive twice.
func floodFaultVariants() []runner.Variant {
	return []runner.Variant{runner.IdempotentHTTP(), runner.AtMostOnce()}
}

func drawFloodSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return rapid.Custom(func(t *rapid.T) runner.Schedule {
		// rapid prefers small numbers, but times must be uniform.
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "times"), seed))
		s := runner.Schedule{Seed: seed, Variant: v.Name(), OneSender: true, Marketing: scenariocheck.FloodMails, BehindMarketing: true}
		s.NoSweeper = rapid.Bool().Draw(t, "no sweeper") // it would hide a ticket whose message waits behind marketing
		var err error
		if s.Customers, err = runner.DrawCustomers(r, floodCustomers, floodCustomerRate, false); err != nil {
			t.Fatal(err)
		}
		for _, i := range r.Perm(floodCustomers)[:rapid.IntRange(3, 12).Draw(t, "more cancellations that overtake")] {
			s.Customers[i].Overtaken, s.Customers[i].Then = true, []runner.Step{{After: runner.Duration(faults.LateReply), Do: runner.Cancel}}
		}
		s.Faults = drawFloodFaults(t, r, s)
		s.DrawOwnMessages(r)
		return s
	}).Example(int(seed))
}

// drawFloodFaults gives each kill a part of the time, so that it meets a process that sends.
func drawFloodFaults(t *rapid.T, r *rand.Rand, s runner.Schedule) (all []runner.Scheduled) {
	between := func(from, to time.Duration) runner.Duration {
		return runner.Duration(faults.Gaps(r, from, to)().Round(time.Millisecond))
	}
	kinds := slices.DeleteFunc(runner.FloodKills(), func(name string) bool { return !s.Allows(name) })
	kills := rapid.IntRange(2, 3).Draw(t, "kills")
	part := floodFaultsWithin / time.Duration(kills)
	// The first kill hits each ticket that has reached the mail server since replies became late. It waits for no
	// state, because the changes of rows can arrive seconds late behind those of the campaign.
	all = []runner.Scheduled{
		{Name: "reply-late", After: between(time.Second, part/2), Lasts: runner.Duration(faults.LateReply)},
		{Name: "mail-service-killed", While: "reply-late", After: runner.Duration(faults.LateReply * 4 / 5)},
	}
	for i := 1; i < kills; i++ {
		all = append(all, runner.Scheduled{Name: rapid.SampledFrom(kinds).Draw(t, "kill"), After: runner.Duration(time.Duration(i)*part) + between(part/4, part), When: "SENDING"})
	}
	for range rapid.IntRange(1, 2).Draw(t, "times of lost replies") {
		share := rapid.SampledFrom([]float64{0.2, 0.1, 0.3}).Draw(t, "share")
		all = append(all, runner.Scheduled{Name: "reply-lost", After: between(0, floodFaultsWithin), Lasts: between(6*time.Second, 9*time.Second), Share: share})
	}
	return all
}
