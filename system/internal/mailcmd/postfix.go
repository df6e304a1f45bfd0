package mailcmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"mailproof/system/internal/postfixlog"
	"mailproof/system/notify/dlq"
	"mailproof/system/notify/logging"
	"mailproof/system/retry"
)

const postfixHelp = `Ask the mail provider now; $program does it regularly. Safe to repeat.

With --postfix-log, read Postfix's log instead, and decide emails as its lines come. An email that Postfix accepted
becomes SENT, also while it waits for a retry. With --complete, an UNKNOWN email that Postfix provably never accepted
is sent again. Any doubt leaves an email UNKNOWN, and the output says why. See docs/runbooks/reconcile-unknown.md.`

// withPostfixLog adds --postfix-log to the command "unknown reconcile", whose flag --key sets key.
func (p Program) withPostfixLog(cmd *cobra.Command, key *string) *cobra.Command {
	var paths []string
	var options postfixlog.Options
	cmd.Long = postfixHelp
	cmd.Example = `  tail -n +1 -F /var/log/postfix.log | $program unknown reconcile --postfix-log - --complete
  $program unknown reconcile --postfix-log /var/log/mail.log --dry-run`
	cmd.Flags().StringArrayVar(&paths, "postfix-log", nil, "read Postfix's log from this `file`, or from standard input with -")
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
		case len(paths) == 0:
			return askProvider(cmd, args)
		case paths[0] == "":
			return errors.New("--postfix-log is empty: name a file, or - for standard input")
		case options.Key == "" && cmd.Flags().Changed("key"):
			return errors.New("--key is empty: omit it to decide all emails")
		}
		return p.readPostfixLog(cmd, paths[0], options)
	}
	return cmd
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
	read := func(ctx context.Context, o dlq.Operator) error {
		return postfixlog.Run(ctx, postfixlog.Config{
			Options: options, DB: o.DB, Store: o.Store, Messages: o.Messages, Timeout: o.Timeout, Log: o.Log, Out: p.Out,
		}, log)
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
