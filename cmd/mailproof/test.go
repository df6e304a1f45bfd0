//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"mailproof/apptest"
	"mailproof/apptest/application"
	"mailproof/apptest/baseline"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/learn"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/snapshot"
	"mailproof/apptest/testreport"
	"mailproof/apptest/trial"
	"mailproof/fakes/cli"
	"mailproof/harness/verify"
	"mailproof/internal/duration"
	"mailproof/internal/visible"
)

type testFlags struct {
	only      []string
	skip      []string
	quick     bool
	quickTime time.Duration
	update    bool
	step      string
	seed      uint64
	network   string
	out       string
	within    time.Duration
	jobs      int
	discard   bool
	// formerQuick limits --quick to the faults that it had in earlier releases: see [mayBePartial].
	formerQuick bool
}

func testCommand(binary string) *cobra.Command {
	var f testFlags
	cmd := &cobra.Command{
		Use:   "test [mailproof.yaml]",
		Short: "What do your customers receive when your application breaks?",
		Long: `Starts your application as the file describes it, in any language, with a mail server
that fails on purpose. Two fault-free runs show which emails it sends. Then each
fault gets a fresh run, and one line says which emails were lost or duplicated. Faults run side
by side, each with its own network and services.

Services are new and empty. The application cannot reach the network: it runs in a
network of its own, with nothing but loopback. What it writes, in any folder, is thrown away
after each run, and it reaches no Unix socket of this machine, except for the paths under
share. --network host turns all that off. Then the application can send real emails and
change real data.
The containers of a compose file always run in a network of their own.

The file needs only order. docs/reference/mailproof-yaml.md explains all fields.
  env: {EMAIL_HOST: $SMTP_HOST, EMAIL_PORT: $SMTP_PORT}   # how it finds the mail server
  services: [postgres]                                    # new and empty for each fault
  prepare: ./shop migrate                                 # runs once before the processes
  processes: {worker: ./shop worker}                      # started again when they end
  order: ./shop order $N $EMAIL                           # what one customer does

docs/reference/faults.md lists the faults that --only and --skip take.

Exit codes: 0 pass or skipped, 1 fail, 2 undecided or interrupted, 3 invalid, 4 harness
error, 64 an invalid command line or file.`,
		Example: `  mailproof init                        write mailproof.yaml for the application in this folder
  mailproof test                        every fault
  mailproof test --quick                the faults that find most, for each pull request
  mailproof test --only reply-lost      one fault
  mailproof test --update-baseline      accept today's findings; from then on only new ones fail
  mailproof test shop/mailproof.yaml    a file elsewhere; its commands run in its folder`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := "mailproof.yaml"
			if len(args) > 0 {
				path = args[0]
			}
			if parallel.IsJob() {
				f.serve(cmd.Context(), binary, path)
				return nil
			}
			if cmd.Flags().Changed("quick-time") && !f.quick {
				return usage(errors.New("--quick-time needs --quick"))
			}
			if !cmd.Flags().Changed("seed") {
				f.seed = uint64(rand.Uint32())
			}
			return f.run(cmd.Context(), binary, path, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.only, "only", nil, "faults to inject (default: all)")
	flags.StringSliceVar(&f.skip, "skip", nil, "faults to leave out")
	flags.BoolVar(&f.quick, "quick", false, "the faults that find most for their time, and as many others as fit into --quick-time")
	f.quickTime = defaultQuickTime
	flags.Var((*duration.Flag)(&f.quickTime), "quick-time", "--quick starts a further fault only if it can be expected to end this long after the test began")
	flags.BoolVar(&f.update, "update-baseline", false, "accept the findings of this test: write them to "+baseline.Name+" next to the file")
	flags.StringVar(&f.step, "step", "", `the only step or service to break, as the table of steps names it, such as "web: COMMIT"`)
	flags.Uint64Var(&f.seed, "seed", 0, "random seed (default: a new one)")
	f.runFlags(cmd)
	flags.StringVar(&f.out, "out", filepath.Join("runs", "test"), "folder of the reports")
	return cmd
}

// runFlags adds those that "mailproof search" has too.
func (f *testFlags) runFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.network, "network", "none", "none, or host: the application can reach everything that this machine can")
	flags.IntVar(&f.jobs, "jobs", 0, "most runs at the same time (default: as many as memory and CPU allow)")
	flags.Var((*duration.Flag)(&f.within), "within", "how long a missing email is awaited, such as 10m (default: within of the file)")
	flags.BoolVar(&f.discard, "discard-snapshot", false, "run prepare, even if an earlier test has kept a snapshot of its result")
}

