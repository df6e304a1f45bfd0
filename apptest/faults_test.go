package apptest

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// tryTwin runs a [twin] with some faults. A silent connection is given 8 s, twice the twin's time limit.
func tryTwin(t *testing.T, traits string, change func(*application.File), faults ...string) []result.Fault {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	if !slices.Contains(faults, "silent-connection") { // on a busy machine it would hang up before a fault acts
		traits += " no-timeout"
	}
	file := application.File{
		Dir: t.TempDir(), Env: map[string]string{"TWIN": traits},
		Processes: map[string]application.Program{"worker": {Run: self + " twin-worker", Again: 300 * time.Millisecond, Kill: true}},
		Workload:  self + " twin-orders", Quiet: time.Second, Within: 6 * time.Second, Allow: application.Allow{Unavoidable: application.Any},
	}
	if change != nil {
		change(&file)
	}
	c := config(t, file, faults...)
	c.Within = max(file.Within, 8*time.Second)
	if strings.Contains(traits, "moves-on") { // within also ends the silence, and all other emails must arrive before that
		c.Within = 40 * time.Second
	}
	res, err := Run(t.Context(), c)
	require.NoError(t, err)
	require.Len(t, res.Faults, len(faults), "%+v", res.Faults)
	return res.Faults
}

func TestLongNightlyEachEverydayFaultFindsItsDefect(t *testing.T) {
	long(t)
	for _, c := range []struct {
		fault, traits string
		verdict       verify.Verdict
		lost          int
	}{
		{"rejected-after-dot", "drops-451", verify.Fail, 4},
		{"rejected-after-dot", "http drops-500", verify.Fail, 4},
		{"bad-address", "stops-at-rejection", verify.Fail, 9},
		{"bad-address", "http stops-at-rejection", verify.Fail, 9},
		{"rate-limited", "drops-450", verify.Fail, 6},
		{"rate-limited", "http drops-429", verify.Fail, 6},
		{"idle-closed", "keeps never-reconnects", verify.Fail, 10},
		{"idle-closed", "keeps drops-421", verify.Fail, 1},
		{"silent-connection", "no-timeout", verify.Undecided, 12},
		{"silent-connection", "no-timeout keeps connects-early", verify.Undecided, 12},
		{"silent-connection", "http no-timeout", verify.Undecided, 12},
		{"silent-connection", "moves-on forgets", verify.Fail, 1},
		{"silent-connection", "moves-on", verify.Pass, 0},
		{"overlap", "no-lock cron", verify.Fail, 0},
		{"overlap", "no-lock sleeps-first", verify.Fail, 0},
	} {
		t.Run(c.fault+" "+c.traits, func(t *testing.T) {
			t.Parallel()
			f := tryTwin(t, c.traits, nil, c.fault)[0]
			require.Equal(t, c.verdict, f.Verdict, "%+v", f)
			require.Equal(t, c.lost, f.Lost, "%+v", f)
			require.Equal(t, c.fault == "overlap", f.Avoidable > 0, "%+v", f)
		})
	}
}

func TestLongNightlyMendedTwinsPassTheEverydayFaults(t *testing.T) {
	long(t)
	everyday := []string{"rejected-after-dot", "bad-address", "rate-limited", "idle-closed", "silent-connection", "overlap"}
	for traits, faults := range map[string][]string{
		"keeps":                everyday,
		"http":                 everyday,
		"keeps connects-early": {"refused"},
		"keeps asks-noop drops-0 drops-421 drops-451": {"idle-closed"},
		"http new-keys": {"rejected-once"},
		"cron":          {"overlap"},
	} {
		t.Run(traits, func(t *testing.T) {
			t.Parallel()
			for _, f := range tryTwin(t, traits, nil, faults...) {
				require.Equal(t, verify.Pass, f.Verdict, "%+v", f)
			}
		})
	}
}

func TestLongASenderThatHandlesOnlyASilentCloseLosesEmails(t *testing.T) {
	long(t)
	f := tryTwin(t, "keeps drops-421 drops-451", nil, "idle-closed")[0]
	require.Equal(t, verify.Fail, f.Verdict, "%+v", f)
	require.Equal(t, 2, f.Lost, "%+v", f)
	require.Equal(t, "kept connections closed: 3 (silently, with a 421, with a 451)", f.Witness)
}

func TestLongAnAddressIsRejectedForGoodThatDiffersFromRunToRun(t *testing.T) {
	long(t)
	f := tryTwin(t, "random-addresses stops-at-rejection", func(file *application.File) {
		file.Workload += "; ls $RUN_DIR | sed -n 's/.order$/@customers.test/p' > $RUN_DIR/list; touch $RUN_DIR/go"
		file.Expect = "cat $RUN_DIR/list"
		worker := file.Processes["worker"]
		worker.Run = "until [ -e $RUN_DIR/go ]; do sleep 0.1; done; " + worker.Run
		file.Processes["worker"] = worker
	}, "bad-address")[0]
	require.Equal(t, 9, f.Lost, "%+v", f)
}

func TestLongAFaultThatCannotHappenIsNotApplicable(t *testing.T) {
	long(t)
	for _, f := range tryTwin(t, "no-lock", func(file *application.File) {
		worker := file.Processes["worker"]
		worker.Single = true
		file.Processes["worker"] = worker
	}, "idle-closed", "worker-lost", "overlap") {
		require.True(t, f.NotApplicable, "%+v", f)
	}
}

func TestLongASenderThatHasLostItsParentIsStillFound(t *testing.T) {
	long(t)
	f := tryTwin(t, "", func(file *application.File) {
		worker := file.Processes["worker"]
		worker.Run = "(" + worker.Run + " &); sleep 1000"
		file.Processes["worker"] = worker
		file.Within = longWithin
	}, "killed-after-storing")[0]
	require.Equal(t, 1, f.Unavoidable, "%+v", f)
}

// Without a common key, a request that is stored after its sender has left makes a duplicate of the retry.
func TestLongSilentAPIStoresNothingForASenderThatGaveUp(t *testing.T) {
	long(t)
	f := tryTwin(t, "http new-keys", nil, "silent-connection")[0]
	require.Equal(t, verify.Pass, f.Verdict, "%+v", f)
}
