// Package cli holds the commands "fake" and "compare". It imports nothing of this
// module but the packages of fakes/.
package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"mailproof/fakes/compare"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// Verdict is an error with an exit code. Its details are printed already.
type Verdict struct {
	Code int
	Text string
}

func (v Verdict) Error() string { return v.Text }

// ExitCode is 1 for a failed comparison and 3 for one with nothing to compare.
func (v Verdict) ExitCode() int { return v.Code }

// Commands returns new command trees.
func Commands() []*cobra.Command {
	fake := &cobra.Command{
		Use: "fake", Short: "Servers that misbehave on purpose",
		// Without Args and RunE, an unknown subcommand would print the help and succeed.
		Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	fake.AddCommand(smtpCommand(), resendCommand())
	return []*cobra.Command{fake, compareCommand()}
}

type smtpFlags struct {
	opt   smtp.Options
	mode  string
	rules string
	users []string
	tls   bool
}

func smtpCommand() *cobra.Command {
	var f smtpFlags
	c := &cobra.Command{
		Use:   "smtp",
		Short: "An SMTP server with scripted faults, a ledger and a page",
		Long: `Runs until it is interrupted. Faults come from a rules file, from the control
API (POST /rules) or from the page.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c.Context(), c.OutOrStdout()) },
	}
	fl := c.Flags()
	fl.StringVar(&f.opt.Addr, "smtp", "127.0.0.1:1025", "address for SMTP")
	fl.StringVar(&f.opt.HTTPAddr, "http", "127.0.0.1:8025", "address of the page and the control API, empty for none")
	fl.Uint64Var(&f.opt.Seed, "seed", 1, "seed of every draw")
	fl.StringVar(&f.rules, "rules", "", "file with rules as JSON")
	fl.StringVar(&f.mode, "mode", string(smtp.Plain), "plain, dedup-key or dedup-message-id")
	fl.StringVar(&f.opt.KeyHeader, "key-header", "X-Dedupe-Key", "header that carries the dedupe key")
	fl.StringArrayVar(&f.users, "user", nil, "name:password that AUTH accepts, may be repeated; none accepts anybody")
	fl.BoolVar(&f.tls, "tls", false, "offer STARTTLS with a self-signed certificate")
	fl.Int64Var(&f.opt.MaxMessageBytes, "max-size", 32<<20, "largest email in bytes")
	fl.IntVar(&f.opt.MaxConnections, "max-connections", 0, "refuse more connections than this with 421; 0 refuses none")
	fl.IntVar(&f.opt.MaxRecipients, "max-recipients", 100, "recipients of one email")
	fl.Int64Var(&f.opt.KeepBodies, "keep-bodies", 32<<20, "bytes of emails kept to look at")
	return c
}

func (f *smtpFlags) options() (smtp.Options, error) {
	opt := f.opt
	opt.Mode = smtp.Mode(f.mode)
	var err error
	if opt.Rules, err = readRules(f.rules); err != nil {
		return opt, err
	}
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

// readRules reads a file of rules; "" means none.
func readRules(name string) ([]script.Rule, error) {
	if name == "" {
		return nil, nil
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("rules: %w", err)
	}
	rules, err := script.ParseRules(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return rules, nil
}

func (f *smtpFlags) run(ctx context.Context, out io.Writer) error {
	opt, err := f.options()
	if err != nil {
		return err
	}
	srv, err := smtp.Start(opt)
	if err != nil {
		return taken(err, "--smtp and --http choose other addresses")
	}
	fmt.Fprintf(out, "smtp    %s\n", srv.Addr())
	if srv.URL() != "" {
		fmt.Fprintf(out, "page    %s/\n", srv.URL())
	}
	fmt.Fprintf(out, "seed    %d, mode %s, %d rules\n", opt.Seed, opt.Mode, len(opt.Rules))
	<-ctx.Done()
	return srv.Close()
}

// taken adds what to do to the error of an address that is in use.
func taken(err error, do string) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w; %s", err, do)
	}
	return err
}

func compareCommand() *cobra.Command {
	var keys, rows string
	c := &cobra.Command{
		Use:   "compare",
		Short: "Find lost, duplicate and unexpected emails of any application",
		Long: `Compares a list of keys (or recipients), one a line, each of which should have
arrived once, with the ledger of a fake server (GET /ledger?format=jsonl).
Exit codes: 0 pass, 1 fail, 3 nothing to compare.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			report, err := compareFiles(keys, rows)
			if errors.Is(err, compare.ErrNothing) {
				return Verdict{3, err.Error()}
			}
			if err != nil {
				return err
			}
			if err := report.Write(c.OutOrStdout()); err != nil {
				return err
			}
			if !report.OK() {
				return Verdict{1, "compare: not every email arrived exactly once"}
			}
			return nil
		},
	}
	c.Flags().StringVar(&keys, "keys", "", "file with one key or recipient a line")
	c.Flags().StringVar(&rows, "ledger", "", "ledger as JSON lines, - for standard input")
	_ = c.MarkFlagRequired("keys")
	_ = c.MarkFlagRequired("ledger")
	return c
}

func compareFiles(keysFile, ledgerFile string) (compare.Report, error) {
	f, err := os.Open(keysFile)
	if err != nil {
		return compare.Report{}, fmt.Errorf("keys: %w", err)
	}
	defer f.Close()
	keys, err := compare.ReadKeys(f)
	if err != nil {
		return compare.Report{}, err
	}
	in := os.Stdin
	if ledgerFile != "-" {
		if in, err = os.Open(ledgerFile); err != nil {
			return compare.Report{}, fmt.Errorf("ledger: %w", err)
		}
		defer in.Close()
	}
	rows, err := ledger.Decode(bufio.NewReader(in))
	if err != nil {
		return compare.Report{}, err
	}
	return compare.Ledger(keys, rows)
}
