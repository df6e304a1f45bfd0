package mailcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"mailproof/internal/plural"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/terminal"
)

func (p Program) dlqCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "dlq",
		Short: "List, replay or discard the emails that could not be sent",
		Long: "An email is DEAD when its attempts are used up, or when the mail server rejected it permanently. A replay never\n" +
			"sends an email that was sent or cancelled meanwhile. The commands need the environment of the service.\n" +
			"See docs/runbooks/dlq-replay.md.",
		Example: `  $program dlq list --reason 550
  $program dlq replay --key ticket:b1 --attempts 1 --why "try one first"
  $program dlq replay --all --rate 20 --why "mail server repaired"
  $program dlq discard --key ticket:b1 --why "test booking"`,
		Args: cobra.NoArgs, RunE: HelpOnly,
	}
	root.AddCommand(p.listCommand(), p.inspectCommand(), p.replayCommand(), p.discardCommand())
	if p.DeadLetters {
		root.AddCommand(p.syncCommand())
	}
	return root
}

// operation returns a command's RunE: it does one operation and prints its result.
func operation[T any](
	p Program, r *dlq.Request, do func(dlq.Operator, context.Context, dlq.Request) (*T, error),
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			r.Key = args[0]
		}
		return p.Dead(cmd, func(ctx context.Context, o dlq.Operator) error {
			result, err := do(o, ctx, *r)
			if result != nil { // also what was done before an error
				err = errors.Join(err, PrintJSON(p.Out, result))
			}
			return err
		})
	}
}

func selectFlags(cmd *cobra.Command, r *dlq.Request) {
	f := cmd.Flags()
	f.StringVar(&r.Type, "type", "", "only this lane: ticket, marketing, transactional, urgent, sms or urgent-sms")
	f.StringVar(&r.Reason, "reason", "", "only emails with this text in their last error, such as 451 or a host name")
	f.StringVar(&r.OlderThan, "older-than", "", "only emails that have been dead for this long, such as 90s, 10m or 24h")
	f.StringVar(&r.Key, "key", "", "only the email with this dedupe key")
	f.StringVar(&r.Booking, "booking", "", "only emails of this booking")
}

func changeFlags(cmd *cobra.Command, r *dlq.Request) {
	selectFlags(cmd, r)
	auditFlags(cmd, r)
	cmd.Flags().BoolVar(&r.All, "all", false, "select all dead emails; required if no filter is set")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "only print which emails are selected")
}

func auditFlags(cmd *cobra.Command, r *dlq.Request) {
	cmd.Flags().StringVar(&r.Actor, "actor", terminal.Actor(), "who decides this, for the audit")
	cmd.Flags().StringVar(&r.Why, "why", "", "the reason, for the audit; only a replay may leave it out")
}

func (p Program) listCommand() *cobra.Command {
	var r dlq.Request
	asJSON := false
	cmd := &cobra.Command{
		Use: "list", Short: "List dead emails, the oldest death first", Args: cobra.NoArgs,
		Example: "  $program dlq list --type ticket --older-than 1h",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return p.Dead(cmd, func(ctx context.Context, o dlq.Operator) error {
				mails, err := o.List(ctx, r)
				if err != nil {
					return err
				}
				return printMails(p.Out, mails, asJSON)
			})
		},
	}
	selectFlags(cmd, &r)
	cmd.Flags().IntVar(&r.Limit, "limit", 100, "maximum number of emails")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func (p Program) inspectCommand() *cobra.Command {
	return &cobra.Command{
		Use: "inspect KEY", Short: "Show one email in any state, and what operators did with it", Args: cobra.ExactArgs(1),
		Example: "  $program dlq inspect ticket:b1",
		RunE:    operation(p, &dlq.Request{}, dlq.Operator.Inspect),
	}
}

