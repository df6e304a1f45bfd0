//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/judge"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
	"mailproof/internal/testwait"
)

// stuckLaterShop has a finding under rejected-after-dot. Under the fault rate-limited, it runs a command and never ends.
const stuckLaterShop = `processes: {worker: '%q demo shop %s'}
order: |
  case $(readlink /proc/$$/fd/1) in */rate-limited/*) %s; exec sleep 3600;; esac
  echo "$N $EMAIL" >> "$RUN_DIR/orders"
orders: 1
expect: cut -d ' ' -f 2 "$RUN_DIR/orders" "$RUN_DIR/orders"
quiet: 100ms
within: 1h
`

const stuckLaterFaults = "rejected-after-dot,rate-limited"

func writeStuckLaterShop(t *testing.T, whenStuck string) (dir string) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	dir = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), fmt.Appendf(nil, stuckLaterShop, self, buggyShop, whenStuck), 0o600))
	return dir
}

func requireFindingOfAnUnfinishedTest(t *testing.T, dir string) {
	t.Helper()
	var res result.Application
	require.NoError(t, readSummary(dir, &res))
	require.Equal(t, verify.Fail, res.Verdict)
	require.Len(t, res.Distinct(), 1)
	require.Contains(t, res.NotTested, "1 of 2 faults (the test ended early): rate-limited")
	require.FileExists(t, filepath.Join(dir, "index.html"))
	junit, err := os.ReadFile(filepath.Join(dir, "junit.xml"))
	require.NoError(t, err)
	require.Regexp(t, `<testcase name="rate-limited"[^>]*>\s*<skipped `, string(junit))
}

func TestAFindingIsShownAndSavedBeforeTheTestEnds(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *command){
		"SIGTERM": func(t *testing.T, c *command) {
			require.NoError(t, c.Process.Signal(syscall.SIGTERM))
			require.Equal(t, verify.Undecided.ExitCode(), c.end(t), c.said.String())
		},
		"Ctrl-C twice": func(t *testing.T, c *command) {
			resume := c.pauseGuardian(t) // so that the stop in good order cannot end first
			c.interrupt(t)
			c.sees(t, "press Ctrl-C again")
			time.Sleep(fasterThanAKey) // or it counts as the same one
			c.interrupt(t)
			require.Equal(t, 130, c.end(t), c.said.String())
			resume()
			testwait.Until(t, func() bool { return len(c.left(t)) == 0 }, "its processes have ended")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, out := writeStuckLaterShop(t, "true"), t.TempDir()
			c := startCommand(t, "test", dir, "--only", stuckLaterFaults, "--network", "host", "--out", out)
			c.sees(t, "Usual causes:")
			c.sees(t, "repeat it: ")
			end(t, c)
			requireFindingOfAnUnfinishedTest(t, filepath.Join(out, "latest"))
		})
	}
}

func TestTheActionKeepsTheReportAtATimeLimit(t *testing.T) {
	t.Parallel()
	dir := writeStuckLaterShop(t, "kill -INT $"+stepShell)
	job := runAction(t, dir, map[string]string{"only": stuckLaterFaults, "network": "host"})
	require.Equal(t, verify.Undecided.ExitCode(), job.code, job.log)
	require.Contains(t, job.summary, "**FAIL**")
	requireFindingOfAnUnfinishedTest(t, job.outputs["report"])
}

func TestADefectThatSeveralFaultsShowIsNewsOnce(t *testing.T) {
	s := fixture.ReadCase(t, "../../apptest/judge/testdata/records/dual-write.json.gz")
	require.Greater(t, len(s.Records), 2)
	for _, direction := range []string{"its place is known first", "its place is known last"} {
		var out strings.Builder
		show := newTestScreen(&out)
		for n := range s.Records {
			show.news(judge.Conclude(s.Learned, s.Records[:n+1]))
		}
		require.Equal(t, 1, strings.Count(out.String(), "repeat it: "), direction)
		slices.Reverse(s.Records)
	}
}

func TestAFailureIsNewsAfterTheSameDefectWasUndecided(t *testing.T) {
	show := newTestScreen(new(strings.Builder))
	finding := func(v verify.Verdict, place string) result.Finding {
		return result.Finding{ID: "dual-write", Verdict: v, Place: place}
	}
	require.True(t, show.isNews(finding(verify.Undecided, "web")))
	require.True(t, show.isNews(finding(verify.Fail, "web")))
	require.False(t, show.isNews(finding(verify.Undecided, "web")))
	require.True(t, show.isNews(finding(verify.Fail, "worker")), "another place is another defect")
}
