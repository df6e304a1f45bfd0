package mailcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"mailproof/internal/plural"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/failover"
	"mailproof/system/platform/terminal"
)

// unknownMail has what an operator needs to find an email in a mail server's log.
type unknownMail struct {
	dlq.Mail
	MessageID string `json:"message_id,omitempty"`
	// AttemptedAt is the start of the first attempt. The last one ended by Changed.
	AttemptedAt time.Time `json:"attempted_at,omitzero"`
	Provider    string    `json:"provider"`
	Token       int64     `json:"token"`
}

func (p Program) listUnknownCommand() *cobra.Command {
	limit, asJSON := 100, false
	cmd := &cobra.Command{
		Use: "list", Short: "List unknown emails with their Message-IDs, the longest unknown first", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return p.Unknown(cmd, func(ctx context.Context, u Unknowns) error {
				mails, more, err := listUnknown(ctx, u, limit)
				if err != nil {
					return err
				}
				total := plural.Count(len(mails), "unknown email")
				if more {
					total += " shown, and there are more: raise --limit"
				}
				if !asJSON {
					return printUnknown(p.Out, mails, total)
				}
				if more {
					cmd.PrintErrln(total)
				}
				return PrintJSON(p.Out, mails)
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", limit, "maximum number of emails")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func listUnknown(ctx context.Context, u Unknowns, limit int) (mails []unknownMail, more bool, err error) {
	asked := limit
	if limit > 0 && limit < math.MaxInt {
		asked++ // to see whether there are more
	}
	rows, err := u.List(ctx, asked)
	if err != nil {
		return nil, false, err
	}
	shown := rows[:min(limit, len(rows))]
	ids, err := u.MessageIDs(ctx, shown)
	if err != nil {
		return nil, false, err
	}
	mails = make([]unknownMail, len(shown))
	for i, r := range shown {
		mails[i] = unknownMail{Mail: dlq.View(r), MessageID: ids[i], Provider: providerToAsk(r), Token: r.Token}
		if r.FirstClaimedAt != nil {
			mails[i].AttemptedAt = *r.FirstClaimedAt
		}
	}
	return mails, len(rows) > limit, nil
}

// providerToAsk names the provider that may have the email, or is "several". The row names only that of its last claim.
func providerToAsk(r delivery.Row) string {
	switch {
	case r.ProviderToken == 0:
		return failover.Label(failover.Primary)
	case r.Provider == failover.Marketing, r.Provider == failover.Backup && r.Token == 1:
		return r.Provider
	}
	return "several"
}

func printUnknown(out io.Writer, mails []unknownMail, total string) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	terminal.Row(w, "KEY", "RECIPIENT", "ATTEMPTS", "SINCE", "ATTEMPTED", "PROVIDER", "MESSAGE-ID", "ERROR")
	for _, m := range mails {
		terminal.Row(w, m.DedupeKey, m.Recipient, m.Attempts, m.Changed.UTC().Format(time.RFC3339),
			m.AttemptedAt.UTC().Format(time.RFC3339), m.Provider, cmp.Or(m.MessageID, "-"), short(m.Error))
	}
	terminal.Row(w, total)
	if err := w.Flush(); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}
