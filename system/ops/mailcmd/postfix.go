package mailcmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"mailproof/system/dispatch/dlq"
	"mailproof/system/outcome/postfixlog"
	"mailproof/system/outcome/postfixlog/logtail"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/retry"
)

const postfixHelp = `Ask the mail provider now; $program does it regularly. Safe to repeat.

With --postfix-log, read Postfix's log instead, and decide emails as its lines come. An email that Postfix accepted
becomes SENT, also while it waits for a retry. That retry is put off, by five minutes at most, while the log may still show
the email. With --complete, an email that Postfix provably never accepted is sent again at once. Any doubt leaves an
UNKNOWN email as it is, and the output says why. The log may be compressed with gzip or bzip2.

With --follow, the command keeps running. It reads the rotated files first, follows the file through rotations, and
stores a heartbeat, so that $program alerts if the command stops or finds no emails. See docs/runbooks/reconcile-unknown.md.`

// withPostfixLog adds --postfix-log to the command "unknown reconcile", whose flag --key sets key.
func (p Program) withPostfixLog(cmd *cobra.Command, key *string) *cobra.Command {
	var paths []string
	var options postfixlog.Options
	var follow bool
	cmd.Long = postfixHelp
	cmd.Example = `  $program unknown reconcile --postfix-log /var/log/postfix.log --follow --complete
  $program unknown reconcile --postfix-log /var/log/mail.log --dry-run`
	cmd.Flags().StringArrayVar(&paths, "postfix-log", nil, "read Postfix's log from this `file`, or from standard input with -")
	cmd.Flags().BoolVar(&follow, "follow", false, "with --postfix-log: read the file's rotated files first, and then keep reading it through rotations")
	cmd.Flags().BoolVar(&options.Complete, "complete", false, "with --postfix-log: the services talk directly to this one Postfix, and its log drops no lines")
	cmd.Flags().BoolVar(&options.DryRun, "dry-run", false, "with --postfix-log: print the decisions, and change nothing")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(paths) > 0 && len(paths)+len(args) > 1 {
			return errors.New(`--postfix-log takes one file: pipe several through "zcat -f", the oldest first, and name - instead`)
		}
		return cobra.NoArgs(cmd, args)
	}
	askProvider := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		options.Key = *key
		switch {
		case len(paths) == 0 && (options.Complete || options.DryRun):
			return errors.New("--complete and --dry-run need --postfix-log")
		case len(paths) == 0 && follow:
			return errors.New("--follow needs --postfix-log")
		case len(paths) == 0:
			return askProvider(cmd, args)
		case paths[0] == "":
			return errors.New("--postfix-log is empty: name a file, or - for standard input")
		case options.Key == "" && cmd.Flags().Changed("key"):
			return errors.New("--key is empty: omit it to decide all emails")
		case follow && paths[0] == "-":
			return errors.New("--follow needs a file: name the log itself, or omit --follow to read standard input")
		case follow:
			return p.followPostfixLog(cmd, paths[0], options)
		}
		return p.readPostfixLog(cmd, paths[0], options)
	}
	return cmd
}

func (p Program) followPostfixLog(cmd *cobra.Command, path string, options postfixlog.Options) error {
	if err := logtail.Check(path); err != nil {
		return fmt.Errorf("--postfix-log: %w", err)
	}
	return p.runReader(cmd, options, func(ctx context.Context, cfg postfixlog.Config) error { return postfixlog.Follow(ctx, cfg, path) })
}

func (p Program) readPostfixLog(cmd *cobra.Command, path string, options postfixlog.Options) error {
	log := cmd.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return fmt.Errorf("--postfix-log: %w", err)
		}
		defer func() { _ = file.Close() }() // it was only read
		log = file
	}
	return p.runReader(cmd, options, func(ctx context.Context, cfg postfixlog.Config) error { return postfixlog.Run(ctx, cfg, log) })
}

func (p Program) runReader(cmd *cobra.Command, options postfixlog.Options, run func(context.Context, postfixlog.Config) error) error {
	read := func(ctx context.Context, o dlq.Operator) error {
		retention, err := p.Retention()
		if err != nil {
			return err
		}
		return run(ctx, postfixlog.Config{
			Options: options, DB: o.DB, Store: o.Store, Messages: o.Messages, Timeout: o.Timeout, Retention: retention, Log: o.Log, Out: p.Out,
		})
	}
	// A program may ask Postgres before it calls read, and the reader may be started during an outage.
	isNoOutage := func(err error) bool {
		_, cannotConnect := errors.AsType[*pgconn.ConnectError](err)
		isUnreachable := cannotConnect || errors.Is(err, context.DeadlineExceeded)
		return !isUnreachable || postfixlog.IsPermanent(err)
	}
	retrier := retry.Retrier{Backoff: retry.Default(), Log: logging.New(cmd.ErrOrStderr(), slog.LevelWarn)}
	return retrier.Do(cmd.Context(), "connect to Postgres", isNoOutage, func(context.Context) error { return p.Dead(cmd, read) })
}
