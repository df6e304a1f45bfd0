//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"mailproof/apptest"
	"mailproof/apptest/result"
	"mailproof/apptest/testreport"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports"
	"mailproof/scenarios"
)

func checkCommand() *cobra.Command {
	var verbose bool
	cmd := &cobra.Command{
		Use:   "check RUN",
		Short: "Evaluate a finished run again from its saved evidence",
		Long: `Reads the evidence in the folder of a run of chaos, gate or test, evaluates it, and writes
the reports again. The criteria of a gate are decided again. It starts nothing.

If evidence is missing, changed or unreadable, it says why, ends with exit code 4, and
leaves every file as it is.`,
		Example: "  mailproof check runs/latest\n  mailproof check runs/test/latest",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("check: name one folder of a run, such as runs/latest")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			saved, err := readRun(args[0])
			if errors.Is(err, errRunOfTest) {
				return checkTest(cmd.OutOrStdout(), args[0])
			}
			if err != nil {
				return err
			}
			return checkRun(cmd.Context(), cmd.OutOrStdout(), args[0], saved, verbose)
		},
	}
	verboseFlag(cmd, &verbose)
	return cmd
}

const evaluatingSaved = "evaluating the saved evidence"

func checkRun(ctx context.Context, out io.Writer, dir string, saved summary.Run, verbose bool) error {
	show := newProgress(out, nil).watch(ctx, verbose)
	show.step(evaluatingSaved)
	sum, err := scenarios.EvaluateAgain(dir)
	show.end()
	if err != nil {
		return err
	}
	files := notWritten
	switch lost := lostEvidence(saved, sum); {
	case lost != nil:
		lastScreen{Run: sum, files: "no report was written", verbose: true}.print(out)
		return lost
	case saved.OfFirstRelease():
		_, _ = fmt.Fprintln(out, "the first release saved this run: the checks of single scenarios are quoted from its summary")
	default:
		if files, err = written(out, dir, reports.Write(dir, sum)); err != nil {
			return err
		}
	}
	for i, then := range saved.Scenarios {
		if now := sum.Scenarios[i]; now.Verdict != then.Verdict {
			_, _ = fmt.Fprintln(out, visible.Text(fmt.Sprintf("%s/%s was saved as %s; today's checks say %s", then.Name, then.Policy, then.Verdict, now.Verdict)))
		}
	}
	if sum.Gate != nil {
		return decision(out, dir, sum, files)
	}
	return lastScreen{Run: sum, files: files, verbose: verbose}.conclude(out, "run it again: "+sum.Command)
}

// checkTest evaluates a run of "mailproof test" again.
func checkTest(out io.Writer, dir string) error {
	var res result.Application
	if err := readSummary(dir, &res); err != nil {
		return err
	}
	show, files := newTestScreen(out), notWritten
	again, err := apptest.Check(dir)
	switch {
	case res.Error != "" && len(res.Faults) == 0:
		show.say("nothing was evaluated again: the test ended with this error before its first result:\n" + res.Error)
	case errors.Is(err, fs.ErrNotExist) && !hasRecords(dir):
		show.say("nothing was evaluated again: the folder holds no records, as after a test by an earlier release. This is its saved result.")
	case err != nil:
		return fmt.Errorf("%w; the files in the folder stay as they were", err)
	default:
		res, err = withSavedDetails(again, res)
		if err != nil {
			return err
		}
		files, err = written(out, dir, testreport.Write(dir, res))
		if err != nil {
			return err
		}
	}
	for _, f := range res.Faults {
		show.done(f)
	}
	show.end(res, files)
	return finished(res.Verdict.ExitCode())
}

// withSavedDetails adds to a result what the records do not hold. A fault without a record is an
// error, because it may have been the one that failed.
func withSavedDetails(again, saved result.Application) (result.Application, error) {
	again.File, again.Command, again.Seconds, again.Jobs = saved.File, saved.Command, saved.Seconds, saved.Jobs
	again.Version, again.Error = saved.Version, saved.Error
	again.Unfinished = saved.Unfinished
	ofFaults := verify.SkippedRun
	for _, then := range saved.Faults {
		ofFaults = verify.Worse(ofFaults, then.Verdict)
		i := slices.IndexFunc(again.Faults, func(f result.Fault) bool { return f.Name == then.Name })
		if i < 0 {
			return again, fmt.Errorf("the record of the fault %q (%s) is missing; the files in the folder stay as they were", then.Name, then.Verdict)
		}
		again.Faults[i].Logs, again.Faults[i].Alone = then.Logs, then.Alone
	}
	if verify.Worse(ofFaults, saved.Verdict) != ofFaults { // the test ended early
		again.Verdict, again.Summary = verify.Worse(again.Verdict, saved.Verdict), saved.Summary
	}
	if again.Verdict == saved.Verdict {
		again.NotTested = saved.NotTested
	}
	if again.Search = saved.Search; again.Search != nil {
		again.Search.Verdict = again.Verdict
		if again.Verdict == saved.Verdict && len(saved.Search.Repeated) > 0 { // it also speaks of runs that are not judged again
			again.Summary = saved.Summary
		}
	}
	return again, nil
}

const notWritten = "no report was written: the files in the folder stay as they were"

// written returns the line about the files, after writing the reports has ended with err.
func written(out io.Writer, dir string, err error) (string, error) {
	if err != nil {
		return notWritten, unlessReadOnly(out, err)
	}
	return reportLine(dir), nil
}

// unlessReadOnly prints the error of a read-only folder and returns nil. So evidence can be
// evaluated in another user's folder or in a CI archive.
func unlessReadOnly(out io.Writer, err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		fmt.Fprintf(out, "the files in the folder stay as they were: %v\n", err)
		return nil
	}
	return err
}
