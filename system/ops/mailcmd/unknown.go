package mailcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"mailproof/system/delivery/readerhealth"
	"mailproof/system/dispatch/dlq"
)

func (p Program) unknownCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "unknown",
		Short: "List the emails whose outcome is unknown, and ask the mail provider about them",
		Long: "An email is UNKNOWN when the mail server may have stored it and its reply was lost. It is sent again only after\n" +
			"proof that no copy exists, or, under policy idempotent, while its key is still valid.\n" +
			"See docs/runbooks/reconcile-unknown.md.",
		Example: `  $program unknown list
  $program unknown reconcile --key ticket:b1
  $program unknown sent ticket:b1 --why "the provider has a copy"
  $program unknown not-sent --file missing.json --why "not in the server's log"
  $program unknown discard ticket:b2 --why "the event is over"`,
		Args: cobra.NoArgs, RunE: HelpOnly,
	}
	root.AddCommand(p.listUnknownCommand(), p.reconcileCommand(), p.sentCommand(), p.notSentCommand(), p.discardUnknownCommand(), p.retireReaderCommand())
	return root
}

func (p Program) reconcileCommand() *cobra.Command {
	key := ""
	cmd := &cobra.Command{
		Use: "reconcile", Short: "Ask the mail provider now; $program does it regularly. Safe to repeat", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return p.Unknown(cmd, func(ctx context.Context, u Unknowns) error {
				tally, err := u.Reconcile(ctx, key)
				if printErr := PrintJSON(p.Out, tally); err == nil {
					err = printErr
				}
				if err == nil && key != "" && len(tally) == 0 {
					return fmt.Errorf("email %s is not UNKNOWN: %s trace %[1]s shows its state", key, p.Name)
				}
				return err
			})
		},
	}
	cmd.Flags().StringVar(&key, "key", "", "only the email with this dedupe key")
	return p.withPostfixLog(cmd, &key)
}

func (p Program) discardUnknownCommand() *cobra.Command {
	var r dlq.Request
	cmd := &cobra.Command{
		Use: "discard KEY", Short: "Give the email up: it stays UNKNOWN, its alert ends, and $PROGRAM_RETENTION later its content is deleted", Args: cobra.ExactArgs(1),
		RunE: operation(p, &r, dlq.Operator.DiscardUnknown),
	}
	auditFlags(cmd, &r)
	return cmd
}

func (p Program) retireReaderCommand() *cobra.Command {
	retire := func(ctx context.Context, o dlq.Operator) error {
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		retired, err := readerhealth.Retire(ctx, o.DB)
		if err != nil {
			return err
		}
		return PrintJSON(p.Out, map[string]bool{"retired": retired})
	}
	return &cobra.Command{
		Use: "retire-reader", Short: "Stop expecting a reader of Postfix's log, and end its alert. Stop the reader first: its next heartbeat undoes this",
		Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error { return p.Dead(cmd, retire) },
	}
}
