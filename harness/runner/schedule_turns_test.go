package runner

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
)

func TestAFaultInTurnBeginsWhenTheSystemDeliversAgain(t *testing.T) {
	t.Parallel()
	const second = Duration(time.Second)
	s := Schedule{InTurn: true, Faults: []Scheduled{
		{Name: "postgres-killed", Lasts: 3 * second},
		{Name: "duplicate-records"},
		{Name: "kafka-killed", After: 2 * second},
	}}
	synctest.Test(t, func(t *testing.T) {
		var stored atomic.Int64
		time.AfterFunc(9950*time.Millisecond, func() { stored.Add(1) })
		env := &Env{States: new(states), Stored: func() int { return int(stored.Load()) }}
		start := time.Now()
		began := map[string]time.Duration{}
		all := s.Faults.inTurn(env, func(_ int, f Scheduled) faults.Outage {
			return faults.Outage{Inject: func(ctx context.Context) (faults.Witness, error) {
				began[f.Name] = time.Since(start)
				return faults.Witness{}, waitFor(ctx, f.Lasts.D())
			}}
		})
		for _, f := range all {
			require.NoError(t, f.Inject(t.Context()))
		}
		for _, f := range all {
			<-f.(faults.Background).Done()
		}
		require.Len(t, began, 2, "a fault that lasts throughout takes no turn")
		require.Zero(t, began["postgres-killed"])
		require.InDelta(t, 12, began["kafka-killed"].Seconds(), 0.5)
	})
}

func TestStagesTimesTurnsMinimumsAndChecksThatCannotWorkAreRefused(t *testing.T) {
	t.Parallel()
	const held = `"one_sender": true, "faults": [{"name": "kill-while-held"`
	const turns = `"in_turn": true, "minimums": {"confirmed": 9}, "customers": {"per_second": 5}`
	for want, fields := range map[string]string{
		"stages is missing; there are [connect ehlo": held + `}]`,
		`no stage is called "quit"`:                  held + `, "stages": ["dot", "quit"]}]`,
		"the first of the stages cannot be ehlo":     held + `, "stages": ["ehlo"]}]`,
		`needs "one_sender": true`:                   `"faults": [{"name": "kill-while-held", "stages": ["dot"]}]`,
		"only kill-while-held takes stages":          `"faults": [{"name": "kill-at-random", "stages": ["dot"]}]`,
		"times is -1":                                `"faults": [{"name": "kill-at-random", "times": -1}]`,
		"it takes no times":                          `"faults": [{"name": "rejected-550", "times": 2}]`,
		"it lasts throughout":                        `"faults": [{"name": "lose-250", "after": "1s"}]`,
		"needs a lasts of at least 4s":               `"faults": [{"name": "pause-while-held", "lasts": "1s"}]`,
		`needs "monolith": true`:                     `"faults": [{"name": "answer-lost-order"}]`,
		`needs "in_turn": true`:                      `"faults": [{"name": "started-before-parts"}]`,
		"in_turn needs customers who come until":     `"in_turn": true`,
		"takes no while or progress":                 turns + `, "faults": [{"name": "kill-at-random", "while": "x"}]`,
		"the fault lose-250 need it":                 turns + `, "faults": [{"name": "lose-250"}]`,
		"only the sweeper replaces":                  turns + `, "no_sweeper": true, "marketing": 9, "faults": [{"name": "rabbitmq-topology-removed"}]`,
		"confirmed is -1":                            `"minimums": {"confirmed": -1}`,
		`injections names "reply-lost"`:              `"minimums": {"injections": {"reply-lost": 2}}`,
		"injections of kill-at-random is 0":          `"minimums": {"injections": {"kill-at-random": 0}}, "faults": [{"name": "kill-at-random"}]`,
		`did you mean "faults-under-load"`:           `"checks": ["fault-under-load"]`,
		"baseline: per_second is 0":                  `"baseline": {"count": 5}`,
		"baseline: count is 0":                       `"baseline": {"per_second": 5}`,
		"sms_every is -1":                            `"sms_every": -1`,
		"takes no sms_every":                         `"sms_every": 2, "monolith": true`,
	} {
		_, err := scheduleWith(fields)
		require.ErrorContains(t, err, want)
	}
}

func TestAScheduleGetsItsMinimumsChecksAndAttempts(t *testing.T) {
	t.Parallel()
	s, err := scheduleWith(`"customers": {"per_second": 2}, "baseline": {"count": 4, "per_second": 8}, "sms_every": 3, "attempts": 6,
		"minimums": {"confirmed": 30, "all_delivered": true, "injections": {"kill-at-random": 5}}, "checks": ["faults-under-load"],
		"quiesce_limit": "40s", "faults": [{"name": "kill-at-random", "times": 5}]`)
	require.NoError(t, err)
	require.Empty(t, s.Warnings())
	setup := s.MustSetup()
	require.Equal(t, 30, setup.Minimums.Confirmed)
	require.Equal(t, map[string]int{"kill-at-random": 5}, setup.Minimums.Injections)
	require.Zero(t, setup.Undelivered(Plan{DuringFaults: make([]Booking, 30)}))
	require.Contains(t, setup.Checks, "faults-under-load")
	require.Equal(t, 40*time.Second, setup.Quiesce)
	require.Len(t, setup.System.RetryDelays, 5)
	require.Equal(t, Load{Baseline: 4, PerSecond: 8, UntilFaultsEnd: true}, setup.Load)
	require.Equal(t, 5, s.params(0).Times)

	plan, err := setup.planFor("test", AtMostOnce(), 1)
	require.NoError(t, err)
	require.Len(t, plan.DuringFaults, 2*20*60)
	require.True(t, setup.System.SMS)
	require.NotEmpty(t, plan.DuringFaults[3].Phone)
	require.Empty(t, plan.DuringFaults[4].Phone)
}
