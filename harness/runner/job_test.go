package runner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestVariantsInTurnAreNoCompanyForEachOther(t *testing.T) {
	first := finding(verify.Invalid)
	first.Alone = true
	second := named("other", 20)
	second.Exclusive = true
	sum, seen := runAll(t, t.TempDir(), nil, first, second)
	require.Equal(t, verify.Invalid, sum.Verdict)
	require.Equal(t, []string{"finding", "other"}, seen.all)
}

func TestOtherVariantsStartWhenTheTimedTicketsOfTheFirstHaveArrived(t *testing.T) {
	for jobs, want := range map[int][]string{
		1: {"tickets", "result of first", "early", "other", "alone"},
		2: {"tickets", "early", "other", "result of first", "alone"},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &callLog{}
			var places []place
			for _, s := range []Scenario{{Name: "other", Expect: time.Hour}, {Name: "alone", Alone: true}, {Name: "early", RunsEarly: true}, {RunsFirst: true}} {
				places = append(places, place{scenario: s})
			}
			run := func(p place, c cues) summary.Scenario {
				if !p.scenario.RunsFirst {
					log.add(p.scenario.Name)
					return summary.Scenario{}
				}
				cue(c.loadEnded)
				time.Sleep(time.Second)
				log.add("tickets")
				cue(c.ticketsArrived)
				time.Sleep(time.Minute)
				log.add("result of first")
				return summary.Scenario{}
			}
			r := &Runner{Queue: queue.New(queue.Capacity{Jobs: jobs})}
			r.runAll(t.Context(), places, run, func(place, summary.Scenario) {})
			require.Equal(t, want, log.calls)
		})
	}
}
