package scenarios

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

const randomKills = 4

// killMidSend is T6.2: SIGKILL of the mail service while the mail server holds one of its sessions at
// each stage, and at random moments. Messages that were not acked must be delivered again (AC3), and
// only the policy may allow a duplicate.
func killMidSend() runner.Scenario {
	s := runner.Scenario{
		Name:     "kill-mid-send",
		Title:    "notifyd is killed while it sends",
		Proves:   []string{"AC3", "M6-10", "M6-16", "OB-04"},
		Variants: []runner.Variant{runner.AtLeastOnce(), runner.AtMostOnce()},
		Minimums: evidence.Minimums{Confirmed: 300, Faults: 2, Injections: map[string]int{"kill-while-held": len(drawKills(runner.NewRand(0, "", "")))}},
		Checks:   runner.EveryEmail(),
		System:   runner.FastSystem(),
		// Each kill waits for an email: the kills take longer than the 300 emails of the
		// minimum.
		Load:       runner.Load{Baseline: 30, Bookings: 3600, PerSecond: 18, UntilFaultsEnd: true},
		Expect:     80 * time.Second,
		Cost:       1, // each kill is a new start: two variants at once can overload two cores
		Quiesce:    90 * time.Second,
		FaultNames: []string{"kill-while-held", "kill-at-random"},
		Faults: func(env *runner.Env) []faults.Fault {
			victim := env.Sender()
			one := new(sync.Mutex)
			r := env.Rand("kills")
			return []faults.Fault{
				faults.NewKillWhileHeld(env.Mail, victim, drawKills(r), drawGap(r, 200*time.Millisecond, time.Second), one),
				faults.NewKillAtRandom(victim, drawGaps(env.Rand("random kills"), randomKills, 2*time.Second, 7*time.Second), one),
			}
		},
	}
	s.System.Env = runner.WithoutSweeper()
	// A kill costs each claimed email an attempt, so delivery is guaranteed only with more attempts than kills.
	s.System.MaxAttempts = s.Minimums.Injections["kill-while-held"] + randomKills + 1
	for len(s.System.RetryDelays) < s.System.MaxAttempts-1 {
		s.System.RetryDelays = append(s.System.RetryDelays, slices.Max(s.System.RetryDelays))
	}
	return s
}

// drawKills returns two kills for each stage of a session, three where the outcome is unknown, in the
// order of the seed.
func drawKills(r *rand.Rand) []faults.Kill {
	var kills []faults.Kill
	add := func(n int, s faults.Kill) {
		for range n {
			kills = append(kills, s)
		}
	}
	add(2, faults.Kill{Stage: smtp.StageConnect})
	add(2, faults.Kill{Stage: smtp.StageEHLO})
	add(2, faults.Kill{Stage: smtp.StageMail})
	add(2, faults.Kill{Stage: smtp.StageRcpt})
	add(2, faults.Kill{Stage: smtp.StageData})
	add(2, faults.Kill{Stage: smtp.StageBody})
	add(2, faults.Kill{Stage: smtp.StageDot})
	add(2, faults.Kill{Stage: smtp.StageDot, Discard: true})
	add(3, faults.Kill{Stage: smtp.StageStored})
	add(2, faults.Kill{Stage: smtp.StageReplied})
	// All but one in the seed's order: the first must be at a stage that kept
	// connections pass.
	add(1, faults.Kill{Stage: smtp.StageDot})
	last := len(kills) - 1
	r.Shuffle(last, func(i, j int) { kills[i], kills[j] = kills[j], kills[i] })
	kills[0], kills[last] = kills[last], kills[0]
	return kills
}
