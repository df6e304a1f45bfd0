//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"mailproof/apptest"
	"mailproof/apptest/trial"
	"mailproof/harness/infra/provider"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/scenarios/search"
)

// runSchedule is "chaos --schedule".
func (f chaosFlags) runSchedule(cmd *cobra.Command, binary string) error {
	for _, flag := range []string{"scenario", "all", "target", "real-delays", "disable-fault", "no-traffic", "search", "search-groups"} {
		if cmd.Flags().Changed(flag) {
			return usage(fmt.Errorf("the file of --schedule says what runs; leave out --%s", flag))
		}
	}
	if err := f.validate(); err != nil {
		return usage(err)
	}
	flags := searchFlags{schedule: f.schedule, seed: f.seed, out: f.out, overlay: f.overlay, env: f.env, verbose: f.verbose}
	return runSchedule(cmd, binary, flags, f.provider)
}

// loadSchedule reads the schedule of a file. If that names a fault for applications, the error says so.
func loadSchedule(file string) (runner.Schedule, error) {
	schedule, err := runner.LoadSchedule(file)
	unknown, isUnknown := errors.AsType[runner.UnknownFaultError](err)
	if isUnknown && slices.ContainsFunc(apptest.Faults(), func(f trial.Fault) bool { return f.Name == unknown.Name }) {
		err = fmt.Errorf("schedule %s: %w", file, runner.FaultOnlyIn(`"mailproof test"`, unknown.Name))
	}
	return schedule, err
}

// runSchedule runs the schedule of a file, for chaos and search. servers is the value of --provider.
func runSchedule(cmd *cobra.Command, binary string, f searchFlags, servers string) error {
	schedule, err := loadSchedule(f.schedule)
	if err != nil {
		return usage(err)
	}
	if err := cmp.Or(schedule.CheckMemory(), runner.CheckTemplates(f.env, schedule)); err != nil {
		return usage(fmt.Errorf("schedule %s: %w", f.schedule, err))
	}
	again := typed("--schedule", shellWord(f.schedule), "--overlay", f.overlay, "--env", f.env)
	if servers != provider.Auto {
		again = append(again, "--provider", servers)
	}
	if cmd.Flags().Changed("seed") || schedule.Seed == 0 {
		schedule.Seed = f.seed
		again = append(again, typed("--seed", f.seed)...)
	}
	schedule = schedule.WithSeed(schedule.Seed)
	scenario, err := schedule.Scenario("schedule")
	if err != nil {
		return usage(err)
	}
	run := chaosFlags{
		seed: schedule.Seed, out: f.out, overlay: f.overlay, env: f.env, verbose: f.verbose, provider: servers, warnings: schedule.Warnings(),
		command: func(...string) string { return binary + " " + cmd.Name() + " " + strings.Join(again, " ") },
	}
	for _, flag := range []string{"for", "target"} {
		if cmd.Flags().Changed(flag) {
			run.warnings = append(run.warnings, "--"+flag+" is ignored, because the schedule says what runs")
		}
	}
	run.then = func(ctx context.Context, on *runner.InfraLauncher, dir string, sum *summary.Run, show *progress) error {
		if !f.shrinkSchedule || sum.Verdict != verify.Fail {
			return nil
		}
		s, result := search.New(on), sum.Scenarios[0]
		s.Dir = dir
		found := &search.Found{Schedule: schedule, Result: result, Dir: filepath.Join(dir, result.Dir), Failed: 1, Runs: 1}
		show.step(shrinkingStep)
		story, err := shrink(ctx, s, found, f.shrink, func(text string) { show.line("%s", text) })
		show.line("%srun it again: %s", story, f.scheduleCommand(binary, filepath.Join(dir, "found", search.FileName)))
		return err
	}
	_, err = runScenarios(cmd.Context(), binary, run, []runner.Scenario{scenario}, cmd.OutOrStdout())
	return err
}