// check finds the mistakes of the command line.
func (f testFlags) check(file application.File) error {
	switch {
	case f.within < 0:
		return fmt.Errorf("--within %s is negative", f.within)
	case f.quickTime < 0:
		return fmt.Errorf("--quick-time %s is negative", f.quickTime)
	case f.jobs < 0:
		return fmt.Errorf("--jobs %d is negative", f.jobs)
	case f.quick && len(f.only) > 0:
		return errors.New("--quick and --only both choose the faults: give one of them")
	case f.network != "none" && f.network != "host":
		return fmt.Errorf("--network %q is none of none, host", f.network)
	case file.Compose != "" && f.network != "none":
		return errors.New("--network is not for a compose file: its containers and commands cannot leave their network")
	}
	known := faultNames(apptest.Faults())
	for flag, names := range map[string][]string{"--only": f.only, "--skip": f.skip} {
		if i := slices.IndexFunc(names, func(name string) bool { return !slices.Contains(known, name) }); i >= 0 {
			return fmt.Errorf("%s: %s", flag, baseline.UnknownFault(names[i], known))
		}
	}
	if err := apptest.CheckFields(file, f.only); err != nil {
		return fmt.Errorf("--only: %w", err)
	}
	if len(f.chosen(file)) == 0 {
		return errors.New("--skip leaves no fault to inject")
	}
	if f.timed() && !slices.ContainsFunc(f.chosen(file), apptest.WasQuick) {
		return errors.New("--skip leaves no fault of --quick to inject")
	}
	return nil
}

func faultNames(faults []trial.Fault) (names []string) {
	for _, fault := range faults {
		names = append(names, fault.Name)
	}
	return names
}

// chosen lists the faults that may run.
func (f testFlags) chosen(file application.File) []string {
	return slices.DeleteFunc(faultNames(apptest.FaultsOf(file)), func(name string) bool {
		notNamed := len(f.only) > 0 && !slices.Contains(f.only, name)
		notInBaseline := f.formerQuick && !apptest.WasQuick(name)
		return notNamed || notInBaseline || slices.Contains(f.skip, name)
	})
}

// useBaseline reads the one beside the application's file.
func (f *testFlags) useBaseline(c *apptest.Config, say func(string)) error {
	path := filepath.Join(c.File.Dir, baseline.Name)
	file, err := baseline.Read(path, judge.IDs(), append(faultNames(apptest.Faults()), facts.NoFault, facts.SingleOrder))
	if err != nil {
		return fileError{err}
	}
	complete := len(f.only) == 0 && f.step == ""
	if file != nil {
		c.Baseline = file.Findings
		complete = complete || file.Complete
		f.formerQuick = f.timed() && mayBePartial(*file)
	}
	if f.formerQuick {
		c.Only = f.chosen(c.File)
		say(partialBaseline)
	}
	if !f.update {
		return nil
	}
	if f.quick {
		say("--update-baseline runs every fault, also with --quick: a faster machine must find nothing that the baseline lacks")
	}
	c.UpdateBaseline = func(entries []record.Known) error {
		if err := baseline.Write(path, baseline.File{Complete: complete, Findings: entries}); err != nil {
			return err
		}
		say(fmt.Sprintf("\nwrote %s (entries: %d)", path, len(entries)))
		return nil
	}
	return nil
}

