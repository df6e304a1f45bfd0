package scenarios

import (
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// killMidSend is T6.2: SIGKILL of the mail service while the mail server holds one of its sessions at
// each stage, and at random moments. Messages that were not acked must be delivered again (AC3), and
// only the policy may allow a duplicate.
func killMidSend() runner.Scenario {
	return runner.Scenario{
		Name:     "kill-mid-send",
		Title:    "notifyd is killed while it sends",
		Proves:   []string{"AC3", "M6-10", "M6-16", "OB-04"},
		Variants: []runner.Variant{runner.AtLeastOnce(), runner.AtMostOnce()},
		Schedule: killMidSendSchedule,
		Expect:   80 * time.Second,
		Cost:     1, // each kill is a new start: two variants at once can overload two cores
	}
}

func killMidSendSchedule(v runner.Variant, seed uint64) runner.Schedule {
	const randomKills = 4
	r := runner.NewRand(seed, "kill-mid-send", "kills")
	stages := drawKills(r)
	firstRandomKill := faults.Gaps(r, 2*time.Second, 7*time.Second)()
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true, NoSweeper: true,
		Baseline: runner.Baseline{Count: 30, PerSecond: 18},
		// Each kill waits for an email: the kills take longer than the 300 emails of the minimum.
		Generated: &runner.GeneratedCustomers{PerSecond: 18},
		Faults: []runner.Scheduled{
			{Name: "kill-while-held", Stages: stages},
			{Name: "kill-at-random", Times: randomKills, After: runner.Duration(firstRandomKill)},
		},
		// A kill costs each claimed email an attempt, so delivery is guaranteed only with more attempts than kills.
		Attempts: len(stages) + randomKills + 1,
		Minimums: runner.Minimums{Confirmed: 300, AllDelivered: true, Injections: map[string]int{"kill-while-held": len(stages)}},
	}
}

// withLateSMS gives every third customer an SMS too, for which the provider is slow, so that the kills meet some.
func withLateSMS(s *runner.Schedule) {
	s.SMSEvery = 3
	s.Faults = append(s.Faults, runner.Scheduled{Name: faults.SMSLateName})
	s.Checks = append(s.Checks, scenariocheck.SMSTakePart)
}

// drawKills returns two kills for each stage of a session, three where the outcome is unknown, in the
// order of the seed.
func drawKills(r *rand.Rand) []script.Stage {
	stages := append(slices.Repeat(faults.KillStages(), 2), smtp.StageStored)
	r.Shuffle(len(stages), func(i, j int) { stages[i], stages[j] = stages[j], stages[i] })
	return slices.Insert(stages, 0, smtp.StageDot) // the first must be at a stage that kept connections pass
}
