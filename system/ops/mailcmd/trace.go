package mailcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"mailproof/system/ops/trace"
	"mailproof/system/platform/terminal"
)

func (p Program) traceCommand() *cobra.Command {
	asJSON := false
	cmd := &cobra.Command{
		Use:   "trace KEY|REFERENCE|BOOKING|ADDRESS",
		Short: "Show what happened to an email, or to all emails of a booking, and why",
		Long: "It reads the rows, alerts, mail events and the audit, and the log of the mail provider if $PROGRAM_PROVIDER_LOG_URL\n" +
			"is set. It changes nothing. After the retention, a request's key or reference still finds its status.",
		Example: `  $program trace ticket:b1
  $program trace anna@example.test
  $program trace b1 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return p.Trace(cmd, func(ctx context.Context, o Tracer) error {
				r, err := o.Trace(ctx, args[0])
				if err != nil {
					return err
				}
				if asJSON {
					return PrintJSON(p.Out, r)
				}
				return printTrace(p.Out, r)
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

const clockLayout = "2006-01-02 15:04:05.000"

// describeProviderLine leaves out the time after the session, whose clock and unit only the provider knows.
func describeProviderLine(l trace.ProviderLine) string {
	text := l.Event
	if session, _, timed := strings.Cut(l.Session, " "); timed && session != "" {
		text += ", session " + session
	}
	if l.ProviderID != "" {
		text += ", id " + l.ProviderID
	}
	return text
}

// printTrace prints the answers, what to do, and then the evidence.
func printTrace(out io.Writer, r trace.Report) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	for _, m := range r.Mails {
		terminal.Row(w, strings.TrimSpace("Did they get "+m.DedupeKey+"? "+m.Answer+" "+m.Copies))
	}
	for _, m := range r.Deleted {
		terminal.Row(w, "Did they get "+m.DedupeKey+"? "+m.Answer)
	}
	if len(r.Mails) == 0 && len(r.Findings) > 0 {
		terminal.Row(w, strings.Join(r.Findings, ". "))
	}
	for _, a := range r.Advice {
		_, _ = fmt.Fprintln(w)
		terminal.Row(w, a.Text)
		terminal.Row(w, "  "+a.Command)
	}
	if len(r.Mails) > 0 {
		printEvidence(w, r)
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}

func printEvidence(w *tabwriter.Writer, r trace.Report) {
	_, _ = fmt.Fprintln(w)
	terminal.Row(w, "KEY", "STATE", "ATTEMPTS", "UNRESOLVED", "RECIPIENT", "PROVIDER ID")
	for _, m := range r.Mails {
		if m.Erased {
			m.Recipient = "(erased)"
		}
		terminal.Row(w, m.DedupeKey, m.Status, fmt.Sprintf("%d of %d", m.Attempts, m.Limit), m.Unresolved(), cmp.Or(m.Recipient, "(none)"), m.ProviderID)
	}
	_, _ = fmt.Fprintln(w)
	for _, m := range r.Timeline {
		terminal.Row(w, m.At.Format(clockLayout), m.Key, m.What)
	}
	for _, m := range r.Mails {
		for _, l := range m.Provider {
			terminal.Row(w, "provider log", m.DedupeKey, describeProviderLine(l))
		}
	}
	_, _ = fmt.Fprintln(w)
	for _, f := range r.Findings {
		terminal.Row(w, "- "+f)
	}
}
