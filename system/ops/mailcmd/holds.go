package mailcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"mailproof/system/delivery/holds"
	"mailproof/system/delivery/parked"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/terminal"
)

func (p Program) holdsCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "holds",
		Short: "List or lift the holds of cancellations that are not stored yet",
		Long: "A cancellation holds the messages of its booking or request from its arrival until it is stored. A hold lasts\n" +
			"while the cancellation fails, waits for a lock or is parked. See docs/runbooks/parked-events.md.",
		Example: `  $program holds list
  $program holds lift request:invoice-7 --dry-run`,
		Args: cobra.NoArgs, RunE: HelpOnly,
	}
	root.AddCommand(p.listHoldsCommand(), p.liftCommand())
	return root
}

func (p Program) listHoldsCommand() *cobra.Command {
	limit, asJSON := 100, false
	cmd := &cobra.Command{
		Use: "list", Short: "List holds and their messages, the oldest first", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 {
				return fmt.Errorf("limit is %d, must be at least 1", limit)
			}
			return p.Dead(cmd, func(ctx context.Context, o dlq.Operator) error {
				entries, err := holds.List(ctx, o.DB, "", limit)
				switch {
				case err != nil:
					return err
				case asJSON:
					return PrintJSON(p.Out, entries)
				}
				return printHolds(p.Out, entries)
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", limit, "maximum number of holds")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printHolds(out io.Writer, entries []holds.Entry) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	terminal.Row(w, "SUBJECT", "SINCE", "CANCELLATION", "MESSAGES")
	for _, e := range entries {
		terminal.Row(w, e.Subject, e.Since.UTC().Format(time.RFC3339), originOf(e), short(messagesOf(e)))
	}
	terminal.Row(w, fmt.Sprintf("holds: %d", len(entries)))
	return w.Flush()
}

func originOf(e holds.Entry) string {
	switch {
	case e.ParkedEvent != 0:
		return fmt.Sprint("parked event ", e.ParkedEvent)
	case e.Source != "":
		return "Kafka"
	}
	return "HTTP"
}

func messagesOf(e holds.Entry) string { return cmp.Or(strings.Join(e.Messages, " "), "none") }

func (p Program) liftCommand() *cobra.Command {
	var audit parked.Audit
	dryRun := false
	cmd := &cobra.Command{
		Use: "lift SUBJECT", Short: "Give up the cancellations that hold a booking or request; its messages are sent", Args: cobra.ExactArgs(1),
		Example: `  $program holds lift booking:b1 --why "the booking was not cancelled"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return errors.New("no hold selected: name its subject")
			}
			return p.Dead(cmd, func(ctx context.Context, o dlq.Operator) error {
				entries, err := holds.List(ctx, o.DB, args[0], 0)
				if err != nil {
					return err
				}
				if len(entries) == 0 {
					return fmt.Errorf("%s has no hold: %s holds list shows the subjects", args[0], p.Name)
				}
				for _, e := range entries {
					terminal.Row(p.Out, fmt.Sprintf("lifting the hold of %s (%s) lets these messages be sent: %s", e.Subject, originOf(e), messagesOf(e)))
				}
				if dryRun {
					return nil
				}
				for _, e := range entries {
					if err := holds.Lift(ctx, o.DB, e, audit); err != nil {
						return err
					}
				}
				_, err = fmt.Fprintf(p.Out, "holds lifted: %d\n", len(entries))
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only print which messages would be sent")
	cmd.Flags().StringVar(&audit.Actor, "actor", terminal.Actor(), "who decides this, for the audit of a parked cancellation")
	cmd.Flags().StringVar(&audit.Why, "why", "", "the reason; required for a parked cancellation, which is discarded")
	return cmd
}
