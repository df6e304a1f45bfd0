package apptest

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/fixture"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/internal/sleep"
)

// replayed is a runner that takes as long as the saved run of a fault did, or else as long as its runs usually do.
type replayed struct {
	samples
	saved []record.Record
}

func (r replayed) Do(ctx context.Context, t parallel.Task, _ func(string)) parallel.Outcome {
	seconds := r.median(t.Fault)
	if at := slices.IndexFunc(r.saved, func(saved record.Record) bool { return saved.Fault == t.Fault }); at >= 0 {
		seconds = r.saved[at].Seconds
	}
	if !sleep.For(ctx, toDuration(seconds)) {
		return parallel.Outcome{Err: ctx.Err()}
	}
	return parallel.Outcome{Record: record.Record{Format: 1, Fault: t.Fault, Witness: "replayed"}}
}

func (replayed) Close() error { return nil }

func toDuration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// replayQuick returns the faults for which a quick test of a sample has the time, with so many jobs.
func (s samples) replayQuick(t *testing.T, name string, jobs int) (ran []string) {
	t.Helper()
	paths, err := filepath.Glob("judge/testdata/records/" + name + ".*json.gz")
	require.NoError(t, err)
	at := slices.IndexFunc(paths, func(path string) bool { return sampleName(path) == name })
	saved := fixture.ReadCase(t, paths[at])
	folder, variant, _ := strings.Cut(name, ".")
	path := filepath.Join(sampleFolder, folder, variant+".yaml")
	if _, err := os.Stat(path); err != nil {
		path = filepath.Join(sampleFolder, folder, "mailproof.yaml")
	}
	file, err := application.Load(path)
	require.NoError(t, err)

	synctest.Test(t, func(t *testing.T) {
		b := &budget{end: time.Now().Add(2 * time.Minute), within: saved.Learned.Settings.Within}
		for _, run := range saved.Learned.Runs {
			b.faultFree = toDuration(run.Seconds)
			time.Sleep(b.faultFree)
		}
		test := new(pretended).scheduler(t, quietMachine)
		test.budget = b
		test.first = replayed{s, saved.Records}
		test.newRunner = func(string, bool) (parallel.Runner, error) { return test.first, nil }
		require.NoError(t, test.runFaults(t.Context(), FaultsOf(file), jobs))
		ran = slices.Collect(maps.Keys(test.records))
	})
	return ran
}

// The test logs the figures of docs/test/run-in-ci.md#a-quick-test-for-each-pull-request.
func TestLongNightlyQuickTimeFindsMoreThanTheFixedFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("judges all saved records: make test-long")
	}
	_, measuredOn := readHalves(t)
	fixed := measuredOn.missedBy(quickFaults...)
	all := len(measuredOn.shownBy)
	t.Logf("the fixed faults show %d of %d defects", all-len(fixed), all)
	for _, jobs := range []int{1, 4} {
		var missed []string
		for _, defect := range fixed {
			name, _, _ := strings.Cut(defect, " ")
			if slices.Contains(measuredOn.missedBy(measuredOn.replayQuick(t, name, jobs)...), defect) {
				missed = append(missed, defect+": "+strings.Join(measuredOn.shownBy[defect], ", "))
			}
		}
		t.Logf("with %d jobs, two minutes show %d. Not shown:\n%s", jobs, all-len(missed), strings.Join(missed, "\n"))
		if jobs > 1 {
			require.Less(t, len(missed), len(fixed))
		}
	}
}
