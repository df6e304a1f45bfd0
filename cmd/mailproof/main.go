// Command mailproof injects faults, and shows from evidence whether an email was lost or needlessly
// duplicated. It tests any application ("test", in package apptest), serves fake mail servers
// ("inbox" and "fake", in package cli), and runs and breaks the notification system ("up" and
// "chaos", in package scenarios).
//
// This package reads flags, prints, turns a verdict into the exit code, and runs the mutants.
//
// It also builds for macOS and Windows, without the commands that start servers. Their files
// have the build constraint "linux".
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
	_ "time/tzdata" // the inbox's image has no time zones

	"github.com/spf13/cobra"

	"mailproof/apptest/application"
	"mailproof/fakes/cli"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

func main() {
	maybeRunAsGuardian()
	os.Exit(run(os.Args))
}

// errInterrupted is the cause of a context that Ctrl-C or SIGTERM ended.
var errInterrupted = errors.New("interrupted")

// verdictError carries a verdict to the exit code. The result is already printed.
type verdictError struct{ verdict verify.Verdict }

func (e verdictError) Error() string { return string(e.verdict) }

func run(args []string) int {
	ctx, stop := interruptible(os.Stderr)
	defer stop()
	if filepath.Base(args[0]) == "sendmail" { // a link to the program
		args = slices.Insert(args, 1, "inbox", "sendmail")
	}
	return exitCode(execute(ctx, rootCommand(args[0]), args[1:]), os.Stderr)
}

// exitCode of the binary: a verdict's own, [exitUsage] for a mistake in the
// command line, else that of a harness error.
func exitCode(err error, stderr interface{ WriteString(string) (int, error) }) int {
	var v verdictError
	var evaluated cli.Verdict
	var mistake usageError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &v):
		return v.verdict.ExitCode()
	case errors.As(err, &evaluated):
		_, _ = stderr.WriteString(evaluated.Text + "\n")
		return evaluated.Code
	case errors.Is(err, errInterrupted):
		return verify.Undecided.ExitCode()
	case errors.As(err, &mistake):
		_, _ = stderr.WriteString("mailproof: " + strings.TrimSpace(visible.Text(err.Error())) + "\n--help says what there is\n")
		return exitUsage
	}
	_, _ = stderr.WriteString("mailproof: " + visible.Text(err.Error()) + "\n")
	return verify.HarnessError.ExitCode()
}

// fasterThanAKey is less than a person needs to press Ctrl-C again.
const fasterThanAKey = 100 * time.Millisecond

// interruptible cancels its context at the first Ctrl-C or SIGTERM, so that the run removes its
// faults and stops its servers. A second signal ends the process immediately, and the guardian
// cleans up.
func interruptible(stderr *os.File) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		if _, ok := <-signals; !ok {
			return
		}
		first := time.Now()
		if !application.Isolated() { // its parent says it
			fmt.Fprintln(stderr, "\ninterrupted: shutting down; press Ctrl-C again to stop immediately")
		}
		cancel(errInterrupted)
		for again := range signals {
			sameSignal := time.Second
			if again == os.Interrupt {
				sameSignal = fasterThanAKey
			}
			if time.Since(first) > sameSignal { // timeout(1) sends its signal twice
				os.Exit(128 + int(syscall.SIGINT))
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(signals)
		cancel(nil)
	}
}

func rootCommand(binary string) *cobra.Command {
	root := &cobra.Command{
		Use:   "mailproof",
		Short: "Break a system that sends email, and find out what its customers receive",
		Long: `mailproof is a fault-injection harness for email. It breaks the mail server, kills
workers and interrupts databases and brokers, then shows which emails are lost,
late or arrive twice.

  mailproof chaos   break the notification system that comes with mailproof
  mailproof gate    decide its acceptance criteria, for CI
  mailproof demo    see a first finding in a built-in shop
  mailproof init    write mailproof.yaml for the application in this folder
  mailproof test    inject the faults into that application

"mailproof inbox" replaces Mailpit in your own tests, with faults.

Exit codes: 0 pass or skipped, 1 fail, 2 undecided or interrupted, 3 invalid,
4 harness error, 64 an invalid command line or file (nothing was started), 130
stopped immediately by a second Ctrl-C.`,
		Version:       version(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.Flags().Bool("version", false, "print the version")
	root.SetVersionTemplate("{{.Version}}\n")
	root.AddCommand(initCommand(), versionCommand())
	root.AddCommand(cli.Commands()...)
	inbox, _, _ := root.Find([]string{"inbox"})
	inbox.AddCommand(sendmailCommand())
	addLinuxCommands(root, shellWord(binary))
	groupCommands(root)
	return root
}

// groupCommands arranges the help like the folders of the manual.
func groupCommands(root *cobra.Command) {
	for _, group := range []struct{ id, title, commands string }{
		{"harness", "Break and measure the notification system", "chaos gate bench search crash-table fuzz mutants check setup"},
		{"system", "Run the notification system", "up"},
		{"fakes", "Fake mail servers", "inbox fake compare"},
		{"test", "Test your own application", "demo init test"},
	} {
		root.AddGroup(&cobra.Group{ID: group.id, Title: group.title + " (docs/" + group.id + "/):"})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(group.commands), cmd.Name()) {
				cmd.GroupID = group.id
			}
		}
	}
}
