// Package cli holds the commands "fake", "inbox" and "compare".
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"mailproof/fakes/smtp"
	"mailproof/internal/visible"
)

// Verdict is an error with an exit code. Its details are printed already.
type Verdict struct {
	Code int
	Text string
}

func (v Verdict) Error() string { return v.Text }

// ExitCode is 1 for a failed comparison, 3 for one with nothing to compare, and 64 for a mistake in a flag or a file.
func (v Verdict) ExitCode() int { return v.Code }

// Commands returns new command trees.
func Commands() []*cobra.Command {
	fake := &cobra.Command{
		Use: "fake", Short: "Servers that misbehave on purpose",
		// Without Args and RunE, an unknown subcommand would print the help and succeed.
		Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	fake.AddCommand(smtpCommand(), resendCommand())
	fake.AddCommand(providerCommands()...)
	return []*cobra.Command{fake, inboxCommand(), compareCommand()}
}

const bounceURLUsage = "URL to which bounces and complaints of SMTP are posted, as for ann+fault-lifecycle-bounce@example.com"

type smtpFlags struct {
	fileFlags
	opt   smtp.Options
	mode  string
	users []string
	tls   bool
}

func smtpCommand() *cobra.Command {
	var f smtpFlags
	c := &cobra.Command{
		Use:   "smtp",
		Short: "An SMTP server with scripted faults, a ledger and a page",
		Long: `Runs until it is interrupted. Faults come from a rules file, from the control
API (POST /rules), from the page, or from the recipient's address:
ann+fault-rcpt-451@example.com, ann+fault-stored-drop-x1@example.com.`,
		Example: `  mailproof fake smtp --like ses                      the limits of Amazon SES, with its replies
  mailproof fake smtp --like gmail --daily-quota 20   Gmail's reply, after 20 recipients`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c.Context(), c.OutOrStdout(), c.ErrOrStderr()) },
	}
	fl := c.Flags()
	fl.StringVar(&f.opt.Addr, "smtp", "127.0.0.1:1025", "address for SMTP")
	fl.StringVar(&f.opt.HTTPAddr, "http", "127.0.0.1:8025", "address of the page and the control API, empty for none")
	fl.Uint64Var(&f.opt.Seed, "seed", 1, "random seed")
	f.add(c)
	addLimits(c, &f.opt.Limits)
	fl.BoolVar(&f.opt.NoMagic, "no-magic", false, "an address with +fault- asks for no fault")
	fl.StringVar(&f.mode, "mode", string(smtp.Plain), "plain, dedup-key or dedup-message-id")
	fl.StringVar(&f.opt.KeyHeader, "key-header", "X-Dedupe-Key", "header that carries the dedupe key")
	fl.BoolVar(&f.opt.KeyFromMessageID, "key-from-message-id", false, "the key of an email without that header is its Message-ID")
	fl.StringArrayVar(&f.users, "user", nil, "name:password that AUTH accepts, may be repeated; none accepts anybody")
	fl.BoolVar(&f.tls, "tls", false, "offer STARTTLS with a self-signed certificate")
	fl.Int64Var(&f.opt.MaxMessageBytes, "max-size", 32<<20, "largest email in bytes")
	fl.IntVar(&f.opt.MaxConnections, "max-connections", 0, "serve at most this many connections at once; 0 serves all")
	fl.StringVar(&f.opt.OverLimit, "over-limit", "421", "what a connection above --max-connections gets: 421, reset, or silence until another ends")
	fl.IntVar(&f.opt.MaxRecipients, "max-recipients", 100, "recipients of one email")
	fl.StringVar(&f.opt.BodyDir, "bodies", "", "folder that gets each stored email whole, as ID.eml")
	fl.Int64Var(&f.opt.KeepBodies, "keep-bodies", 128<<20, "bytes of emails kept to look at")
	fl.StringVar(&f.opt.BounceURL, "bounce-url", "", bounceURLUsage)
	fl.BoolVar(&f.opt.RemoteWebhooks, "remote-webhooks", false, "let bounces and complaints leave this machine")
	return c
}

func (f *smtpFlags) options() (smtp.Options, error) {
	opt := f.opt
	opt.Mode = smtp.Mode(f.mode)
	if err := f.rules.read(); err != nil {
		return opt, err
	}
	opt.Rules = f.rules.Rules
	for _, u := range f.users {
		name, pass, ok := strings.Cut(u, ":")
		if !ok {
			return opt, fmt.Errorf("--user %q: want name:password", u)
		}
		if opt.Users == nil {
			opt.Users = map[string]string{}
		}
		opt.Users[name] = pass
	}
	if !f.tls {
		return opt, nil
	}
	conf, _, err := smtp.SelfSigned()
	opt.TLS = conf
	return opt, err
}

func (f *smtpFlags) run(ctx context.Context, out, warnings io.Writer) error {
	opt, err := f.options()
	if err != nil {
		return err
	}
	limits, err := opt.Limits.Rules()
	if err != nil {
		return mistake("--like", opt.Limits.Like, err)
	}
	opt.OnTLSFailure = warnOfTLSFailure(warnings)
	srv, err := smtp.Start(opt)
	if err != nil {
		return taken(f.rules.explain(err), "--smtp and --http choose other addresses")
	}
	return runUntilDone(ctx, srv, f.ledger, func() {
		fmt.Fprintf(out, "smtp    %s\n", srv.Addr())
		if srv.URL() != "" {
			fmt.Fprintf(out, "page    %s/\n", srv.URL())
		}
		fmt.Fprintf(out, "seed    %d, mode %s, %d rules\n", opt.Seed, opt.Mode, len(opt.Rules))
		for _, r := range limits {
			_, _ = fmt.Fprintf(out, "limit   %s\n", smtp.DescribeLimit(r))
		}
	})
}

// warnOfTLSFailure prints a line for each failed handshake.
func warnOfTLSFailure(out io.Writer) func(cause string) {
	logger := log.New(out, "warning: ", 0) // it serialises the calls
	return func(cause string) { logger.Println("a TLS handshake failed:", visible.Text(cause)) }
}

// fileFlags are the files of every fake.
type fileFlags struct {
	rules  rulesFile
	ledger string
}

func (f *fileFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.rules.name, "rules", "", fmt.Sprintf("file with rules as JSON, at most %d MiB", maxRules>>20))
	c.Flags().StringVar(&f.ledger, "ledger", "", "file to which each finished row is appended as a JSON line")
}

// taken adds what to do to the error of an address that is in use.
func taken(err error, do string) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w; %s", err, do)
	}
	return err
}