// config reads the file. It leaves out the folder, and where the results are shown.
func (f testFlags) config(binary, path string) (apptest.Config, error) {
	file, err := application.Load(path)
	if err != nil {
		return apptest.Config{}, fileError{err}
	}
	err = f.check(file)
	if f.within > 0 {
		file.Within, file.WithinWritten = f.within, true
	}
	again := func(fault string) string { return f.command(binary, path, fault) }
	c := apptest.Config{File: file, Seed: f.seed, Only: f.chosen(file), Step: f.step, Within: f.within, Again: again}
	if f.timed() {
		c = apptest.WithQuickTime(c, f.quickTime)
	}
	return apptest.WithCache(c, f.cache(file, path)), err
}

// command repeats the test, or only the faults that are named, with commas between them.
func (f testFlags) command(binary, path, fault string) string {
	words := typed("--seed", f.seed, "--only", cmp.Or(fault, strings.Join(f.only, ",")), "--network", strings.TrimPrefix(f.network, "none"))
	if fault == "" {
		words = append(words, typed("--quick", f.timed(), "--skip", strings.Join(f.skip, ","))...)
	}
	if fault == "" && f.timed() && f.quickTime != defaultQuickTime {
		words = append(words, "--quick-time", f.quickTime.String())
	}
	if f.step != "" {
		words = append(words, "--step", shellWord(f.step))
	}
	if f.within > 0 {
		words = append(words, "--within", f.within.String())
	}
	return strings.Join(append([]string{binary, "test", shellWord(path)}, words...), " ")
}

// snapshotsVariable names the folder that keeps snapshots between tests, or is "off".
const snapshotsVariable = "MAILPROOF_SNAPSHOTS"

// cache is where the test of a file keeps its snapshot.
func (f testFlags) cache(file application.File, path string) snapshot.Cache {
	dir := os.Getenv(snapshotsVariable)
	if base, err := os.UserCacheDir(); dir == "" && err == nil {
		dir = filepath.Join(base, "mailproof", "snapshots")
	}
	absolute, err := filepath.Abs(dir)
	if dir == "" || dir == "off" || err != nil {
		return snapshot.Cache{}
	}
	name := filepath.Base(path)
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		name = "mailproof.yaml"
	}
	c := snapshot.Cache{Dir: absolute, File: filepath.Join(file.Dir, name), Own: []string{filepath.Join(file.Dir, baseline.Name)}, Discard: f.discard}
	for _, output := range []string{"/proc/self/fd/1", "/proc/self/fd/2"} {
		if target, err := filepath.EvalSymlinks(output); err == nil {
			c.Own = append(c.Own, target)
		}
	}
	return c
}

// serve is the life of a job that the test has started with the same command line.
func (f testFlags) serve(ctx context.Context, binary, path string) {
	parallel.ServeJob(ctx, func(dir string, seed uint64) (trial.Config, error) {
		f.seed = seed
		c, err := f.config(binary, path)
		c.Dir = dir
		return c.Config, err
	})
}

// test runs the faults side by side, if each can have a network of its own.
func (f testFlags) test(ctx context.Context, c apptest.Config, say func(string)) (result.Application, error) {
	if jobs := f.ownNetworks(c, say); jobs != nil {
		return apptest.RunJobs(ctx, c, *jobs)
	}
	return apptest.Run(ctx, c)
}

// ownNetworks returns nil, and says why, if the runs cannot each have a network of their own.
func (f testFlags) ownNetworks(c apptest.Config, say func(string)) *apptest.Jobs {
	switch {
	case c.File.Compose != "":
		say("compose: one fault at a time, because the runs would share the project's ports and volumes")
		return &apptest.Jobs{Most: 1, Say: say}
	case f.network == "host":
		say("--network host: one fault at a time; sendmail, the fixed ports and host names are not redirected. Nothing is isolated: the application can change real files and databases, and reach real providers with its real keys")
	default:
		return &apptest.Jobs{Most: f.jobs, Say: say}
	}
	return nil
}

