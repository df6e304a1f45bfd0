package scenarios

import (
	"math"
	"math/rand/v2"

	"pgregory.net/rapid"
)

const wholeFloodName = "whole-flood"

// wholeFlood tests the whole promise at full size, on the system as it ships. It is a schedule like any that a
// user writes: see examples/schedules.
func wholeFlood() Scenario {
	s := Scenario{Name: wholeFloodName, Drawn: drawWholeFlood}.of(atMostOnce(), 1) // for its checks and its system
	s.Title = "with default settings, 50,000 marketing emails are sent to the end while customers book, processes are killed, replies are lost and cancellations arrive before their confirmation"
	s.Proves = []string{"AC3", "AC6", "M6-10", "M6-12", "OB-01", "OB-04", "OB-11"}
	s.Variants = []Variant{atMostOnce(), idempotentHTTP()}
	s.FaultNames = []string{faultFlood, faultReplyLost, faultKilledAfterStoring, faultKilledBeforeStoring}
	s.Drawn = drawWholeFlood
	s.Seed = 0
	s.schedule = nil
	s.first = true
	return s
}

// drawWholeFlood aims at the sends of about 1 % of the tickets. Each of these may wait for a retry or a lease, and so
// takes longer than the limit by design.
func drawWholeFlood(v Variant, seed uint64) *Schedule {
	s := rapid.Custom(func(t *rapid.T) Schedule {
		// rapid prefers small numbers, but moments must be uniform.
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "moments"), seed))
		s := Schedule{
			Seed: seed, Variant: v.Name(), DefaultSettings: true, Marketing: floodMails, WholeCampaign: true, P95Limit: Duration(ac6),
			generated: &generatedCustomers{
				PerSecond: ticketRate,
				Cancel:    float64(rapid.IntRange(3, 10).Draw(t, "percent that cancel")) / 100,
				Overtake:  float64(rapid.IntRange(3, 10).Draw(t, "percent whose cancellation overtakes")) / 100,
			},
			Faults: []Scheduled{{Name: faultReplyLost, Share: float64(rapid.IntRange(2, 5).Draw(t, "lost replies in a thousand")) / 1000}},
		}
		kinds := []string{faultKilledAfterStoring, faultKilledBeforeStoring}
		kills := append(rapid.SliceOfN(rapid.SampledFrom(kinds), 1, 3).Draw(t, "further kills"), kinds...)
		for i, name := range rapid.Permutation(kills).Draw(t, "order of the kills") {
			s.Faults = append(s.Faults, Scheduled{Name: name, AtTicket: true, Progress: drawProgress(r, i, len(kills))})
		}
		replies := rapid.IntRange(2, 4).Draw(t, "tickets that lose their reply")
		for i := range replies {
			s.Faults = append(s.Faults, Scheduled{Name: faultReplyLost, AtTicket: true, Progress: drawProgress(r, i, replies)})
		}
		return s
	}).Example(int(seed))
	return &s
}

// drawProgress returns a moment in the i-th of n equal parts of the campaign. It spares the start, which is sent
// during the upload, and the end, so that the recovery from the fault meets the full load.
func drawProgress(r *rand.Rand, i, n int) float64 {
	const from, to = 0.25, 0.85
	progress := from + (to-from)*(float64(i)+r.Float64())/float64(n)
	return math.Round(100*progress) / 100
}
