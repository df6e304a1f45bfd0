package runner

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/verify"
)

func TestOnlyTheStartOfAVariantOverlapsTheEvaluationBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &callLog{}
		turns := inTurn{overlaps: true, run: func(p place, c cues) {
			log.add(fmt.Sprint("start ", p.i))
			c.started()
			log.add(fmt.Sprint("load ", p.i))
			c.stopped()
			time.Sleep(time.Minute)
			log.add(fmt.Sprint("result ", p.i))
		}}
		turns.next(place{i: 1})
		turns.next(place{i: 2})
		turns.wait()
		require.Equal(t, []string{"start 1", "load 1", "start 2", "result 1", "load 2", "result 2"}, log.calls)
	})
}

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
	for parallel, want := range map[int][]string{
		1: {"tickets", "result of first", "other", "alone"},
		4: {"tickets", "other", "result of first", "alone"},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &callLog{}
			places := []place{{scenario: Scenario{Name: "other"}}, {scenario: Scenario{Name: "alone", Alone: true}}, {scenario: Scenario{RunsFirst: true}}}
			(&Runner{Parallel: parallel}).runAll(t.Context(), places, func(p place, c cues) {
				if !p.scenario.RunsFirst {
					log.add(p.scenario.Name)
					return
				}
				cue(c.loadEnded)
				time.Sleep(time.Second)
				log.add("tickets")
				cue(c.ticketsArrived)
				time.Sleep(time.Minute)
				log.add("result of first")
			})
			require.Equal(t, want, log.calls)
		})
	}
}
