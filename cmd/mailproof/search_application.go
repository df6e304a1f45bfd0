//go:build linux

package main

import (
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
	"mailproof/apptest/learn"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/testreport"
	"mailproof/fakes/cli"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/scenarios/search"
)

// misplacedFlag returns an error for a flag that belongs to the other kind of search: that of an application, which
// has a file, or that of the notification system.
func misplacedFlag(cmd *cobra.Command, hasFile bool) error {
	names := []string{"network", "jobs", "within", "discard-snapshot"}
	why := "needs the file of an application: mailproof search mailproof.yaml"
	if hasFile {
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

// applicationSearch is one call of `mailproof search mailproof.yaml`. It draws schedules, or replays the one of
// --schedule.
type applicationSearch struct {
	flags  searchFlags
	binary string // how the user has called mailproof
	path   string // of the application's file
	config apptest.Config
	given  record.Schedule // only for a replay
}

func (a *applicationSearch) isReplay() bool { return a.flags.schedule != "" }

// searchApplication searches the application of a file, or runs it with one schedule.
func (f searchFlags) searchApplication(ctx context.Context, binary, path string, out io.Writer) error {
	a := &applicationSearch{flags: f, binary: binary, path: path}
	if err := a.loadInput(); err != nil {
		return usage(err)
	}
	dir, err := newRunDir(a.flags.out, a.flags.seed)
	if err != nil {
		return err
	}
	began := time.Now()
	screen := newTestScreen(out)
	session, err := a.openSession(ctx, dir, screen)
	if err != nil {
		return errors.Join(context.Cause(ctx), err, session.Close())
	}
	res, runErr := a.run(ctx, &search.Application{
		Subject: session, Menu: session.Menu, Dir: dir, Seed: a.flags.seed, Parallel: session.Parallel,
		Say: screen.say, Again: a.replayCommand,
	})
	closeErr := session.Close()

	// The report is written and shown also after an error.
	res.File = path
	res.Command = a.ownCommand()
	res.Seconds = time.Since(began).Seconds()
	res.Search.Seconds = res.Seconds
	writeErr := testreport.Write(dir, res)
	linkErr := linkLatest(dir)
	screen.end(res, reportLine(filepath.Join(a.flags.out, "latest")))
	if err := errors.Join(runErr, closeErr, writeErr, linkErr); err != nil {
		return err
	}
	return finished(res.Verdict.ExitCode())
}

// loadInput reads the application's file and the given schedule, and checks the flags. A replay takes its
// schedule's seed.
func (a *applicationSearch) loadInput() error {
	config, err := a.flags.test.config(a.binary, a.path)
	if err != nil {
		if strings.HasPrefix(filepath.Ext(a.path), ".json") {
			return fmt.Errorf("%w; to run a scenario of the notification system: %s chaos --schedule %s", err, a.binary, shellWord(a.path))
		}
		return err
	}
	a.config = config
	if a.isReplay() {
		a.given, err = record.LoadSchedule(a.flags.schedule)
		if err != nil {
			return err
		}
		a.flags.seed = a.given.Seed
	}
	if a.flags.length <= 0 || a.flags.shrink < 0 {
		return errors.New("--for must be more than 0, and --shrink must not be negative")
	}
	return nil
}

// openSession runs the application without a fault, and checks that a given schedule fits it. The caller closes the
// session, also after an error.
func (a *applicationSearch) openSession(ctx context.Context, dir string, screen *testScreen) (*apptest.Session, error) {
	config := a.config
	config.Dir = dir
	config.Seed = a.flags.seed
	config.Begin = screen.begin
	config.Progress = screen.progress
	config.Done = screen.done
	session, err := apptest.Open(ctx, config, a.flags.test.ownNetworks(config, screen.say))
	screen.clear()
	if errors.Is(err, learn.ErrNotTestable) && ctx.Err() == nil {
		return session, cli.Verdict{Code: verify.Invalid.ExitCode(), Text: visible.Text(err.Error())}
	}
	if err != nil {
		return session, err
	}
	if a.isReplay() {
		if err := session.Menu.Fits(a.given); err != nil {
			return session, usage(fmt.Errorf("schedule %s: %w", a.flags.schedule, err))
		}
	}
	return session, nil
}

// run returns a whole result also after an error or an interruption.
func (a *applicationSearch) run(ctx context.Context, s *search.Application) (result.Application, error) {
	withoutFaults := s.Subject.Conclude()
	if judge.BlocksFaults(withoutFaults) {
		res := s.Report()
		res.NotTested = []string{"any fault (first fix what is wrong without one)"}
		return res, nil
	}
	var err error
	if a.isReplay() {
		err = a.replay(ctx, s)
	} else {
		err = a.drawAndShrink(ctx, s)
	}
	res := s.Report()
	switch {
	case ctx.Err() != nil:
		res.Verdict = verify.Worse(res.Verdict, verify.Undecided)
		res.Search.Reason = "it was interrupted"
		res.Search.Left = true
	case err != nil:
		res.Verdict = verify.Worse(res.Verdict, verify.HarnessError)
		res.Search.Reason = err.Error()
	}
	res.Search.Verdict = res.Verdict
	return res, errors.Join(context.Cause(ctx), err)
}

// replay runs the given schedule. If that fails, it is shrunk only with --shrink.
func (a *applicationSearch) replay(ctx context.Context, s *search.Application) error {
	if err := s.Try(ctx, a.given, a.flags.schedule); err != nil {
		return err
	}
	if !a.flags.shrinkSchedule {
		return nil
	}
	return s.Shrink(ctx, a.flags.shrink)
}

// drawAndShrink runs random schedules, and shrinks the first one that fails.
func (a *applicationSearch) drawAndShrink(ctx context.Context, s *search.Application) error {
	s.Say(fmt.Sprintf("seed %d, %s, %d schedules at a time, folder %s", a.flags.seed, a.flags.length, s.Parallel, s.Dir))
	if err := s.Run(ctx, a.flags.length); err != nil {
		return err
	}
	return s.Shrink(ctx, a.flags.shrink)
}

// ownCommand returns the command line that repeats this call.
func (a *applicationSearch) ownCommand() string {
	if a.isReplay() {
		return a.replayCommand(a.flags.schedule)
	}
	return a.commandWith("--for", a.flags.length, "--seed", a.flags.seed)
}

// replayCommand returns the command line that runs the schedule in a file.
func (a *applicationSearch) replayCommand(file string) string {
	return a.commandWith("--schedule", shellWord(file))
}

// commandWith returns the command line of a search of the same application. flags are pairs of a name and a value.
func (a *applicationSearch) commandWith(flags ...any) string {
	test := a.flags.test
	words := typed(append(flags, "--network", strings.TrimPrefix(test.network, "none"))...)
	if test.within > 0 {
		words = append(words, "--within", test.within.String())
	}
	return strings.Join(append([]string{a.binary, "search", shellWord(a.path)}, words...), " ")
}
