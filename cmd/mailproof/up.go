//go:build linux

package main

import (
	"cmp"
	"errors"
	"os"

	"github.com/spf13/cobra"
)

func upCommand() *cobra.Command {
	cfg := sandbox{Dir: "runs/up", Policy: "at-least-once"}
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run the whole system until Ctrl-C, to try it out",
		Example: `  mailproof up                bookingd and notifyd, with Postgres, RabbitMQ and Kafka
  mailproof up --monolith     monolithd with one Postgres, ready in seconds`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg.Out = cmd.OutOrStdout()
			cfg.Templates = cmp.Or(cfg.Templates, os.Getenv(cfg.prefix()+"TEMPLATES"), os.Getenv("NOTIFYD_TEMPLATES"))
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
	cmd.Flags().BoolVar(&cfg.Backup, "backup", false, "start a second fake mail server as the backup provider")
	cmd.Flags().StringVar(&cfg.Templates, "templates", "", "folder of your own email templates, instead of NOTIFYD_TEMPLATES")
	return cmd
}
