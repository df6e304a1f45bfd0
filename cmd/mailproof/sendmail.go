package main

import (
	"slices"

	"github.com/spf13/cobra"

	"mailproof/fakes/cli"
	"mailproof/fakes/sendmail"
	"mailproof/internal/visible"
)

// sendmailCommand is below "inbox". It is not in package cli, because the fakes import nothing outside their folder.
func sendmailCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "sendmail [-S host:port | -S unix:path] [-f sender] [-bs] [recipient...]",
		Short: "Send an email from standard input to the inbox, as for PHP's sendmail_path",
		Long: `Without recipients, it takes those of To, Cc and Bcc. The defaults of -S and -f are
MP_SENDMAIL_SMTP_ADDR (else localhost:1025) and MP_SENDMAIL_FROM (else the From header).
It has no queue: the exit status is 75 after a temporary failure.`,
		DisableFlagParsing: true,
		RunE: func(c *cobra.Command, args []string) error {
			if slices.Contains(args, "--help") || len(args) > 0 && args[len(args)-1] == "-h" {
				return c.Help()
			}
			if status, err := sendmail.LikeMailpit(args, c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr()); err != nil {
				return cli.Verdict{Code: status, Text: visible.Text("sendmail (mailproof): " + err.Error())}
			}
			return nil
		},
	}
}
