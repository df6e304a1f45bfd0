package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"mailproof/system/notify"
	"mailproof/system/notify/campaign"
)

func campaignCommand(out io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:   "campaign",
		Short: "Send marketing emails, count them, or stop them",
		Long: "A campaign is any number of marketing emails under one id. Each address gets one email per campaign, even if it is\n" +
			"listed twice or the command is repeated. The running service sends the emails. The same is served over HTTP:\n" +
			"POST /campaigns/ID/mails, GET and DELETE /campaigns/ID.",
		Example: `  notifyd campaign send spring-26 --template offer --file recipients.ndjson
  notifyd campaign show spring-26
  notifyd campaign stop spring-26`,
		Args: cobra.NoArgs, RunE: helpOnly,
	}
	root.AddCommand(campaignSendCommand(out), campaignShowCommand(out), campaignStopCommand(out))
	return root
}

func campaignSendCommand(out io.Writer) *cobra.Command {
	var req campaign.Request
	var file string
	var sendAfter, expiresAt time.Time
	cmd := &cobra.Command{
		Use: "send ID", Short: "Accept emails from a file or from stdin; safe to repeat", Args: cobra.ExactArgs(1),
		Long: "Each line is one email: {\"to\":\"anna@example.test\",\"data\":{\"headline\":\"…\",\"text\":\"…\"}}. data may also have\n" +
			"name, locale and link. An invalid line ends the command with its number, after the lines before it were accepted.\n" +
			"Correct the line and repeat the command: nobody gets a second email of the campaign while the row of the first is\n" +
			"kept (NOTIFYD_RETENTION).",
		Example: `  notifyd campaign send spring-26 --template offer --file recipients.ndjson
  notifyd campaign send spring-26 --template offer --expires-at 2026-12-24T18:00:00Z < recipients.ndjson`,
		RunE: func(cmd *cobra.Command, args []string) error {
			req.ID, req.Lines = args[0], cmd.InOrStdin()
			req.SendAfter, req.ExpiresAt = optional(sendAfter), optional(expiresAt)
			if file != "-" {
				f, err := os.Open(file)
				if err != nil {
					return fmt.Errorf("recipients: %w", err)
				}
				defer func() { _ = f.Close() }() // only read
				req.Lines = f
			}
			return operate(cmd, notify.Campaigns, func(ctx context.Context, s *campaign.Service) error {
				receipt, err := s.Send(ctx, req)
				if errors.Is(err, campaign.ErrInvalid) {
					return err
				}
				return errors.Join(err, printJSON(out, receipt))
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&req.Template, "template", "", "template of the emails: offer")
	f.StringVar(&file, "file", "-", "file of JSON lines; - reads stdin")
	f.TimeVar(&sendAfter, "send-after", time.Time{}, []string{time.RFC3339}, "do not send before this time, such as 2026-12-24T08:00:00Z")
	f.TimeVar(&expiresAt, "expires-at", time.Time{}, []string{time.RFC3339}, "do not send from this time on: emails that still wait become EXPIRED")
	mayBeEmpty(f, "send-after", "expires-at")
	if err := cmd.MarkFlagRequired("template"); err != nil {
		panic(err) // the flag is defined above
	}
	return cmd
}

func optional(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

func campaignShowCommand(out io.Writer) *cobra.Command {
	return &cobra.Command{
		Use: "show ID", Short: "Count the emails of a campaign by state", Args: cobra.ExactArgs(1),
		Example: "  notifyd campaign show spring-26",
		RunE: func(cmd *cobra.Command, args []string) error {
			return operate(cmd, notify.Campaigns, func(ctx context.Context, s *campaign.Service) error { return printState(ctx, out, s, args[0]) })
		},
	}
}

func campaignStopCommand(out io.Writer) *cobra.Command {
	return &cobra.Command{
		Use: "stop ID", Short: "Stop sending the emails of a campaign; this cannot be undone", Args: cobra.ExactArgs(1),
		Long: "Emails that are being sent are finished. Every other one becomes CANCELLED when its turn comes. The campaign\n" +
			"accepts no more emails.",
		Example: "  notifyd campaign stop spring-26",
		RunE: func(cmd *cobra.Command, args []string) error {
			return operate(cmd, notify.Campaigns, func(ctx context.Context, s *campaign.Service) error {
				if err := s.Stop(ctx, args[0]); err != nil {
					return err
				}
				return printState(ctx, out, s, args[0])
			})
		},
	}
}

func printState(ctx context.Context, out io.Writer, s *campaign.Service, id string) error {
	state, err := s.Show(ctx, id)
	if err != nil {
		return err
	}
	return printJSON(out, state)
}
