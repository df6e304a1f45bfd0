package mailcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"mailproof/internal/plural"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/dlq"
)

// decision records what an operator found out about one UNKNOWN email.
type decision func(o dlq.Operator, ctx context.Context, r dlq.Request, token int64) (*dlq.Mail, error)

// decisions is the result of a command that decides the emails of a file.
type decisions struct {
	Decided  int      `json:"decided"`
	Skipped  []reason `json:"skipped"` // the decision does not fit their state
	NotFound []reason `json:"not_found"`
	DryRun   bool     `json:"dry_run"`
}

type reason struct {
	Key string `json:"dedupe_key"`
	Why string `json:"why"`
}

func (p Program) sentCommand() *cobra.Command {
	return p.deciding(markSent, &namedMail{}, &cobra.Command{
		Use: "sent [KEY]", Short: "Record that the customer has the email; its alert ends, and it is not sent again",
		Example: `  $program unknown sent ticket:b1 --why "the provider has a copy"
  $program unknown sent --file arrived.json --dry-run`,
	})
}

// markSent ignores the token, because a copy from any attempt settles the email.
func markSent(o dlq.Operator, ctx context.Context, r dlq.Request, _ int64) (*dlq.Mail, error) {
	if !r.DryRun {
		return o.Found(ctx, r)
	}
	found, err := o.Inspect(ctx, r)
	if err != nil {
		return nil, err
	}
	if found.Status != string(delivery.Unknown) {
		return nil, fmt.Errorf("%w: email %s is %s, not UNKNOWN", dlq.ErrInvalid, r.Key, found.Status)
	}
	return &found.Mail, nil
}

func (p Program) notSentCommand() *cobra.Command {
	var named namedMail
	cmd := p.deciding(dlq.Operator.NotSent, &named, &cobra.Command{
		Use: "not-sent [KEY]", Short: "Record that the mail server never accepted the email, and send it unless it is cancelled. Safe to repeat",
		Example: `  $program unknown not-sent ticket:b1 --why "it is not in the server's log"
  $program unknown not-sent --file missing.json --dry-run`,
	})
	cmd.Flags().Int64Var(&named.Token, "token", 0, "the token from unknown list --json; needed for an email that is UNKNOWN again after an earlier decision")
	cmd.MarkFlagsMutuallyExclusive("token", "file")
	return cmd
}

// deciding makes cmd apply a decision to the emails of a file, or to named, which gets the argument as its key.
func (p Program) deciding(decide decision, named *namedMail, cmd *cobra.Command) *cobra.Command {
	var r dlq.Request
	var file, encoding string
	auditFlags(cmd, &r)
	cmd.Flags().StringVar(&file, "file", "", fmt.Sprintf("file with entries of unknown list --json, or with one key per line; - is standard input; at most %d MiB", maxFileMiB))
	cmd.Flags().StringVar(&encoding, "encoding", "", "encoding of a file that is not UTF-8 and has no byte-order mark, such as windows-1252")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "only print what would be done")
	cmd.Args = cobra.MaximumNArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		hasKey := len(args) == 1
		if hasKey == (file != "") {
			return errors.New("name either one KEY, or a file of emails with --file")
		}
		audited := r.Actor != "" && r.Why != ""
		if !audited && !r.DryRun {
			return errors.New("actor or why is missing: name who decides this, and the reason (--actor NAME --why TEXT)")
		}
		if hasKey {
			named.Key = args[0]
			return p.Dead(cmd, func(ctx context.Context, o dlq.Operator) error { return p.decideOne(ctx, o, decide, r, *named) })
		}
		mails, err := readMailFile(file, encoding, cmd.InOrStdin())
		if err != nil {
			return fmt.Errorf("--file %s: %w", file, err)
		}
		return p.Dead(cmd, func(ctx context.Context, o dlq.Operator) error { return p.decideMany(ctx, o, decide, r, mails) })
	}
	return cmd
}

func (p Program) decideOne(ctx context.Context, o dlq.Operator, decide decision, r dlq.Request, m namedMail) error {
	if r.DryRun {
		return p.decideMany(ctx, o, decide, r, []namedMail{m})
	}
	r.Key = m.Key
	mail, err := decide(o, ctx, r, m.Token)
	if err != nil {
		return err
	}
	return errors.Join(endAlerts(ctx, o), PrintJSON(p.Out, mail))
}

// decideMany commits each email by itself, so a run that is interrupted can be repeated with the same file.
func (p Program) decideMany(ctx context.Context, o dlq.Operator, decide decision, r dlq.Request, mails []namedMail) error {
	result := decisions{DryRun: r.DryRun, Skipped: []reason{}, NotFound: []reason{}}
	for _, m := range mails {
		r.Key = m.Key
		_, err := decide(o, ctx, r, m.Token)
		switch {
		case err == nil:
			result.Decided++
		case errors.Is(err, delivery.ErrNoRow):
			result.NotFound = append(result.NotFound, reason{m.Key, err.Error()})
		case errors.Is(err, dlq.ErrInvalid):
			result.Skipped = append(result.Skipped, reason{m.Key, err.Error()})
		default:
			return errors.Join(fmt.Errorf("stopped at %s; the command is safe to repeat: %w", m.Key, err), PrintJSON(p.Out, result))
		}
	}
	err := PrintJSON(p.Out, result)
	if !r.DryRun {
		err = errors.Join(err, endAlerts(ctx, o))
	}
	if n := len(result.NotFound); n > 0 {
		err = errors.Join(err, fmt.Errorf("found no email for %s, such as %q: a line must hold only a KEY of unknown list", plural.Count(n, "key"), short(result.NotFound[0].Key)))
	}
	return err
}

// endAlerts does not leave that to the reconciler, which may be off.
func endAlerts(ctx context.Context, o dlq.Operator) error {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	_, err := o.Store.Outcomes().ResolveUnknown(ctx, string(alerts.MailUnknown))
	return err
}