func (p Program) replayCommand() *cobra.Command {
	var r dlq.Request
	cmd := &cobra.Command{
		Use: "replay", Short: "Give dead emails more attempts; safe to repeat", Args: cobra.NoArgs,
		Example: `  $program dlq replay --reason "relay refused" --dry-run
  $program dlq replay --reason "relay refused" --rate 20 --why "template rolled back"`,
		RunE: operation(p, &r, dlq.Operator.Replay),
	}
	changeFlags(cmd, &r)
	cmd.Flags().Float64Var(&r.Rate, "rate", 0, "emails per second; 0 means no limit")
	cmd.Flags().IntVar(&r.Attempts, "attempts", 0, "how many more attempts each email gets; 0 means "+strings.ToUpper(p.Name)+"_MAX_ATTEMPTS")
	cmd.Flags().BoolVar(&r.RenderAnew, "render-anew", false, "render the emails again, because a bad deploy rendered them wrongly")
	return cmd
}

func (p Program) discardCommand() *cobra.Command {
	var r dlq.Request
	cmd := &cobra.Command{
		Use: "discard", Short: "Give dead emails up: lists and replays leave them out, and $PROGRAM_RETENTION later their content is deleted", Args: cobra.NoArgs,
		Example: `  $program dlq discard --key ticket:b1 --why "test booking"`,
		RunE:    operation(p, &r, dlq.Operator.Discard),
	}
	changeFlags(cmd, &r)
	return cmd
}

func (p Program) syncCommand() *cobra.Command {
	return &cobra.Command{
		Use: "sync", Short: "Make the dead-letter queue agree with the table now; $program does it regularly", Args: cobra.NoArgs,
		RunE: operation(p, &dlq.Request{}, func(o dlq.Operator, ctx context.Context, _ dlq.Request) (*dlq.Tally, error) {
			tally, err := o.Sync(ctx, nil)
			return &tally, err
		}),
	}
}

func (p Program) sendAgainCommand() *cobra.Command {
	var r dlq.Request
	cmd := &cobra.Command{
		Use: "send-again KEY", Short: "Send an email a second time under a new key, for a customer who asks for it", Args: cobra.ExactArgs(1),
		Long: "Send an email a second time under a new key, for a customer who asks for it.\n\n" +
			"If the first one is UNKNOWN, the copy replaces it: it gets no further attempt, and its alert ends.\n\n" +
			"With --to, the copy goes to a corrected address, and so do later copies. A DEAD email is then discarded.\n" +
			"That is refused for a campaign's email, and for an address that is malformed, was erased or has bounced.",
		Example: `  $program send-again ticket:b1 --why "the customer deleted it"
  $program send-again ticket:b2 --note --why "the outcome is unknown"
  $program send-again request:refund-42 --to anna@example.test --why "the address had a typo"`,
		RunE: operation(p, &r, dlq.Operator.SendAgain),
	}
	auditFlags(cmd, &r)
	cmd.Flags().BoolVar(&r.Note, "note", false, `begin it with "if you already have it, please ignore this one", in its language`)
	cmd.Flags().Func("to", "send it to this corrected `address`, or phone number for an SMS", func(to string) error {
		r.To = &to
		return nil
	})
	return cmd
}

// printMails prints dead emails.
func printMails(out io.Writer, mails []dlq.Mail, asJSON bool) error {
	if asJSON {
		return PrintJSON(out, mails)
	}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	terminal.Row(w, "KEY", "RECIPIENT", "ATTEMPTS", "SINCE", "ERROR")
	for _, m := range mails {
		terminal.Row(w, m.DedupeKey, m.Recipient, m.Attempts, m.Changed.UTC().Format(time.RFC3339), short(m.Error))
	}
	fmt.Fprintln(w, plural.Count(len(mails), "dead email"))
	if err := w.Flush(); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}

// short keeps an email on one line; inspect shows the whole error.
func short(s string) string {
	const most = 80
	if r := []rune(s); len(r) > most {
		return string(r[:most]) + "…"
	}
	return s
}
