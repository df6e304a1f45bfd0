package search

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// timedRun is when one trial ran, counted from the start of the search.
type timedRun struct {
	folder     string
	start, end time.Duration
}

func (r timedRun) overlaps(other timedRun) bool {
	return r.folder != other.folder && r.start < other.end && other.start < r.end
}

// runGroups runs the groups, three at a time, and returns their runs in the order of their starts.
func runGroups(t *testing.T, execute func(folder string, onWaiting func()) summary.Scenario) (runs []timedRun, err error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		began := time.Now()
		s := Search{Dir: t.TempDir(), Coverage: Coverage{}, EveryGroup: true, Queue: queue.New(queue.Capacity{Jobs: 4, Cores: 3.5 * scheduleCores})}
		s.execute = func(_ context.Context, _ runner.Schedule, dir string, onWaiting func()) (summary.Scenario, error) {
			start := time.Since(began)
			result := execute(filepath.Base(dir), onWaiting)
			mu.Lock()
			defer mu.Unlock()
			runs = append(runs, timedRun{filepath.Base(dir), start, time.Since(began)})
			return result, nil
		}
		_, err = s.Run(t.Context(), 0)
	})
	slices.SortFunc(runs, func(a, b timedRun) int { return int(a.start - b.start) })
	return runs, err
}

func TestThreeSchedulesWorkBesideOneThatWaits(t *testing.T) {
	t.Parallel()
	runs, err := runGroups(t, func(folder string, onWaiting func()) summary.Scenario {
		time.Sleep(30 * time.Second)
		if folder == "0001" {
			onWaiting()
			onWaiting()
			time.Sleep(70 * time.Second)
		}
		return summary.Scenario{Verdict: verify.Pass}
	})
	require.NoError(t, err)
	var starts []float64
	for _, run := range runs[:7] {
		starts = append(starts, run.start.Seconds())
	}
	require.Equal(t, []float64{0, 30, 30, 60, 60, 60, 90}, starts,
		"the first one breaks the shared servers, and is alone until it waits; the second one counts as two")
}

func TestOnlyGroupsThatTouchNoNodeRunOnTheLightServers(t *testing.T) {
	t.Parallel()
	s := &Search{hasLightServers: true}
	for fault, want := range map[string]string{
		"reply-lost": lightServers, "postgres-refuses": lightServers,
		"rabbitmq-stalled": "", queueStopped: "", "rabbitmq-leader-killed": "", "kafka-killed": "", "postgres-killed": "",
	} {
		require.NotEmpty(t, kind(fault).Name, fault)
		schedule := runner.Schedule{Faults: []runner.Scheduled{{Name: fault}}}
		require.Equal(t, want, s.jobOf(schedule, queue.Ordinary).Servers, fault)
		require.Empty(t, (&Search{}).jobOf(schedule, queue.Ordinary).Servers)
	}
	require.Empty(t, s.jobOf(runner.Schedule{WholeCampaign: true}, queue.Ordinary).Servers)
}

func TestTheGroupThatKeepsReconnectingLeavesRoomForTwoOthersOnTwoCores(t *testing.T) {
	t.Parallel()
	const cores = 1.8 // without those of the idle servers
	for seed := range uint64(3) {
		plan := Plan{Seed: seed, RabbitMQ: true, Planned: Coverage{}}
		var heavy []string
		for _, schedule := range plan.everyGroup(monolithGroups(seed)...) {
			job := (&Search{}).jobOf(schedule, queue.Ordinary)
			if !job.Exclusive && job.Cores+3*scheduleCores > cores {
				heavy = append(heavy, schedule.Faults[0].Name)
				require.LessOrEqual(t, job.Cores+2*scheduleCores, cores)
			}
		}
		require.Equal(t, []string{"rabbitmq-connections-silent"}, heavy)
	}
}

func TestRepeatsComeAfterTheGroupsAndStayAloneWhileTheyWait(t *testing.T) {
	t.Parallel()
	runs, err := runGroups(t, func(folder string, onWaiting func()) summary.Scenario {
		time.Sleep(30 * time.Second)
		onWaiting()
		time.Sleep(70 * time.Second)
		if folder == "0002" || folder == "0003" {
			return found(verify.Invalid, "on-time")
		}
		return summary.Scenario{Verdict: verify.Pass}
	})
	require.NoError(t, err)
	require.Len(t, runs, len(groups)+2)
	for _, repeat := range runs[len(groups):] {
		require.True(t, strings.HasSuffix(repeat.folder, repeatSuffix), repeat.folder)
		require.False(t, slices.ContainsFunc(runs, repeat.overlaps), "%s did not run alone", repeat.folder)
	}
}

func TestBrokenServersEndTheGroupsEarly(t *testing.T) {
	t.Parallel()
	runs, err := runGroups(t, func(string, func()) summary.Scenario {
		time.Sleep(30 * time.Second)
		return found(verify.HarnessError, "harness")
	})
	require.Error(t, err)
	require.Less(t, len(runs), 5)
}

func TestAScheduleKeepsItsCoresUntilItsFaultsAreOver(t *testing.T) {
	t.Parallel()
	for phase, want := range map[string]bool{runner.PhaseQuiesce: true, "faults": false, "heal": false} {
		hasEnded := false
		loadWatcher{loadEnded: func() { hasEnded = true }}.Status(runner.Status{Phase: phase})
		require.Equal(t, want, hasEnded, phase)
	}
}
