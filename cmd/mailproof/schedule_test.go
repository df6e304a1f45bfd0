//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest"
	"mailproof/harness/runner"
	"mailproof/scenarios"
)

func TestAnEnvThatNoServiceReadsGetsAWarning(t *testing.T) {
	t.Parallel()
	env := []string{"NOTIFYD_TICKET_PREFECH=50", "MONOLITHD_LEASE=1m", "NOTIFYD_LEASE=1m", "NOTIFYD_SMTP_TLS=starttls", "GOGC=50"}
	warnings := ignoredEnv(env, scenarios.All(scenarios.Draw{})[:1])
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[0], `did you mean "NOTIFYD_TICKET_PREFETCH"?`)
	require.Contains(t, warnings[1], "MONOLITHD_LEASE")

	var out strings.Builder
	require.NoError(t, report(&out, chaosFlags{warnings: warnings}, "mailproof", t.TempDir(), passedRun(t, []string{"lost-reply"})))
	require.Contains(t, out.String(), "warning: --env NOTIFYD_TICKET_PREFECH", "the last screen repeats it")
}

func TestAFaultThatMetNothingIsOnTheLastScreenAndInTheReports(t *testing.T) {
	t.Parallel()
	sum := passedRun(t, []string{"lost-reply"})
	sum.Scenarios[0].Warnings = []string{"no email became FAILED"}
	dir := t.TempDir()
	var out strings.Builder
	require.NoError(t, report(&out, chaosFlags{}, "mailproof", dir, sum))
	require.Contains(t, out.String(), "warning: no email became FAILED")
	for _, file := range []string{"summary.json", "summary.md", "index.html"} {
		body, err := os.ReadFile(filepath.Join(dir, file))
		require.NoError(t, err)
		require.Contains(t, string(body), "no email became FAILED", file)
	}
}

func TestChaosRefusesFlagsThatAScheduleWouldIgnore(t *testing.T) {
	t.Parallel()
	code, out := exitOf(t, "chaos", "--schedule", "mine.json", "--all")
	require.Equal(t, 64, code)
	require.Contains(t, out, "leave out --all")
}

func TestAScheduleWithAFaultForApplicationsIsRefusedWithItsOwner(t *testing.T) {
	t.Parallel()
	load := func(fault string) error {
		file := filepath.Join(t.TempDir(), "mine.json")
		schedule := fmt.Sprintf(`{"variant": "at-least-once", "customers": {"count": 8, "per_second": 8}, "faults": [{"name": %q}]}`, fault)
		require.NoError(t, os.WriteFile(file, []byte(schedule), 0o600))
		_, err := loadSchedule(file)
		return err
	}
	for _, f := range apptest.Faults() {
		if !slices.Contains(runner.ScheduledFaults(false), f.Name) {
			require.ErrorContains(t, load(f.Name), "mine.json: a schedule cannot use the fault "+f.Name)
		}
	}
	require.ErrorContains(t, load("replies-lost"), `only in "mailproof test"; did you mean "reply-lost"`)
	require.ErrorContains(t, load("killed-at-random"), `only in "mailproof test"; did you mean "kill-at-random"`)
	require.ErrorContains(t, load("reply-lots"), `no fault is called "reply-lots"`)
}
