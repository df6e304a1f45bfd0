//go:build linux

package main

import (
	"cmp"
	"errors"
	"os"

	"github.com/spf13/cobra"
)

func upCommand() *cobra.Command {
	cfg := sandbox{Dir: "runs/up", Policy: atLeastOnce}
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run the whole system until Ctrl-C, to try it out",
		Long: `Runs the whole system with fake providers until Ctrl-C, and prints requests to paste into
another shell. The last of them lose the provider's reply to one email, to show the policy:

  at-least-once   the email is sent again, and arrives twice
  idempotent      it is sent again with the same key, and arrives once
  at-most-once    it is not sent again, and is UNKNOWN with an alert

Under idempotent, the fake SMTP server deduplicates. An ordinary one does not. Resend
does, and --resend runs the system on a fake of it, under idempotent or at-most-once.`,
		Example: `  mailproof up                          bookingd and notifyd, with Postgres, RabbitMQ and Kafka
  mailproof up --monolith               monolithd with one Postgres, ready in seconds
  mailproof up --policy at-most-once    never send an email twice
  mailproof up --resend                 a provider with idempotency keys`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg.Out = cmd.OutOrStdout()
			if cfg.Resend && !cmd.Flags().Changed("policy") {
				cfg.Policy = idempotent
			}
			cfg.Templates = cmp.Or(cfg.Templates, os.Getenv(cfg.prefix()+"TEMPLATES"), os.Getenv("NOTIFYD_TEMPLATES"))
			cfg.FallbackLocale = cmp.Or(os.Getenv(cfg.prefix()+"FALLBACK_LOCALE"), os.Getenv("NOTIFYD_FALLBACK_LOCALE"))
			cfg.From = cmp.Or(os.Getenv(cfg.prefix()+"MAIL_FROM"), os.Getenv("NOTIFYD_MAIL_FROM"))
			cfg.RequestEvents = os.Getenv(requestEventsVariable)
			if err := cfg.check(); err != nil {
				return usage(err)
			}
			err := cfg.run(cmd.Context())
			if errors.Is(err, errInterrupted) {
				return nil // that is how it ends
			}
			return err
		},
	}
	cmd.Flags().StringVar(&cfg.Dir, "out", cfg.Dir, "folder for logs and the environment file")
	cmd.Flags().StringVar(&cfg.Policy, "policy", cfg.Policy, "for tickets whose outcome is unknown: idempotent, at-least-once or at-most-once")
	cmd.Flags().BoolVar(&cfg.Monolith, "monolith", false, "run the system of one program and one Postgres instead")
	cmd.Flags().BoolVar(&cfg.Resend, "resend", false, "send through the fake of Resend's API instead of SMTP; the default policy is then idempotent")
	cmd.Flags().BoolVar(&cfg.Backup, "backup", false, "start a second fake mail server as the backup provider")
	cmd.Flags().StringVar(&cfg.Templates, "templates", "", "folder of your own email templates, instead of NOTIFYD_TEMPLATES")
	return cmd
}
