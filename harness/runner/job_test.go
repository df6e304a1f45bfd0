package runner

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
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
				s.Setup = small().Setup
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

func TestAnExclusiveVariantRunsBesideTheJobsOfOtherServers(t *testing.T) {
	for sharesQueue, want := range map[bool][]string{
		false: {"early at 0s", "other at 1s", "light at 1s", "alone at 1m1s", "breaks at 1m2s", "breaks alone at 1m3s"},
		true:  {"early at 0s", "breaks at 1s", "light at 1s", "other at 2s", "alone at 1m1s", "breaks alone at 1m2s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &callLog{}
			began := time.Now()
			work := func(name string, takes time.Duration) {
				log.add(fmt.Sprint(name, " at ", time.Since(began)))
				time.Sleep(takes)
			}
			var places []place
			for _, s := range []Scenario{
				{Name: "early", RunsEarly: true, Cost: 2},
				{Name: "other"},
				{Name: "alone", Alone: true},
				{Name: "breaks", Exclusive: true, Expect: time.Second},
				{Name: "breaks alone", Exclusive: true, Alone: true},
			} {
				s.Setup = small().Setup
				places = append(places, place{scenario: s})
			}
			r := &Runner{Queue: queue.New(queue.Capacity{Jobs: 9, Cores: 2}), HasJobsOnOtherServers: sharesQueue}
			r.Queued = func() {
				light := r.Queue.Add(queue.Job{Rank: queue.Ordinary, Cores: 1, Servers: "light"})[0]
				go func() {
					assert.NoError(t, light.Wait(t.Context()))
					defer light.Done()
					work("light", time.Minute)
				}()
			}
			run := func(p place, _ cues) summary.Scenario {
				work(p.scenario.Name, time.Second)
				return summary.Scenario{}
			}
			r.runAll(t.Context(), places, run, func(place, summary.Scenario) {})
			require.ElementsMatch(t, want, log.calls)
		})
	}
}