func (f testFlags) run(ctx context.Context, binary, path string, out io.Writer) error {
	c, err := f.config(binary, path)
	show := newTestScreen(out)
	if err == nil {
		err = f.useBaseline(&c, show.say)
	}
	if err != nil {
		return usage(err)
	}
	_ = os.Remove(filepath.Join(f.out, "latest")) // if this process is killed, CI must not find an older result
	dir, err := newRunDir(f.out, f.seed)
	if err != nil {
		return err
	}
	c.Dir, c.Begin, c.Progress, c.Done = dir, show.begin, show.progress, show.done
	show.plan = "now the faults: a line follows as each ends. A missing email is awaited for " + judge.About(c.File.Within)
	link := sync.OnceValue(func() error { return linkLatest(dir) }) // before the faults, which may copy its folder
	c = apptest.WithInterim(c, func(now apptest.Interim) {
		now.Result.Seconds = time.Since(show.began).Seconds()
		// After a second signal or a kill, this is the report. An error recurs at the end, and is returned there.
		_ = errors.Join(testreport.Write(dir, f.complete(now.Result, c, binary, path)), link())
		if !now.Last { // or the last screen follows at once
			show.news(now.Result)
		}
	})
	res, err := f.test(ctx, c, show.say)
	show.clear()
	if ctx.Err() != nil {
		err = errors.Join(context.Cause(ctx), err)
	}
	if len(res.Faults) == 0 && err != nil {
		res.File = path
		res.Command = c.Again("")
		notTestable := errors.Is(err, learn.ErrNotTestable) && ctx.Err() == nil
		if err = errors.Join(err, reportUnstarted(dir, res, err)); notTestable {
			return cli.Verdict{Code: verify.Invalid.ExitCode(), Text: visible.Text(err.Error())}
		}
		return err
	}
	if err != nil && ctx.Err() == nil {
		res.Error = err.Error()
	}
	res = f.complete(res, c, binary, path)
	err = errors.Join(err, saveReport(dir, res))
	show.end(res, reportLine(filepath.Join(f.out, "latest")))
	if err != nil {
		return err
	}
	return finished(res.Verdict.ExitCode())
}

// complete adds to a result what only the command line and the file say.
func (f testFlags) complete(res result.Application, c apptest.Config, binary, path string) result.Application {
	res.File = path
	res.Command = c.Again("")
	res.Version = version()
	res.NotTested = slices.Clone(res.NotTested)
	all, chosen := len(apptest.FaultsOf(c.File)), len(c.Only)
	if len(f.only) > 0 && chosen < all && res.Jobs > 0 {
		res.NotTested = append(res.NotTested, fmt.Sprintf("%d of %d faults (--only)", all-chosen, all))
	} else if len(f.skip) > 0 {
		res.NotTested = append(res.NotTested, strings.Join(f.skip, ", ")+" (--skip)")
	}
	if f.timed() && res.Jobs > 0 {
		res = f.completeQuick(res, c, binary)
	}
	if f.step != "" {
		res.NotTested = append(res.NotTested, "other steps and services (--step)")
	}
	res.NotTested = append(res.NotTested, apptest.Undeclared(c.File)...)
	return res
}

// saveReport writes the report of a test, and makes it the latest.
func saveReport(dir string, res result.Application) error {
	return errors.Join(testreport.Write(dir, res), linkLatest(dir))
}

// finished is the exit code of a test that has printed its result.
func finished(code int) error {
	for _, v := range []verify.Verdict{verify.Pass, verify.Fail, verify.Undecided, verify.Invalid, verify.HarnessError} {
		if v.ExitCode() == code {
			return verdictError{v}
		}
	}
	return fmt.Errorf("the test ended without a result (exit code %d)", code)
}
