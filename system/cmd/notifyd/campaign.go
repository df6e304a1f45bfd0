package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"mailproof/system/delivery"
	"mailproof/system/intake/campaign"
	"mailproof/system/notifyd"
	"mailproof/system/notifyd/config"
	"mailproof/system/outcome/unsubscribe"
	"mailproof/system/render"
	"mailproof/system/wiring"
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
		Long: "The list is CSV or TSV with a column such as email, one address per line, or JSON (lines or an array) of\n" +
			"{\"to\":\"anna@example.test\",\"data\":{\"headline\":\"…\",\"text\":\"…\"}}. The template offer needs headline and text,\n" +
			"and may have name, locale and link; a custom template needs the fields that it shows.\n" +
			"They come from the list, or else from the flags. The whole list is judged first: nothing is stored if a line is\n" +
			"invalid, or if a column may say who wants the email and is not understood. Decide such a column with --send-if or\n" +
			"--ignore-column. If you repeat the command, nobody gets a second email of the campaign. Once the retention has\n" +
			"deleted an email, the id is refused.",
		Example: `  notifyd campaign send spring-26 --template offer --file subscribers.csv --headline "Half price" --text "Tonight only." --dry-run
  notifyd campaign send spring-26 --template offer --file orders.csv --send-if 'GDPR=I agree' --ignore-column 'Gift wrap'
  notifyd campaign send spring-26 --template offer --expires-at 2027-12-24T18:00:00Z < recipients.ndjson`,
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
			return sendList(cmd, out, req)
		},
	}
	f := cmd.Flags()
	f.StringVar(&req.Template, "template", "", "template of the emails: offer, or one of NOTIFYD_TEMPLATES")
	f.StringVar(&file, "file", "-", "the list: CSV, TSV, plain addresses or JSON; - reads stdin")
	f.BoolVar(&req.DryRun, "dry-run", false, "check and count the list, and send nothing")
	f.StringVar(&req.Common.Headline, "headline", "", "headline and subject, for each line that has none")
	f.StringVar(&req.Common.Text, "text", "", "text, for each line that has none")
	f.StringVar(&req.Common.Link, "link", "", "link, for each line that has none")
	f.StringVar(&req.Common.Locale, "locale", "", "locale, for each line that has none")
	f.StringVar(&req.Common.Name, "name", "", "name of the recipient, for each line that has none")
	f.StringVar((*string)(&req.Common.Fields), "fields", "", `fields of your own template, for each line that lacks them: {"code":"SAVE20"}`)
	f.StringVar(&req.Encoding, "encoding", "", "encoding of a list that is not UTF-8 and has no byte-order mark, such as windows-1252")
	f.StringVar(&req.AddressColumn, "address-column", "", "name of the column of the addresses, if it is no usual one or there are two")
	f.StringArrayVar(&req.IgnoreColumns, "ignore-column", nil, "`name` of a column that neither says who wants the email nor fills a field; may be repeated")
	f.StringArrayVar(&req.SendIf, "send-if", nil, "`column=value` that a row needs to get the email; repeat it for each value and column")
	f.TimeVar(&sendAfter, "send-after", time.Time{}, []string{time.RFC3339}, "do not send before this time, such as 2026-12-24T08:00:00Z")
	f.TimeVar(&expiresAt, "expires-at", time.Time{}, []string{time.RFC3339}, "do not send from this time on: emails that still wait become EXPIRED")
	mayBeEmpty(f, "send-after", "expires-at")
	if err := cmd.MarkFlagRequired("template"); err != nil {
		panic(err) // the flag is defined above
	}
	return cmd
}

// sendList sends or checks a list, and prints the answer. A signal ends the reading at once.
func sendList(cmd *cobra.Command, out io.Writer, req campaign.Request) error {
	signalled := cmd.Context()
	list := untilDone(signalled, req.Lines)
	defer func() { _ = list.Close() }() // never fails
	req.Lines = list
	req.Report = &campaign.Report{OnBadLine: func(e campaign.LineError) { cmd.PrintErrln(e.Error()) }}
	answer := func(receipt campaign.Receipt, err error) error {
		if errors.Is(err, campaign.ErrInvalid) {
			return err
		}
		return errors.Join(err, printJSON(out, struct {
			campaign.Receipt
			*campaign.Report
		}{receipt, req.Report}))
	}
	if req.DryRun {
		templates, err := render.LoadTemplatesWithFallback(os.Getenv(config.Prefix+"TEMPLATES"), os.Getenv(config.Prefix+"FALLBACK_LOCALE"))
		if err != nil {
			return fmt.Errorf(config.Prefix+"TEMPLATES: %w", err)
		}
		cfg := campaign.Config{Templates: templates, Refusal: unsubscribe.CheckURLIsSet(os.Getenv(config.Prefix + "UNSUBSCRIBE_URL"))}
		// Only the counts of the known and the suppressed addresses need a server.
		if url := os.Getenv(config.Prefix + "DATABASE_URL"); url != "" {
			pool, err := notifyd.Pool(signalled, config.Config{Settings: wiring.Settings{DatabaseURL: url, Instance: "dry-run", Pool: 1}})
			if err != nil {
				return err
			}
			defer pool.Close()
			cfg.Suppressions = delivery.New(pool, delivery.Config{}).Campaigns()
		}
		return answer(campaign.New(cfg).Send(signalled, req))
	}
	// Once the list is being read, the publisher outlives a signal: it finishes the batches in progress.
	ctx, cancel := context.WithCancel(context.WithoutCancel(signalled))
	defer cancel()
	outlive := context.AfterFunc(signalled, cancel)
	cmd.SetContext(ctx)
	return operate(cmd, notifyd.Campaigns, func(_ context.Context, s *campaign.Service) error {
		outlive()
		receipt, err := s.Send(signalled, req)
		if signalled.Err() != nil && receipt.Read > 0 {
			err = errors.Join(err, fmt.Errorf("interrupted: the emails that were accepted will be sent. To stop them: notifyd campaign stop %s", req.ID))
		}
		return answer(receipt, err)
	})
}

// untilDone reads r until ctx ends, even if r is a terminal or a pipe that gives nothing.
func untilDone(ctx context.Context, r io.Reader) io.ReadCloser {
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { _ = in.CloseWithError(errors.New("a signal arrived")) })
	go func() {
		_, err := io.Copy(in, r)
		_ = in.CloseWithError(err) // never fails
	}()
	return out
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
			return operate(cmd, notifyd.Campaigns, func(ctx context.Context, s *campaign.Service) error { return printState(ctx, out, s, args[0]) })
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
			return operate(cmd, notifyd.Campaigns, func(ctx context.Context, s *campaign.Service) error {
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
