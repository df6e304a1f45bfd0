//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"mailproof/apptest"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/fakes/cli"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports"
	"mailproof/scenarios/search"
)

// misplacedFlag returns an error for a flag that belongs to the other kind of search.
func misplacedFlag(cmd *cobra.Command, file bool) error {
	names, why := []string{"network", "jobs", "within", "discard-snapshot"}, "needs the file of an application: mailproof search mailproof.yaml"
	if file {
		names = []string{"target", "groups", "coverage", "overlay", "env", "verbose"}
		why = "is for the notification system, not for the file of an application"
	}
	for _, name := range names {
		if cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s %s", name, why)
		}
	}
	return nil
}

// applicationCommand is the search of the same application, with further flags.
func (f searchFlags) applicationCommand(binary, path string, flags ...any) string {
	words := typed(append(flags, "--network", strings.TrimPrefix(f.test.network, "none"))...)
	if f.test.within > 0 {
		words = append(words, "--within", f.test.within.String())
	}
	return strings.Join(append([]string{binary, "search", shellWord(path)}, words...), " ")
}

// searchApplication searches the application of a file, or runs it with one schedule.
func (f searchFlags) searchApplication(ctx context.Context, binary, path string, out io.Writer) error {
	c, err := f.test.config(binary, path)
	if err != nil && strings.HasPrefix(filepath.Ext(path), ".json") {
		err = fmt.Errorf("%w; to run a scenario of the notification system: %s chaos --schedule %s", err, binary, shellWord(path))
	}
	var given apptest.Schedule
	if err == nil && f.schedule != "" {
		given, err = record.LoadSchedule(f.schedule)
		f.seed = given.Seed
	}
	if err == nil && (f.length <= 0 || f.shrink < 0) {
		err = errors.New("--for must be more than 0, and --shrink must not be negative")
	}
	if err != nil {
		return usage(err)
	}
	if c.Dir, err = newRunDir(f.out, f.seed); err != nil {
		return err
	}
	began, show := time.Now(), newTestScreen(out)
	c.Seed, c.Begin, c.Progress, c.Done = f.seed, show.begin, show.progress, show.done
	session, err := apptest.Open(ctx, c, f.test.ownNetworks(c, show.say))
	if show.clear(); err == nil && f.schedule != "" {
		if err = session.Menu.Fits(given); err != nil {
			err = usage(fmt.Errorf("schedule %s: %w", f.schedule, err))
		}
	}
	if errors.Is(err, apptest.ErrNotTestable) && ctx.Err() == nil {
		err = cli.Verdict{Code: verify.Invalid.ExitCode(), Text: visible.Text(err.Error())}
	}
	if err != nil {
		return errors.Join(context.Cause(ctx), err, session.Close())
	}
	s := &search.Application{
		Subject: session, Menu: session.Menu, Dir: c.Dir, Seed: f.seed, Parallel: session.Parallel, Say: show.say,
		Again: func(schedule string) string {
			return f.applicationCommand(binary, path, "--schedule", shellWord(schedule))
		},
	}
	result, err := f.runApplication(ctx, s, given)
	err = errors.Join(err, session.Close())
	result.File, result.Seconds, result.Command = path, time.Since(began).Seconds(), f.applicationCommand(binary, path, "--for", f.length, "--seed", f.seed)
	if result.Search.Seconds = result.Seconds; f.schedule != "" {
		result.Command = s.Again(f.schedule)
	}
	err = errors.Join(err, reports.WriteApplication(c.Dir, result), linkLatest(c.Dir))
	show.end(result, reportLine(filepath.Join(f.out, "latest")))
	return cmp.Or(err, finished(result.Verdict.ExitCode()))
}

// runApplication returns a whole result also after an error.
func (f searchFlags) runApplication(ctx context.Context, s *search.Application, given apptest.Schedule) (result reports.Application, err error) {
	if judge.BlocksFaults(s.Subject.Conclude()) {
		result = s.Report()
		result.NotTested = []string{"any fault (first fix what is wrong without one)"}
		return result, nil
	}
	if f.schedule != "" {
		err = s.Try(ctx, given, f.schedule)
	} else {
		s.Say(fmt.Sprintf("seed %d, %s, %d schedules at a time, folder %s", f.seed, f.length, s.Parallel, s.Dir))
		err = s.Run(ctx, f.length)
	}
	if err == nil && (f.schedule == "" || f.shrinkSchedule) {
		err = s.Shrink(ctx, f.shrink)
	}
	result = s.Report()
	switch {
	case ctx.Err() != nil:
		result.Verdict, result.Search.Reason, result.Search.Left = verify.Worse(result.Verdict, verify.Undecided), "it was interrupted", true
	case err != nil:
		result.Verdict, result.Search.Reason = verify.Worse(result.Verdict, verify.HarnessError), err.Error()
	}
	result.Search.Verdict = result.Verdict
	return result, errors.Join(context.Cause(ctx), err)
}
