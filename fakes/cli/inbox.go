package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"mailproof/fakes/internal/inbox"
	"mailproof/internal/visible"
)

type inboxFlags struct {
	fileFlags
	opt       inbox.Options
	runAs     int
	variables map[string]string // that Mailpit's flags stand for
}

func inboxCommand() *cobra.Command {
	var f inboxFlags
	c := &cobra.Command{
		Use:   "inbox",
		Short: "One inbox for SMTP and six providers' APIs, with faults and Mailpit's API",
		Long: `Runs until it is interrupted, with one page, one ledger and one set of rules.
It drops its oldest messages and never refuses new ones. It reads Mailpit's MP_*
variables and its flags, and warns about those that it ignores; flags come first.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	all, fl, opt := c.PersistentFlags(), c.Flags(), &f.opt
	all.StringVar(&opt.Host, "host", "localhost", "interface of all default addresses; 0.0.0.0 for every one")
	all.IntVar(&f.runAs, "run-as", 0, "user and group ID to which root switches after reading the settings and opening the ports")
	all.StringVarP(&opt.HTTPAddr, "http", "l", "", "address of the page and its APIs (default port 8025)")
	fl.StringVarP(&opt.SMTP.Addr, "smtp", "s", "", "address for SMTP (default port 1025)")
	fl.IntVar(&opt.ProviderPort, "provider-port", 8026, "port of Resend, followed by SES, SendGrid, Twilio, Mailgun and Postmark; 0 for free ports")
	fl.IntVarP(&opt.MaxMessages, "max-messages", "m", 5000, "messages that are kept; 0 for no limit")
	fl.Int64Var(&opt.MaxBytes, "keep-bodies", 128<<20, "bytes of messages that are kept")
	fl.Int64Var(&opt.SMTP.MaxMessageBytes, "max-size", 50<<20, "largest email over SMTP, in bytes")
	fl.Uint64Var(&opt.SMTP.Seed, "seed", 1, "random seed, also for the ids")
	fl.BoolVar(&opt.SMTP.NoMagic, "no-magic", false, "an address with +fault- asks for no fault")
	fl.StringVar(&opt.SMTP.KeyHeader, "key-header", "X-Dedupe-Key", "header of the email that is its key in the ledger")
	fl.StringVar(&opt.SMTP.BounceURL, "bounce-url", "", bounceURLUsage)
	fl.BoolVar(&opt.RemoteWebhooks, "remote-webhooks", false, "let webhooks, bounces and status callbacks leave this machine")
	f.add(c)
	f.addMailpitFlags(all)
	ready := &cobra.Command{
		Use: "readyz", Short: "Fail unless the inbox responds, as a container's health check", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.checkReady(c) },
	}
	ready.Flags().Bool("https", false, "ignored, because the inbox uses plain HTTP")
	c.AddCommand(ready)
	c.SetGlobalNormalizationFunc(mailpitFlag)
	return c
}

// addMailpitFlags adds hidden flags, each of which stands for the variable of its name, as in Mailpit.
func (f *inboxFlags) addMailpitFlags(flags *pflag.FlagSet) {
	f.variables = map[string]string{}
	add := func(names, bare string) {
		for entry := range strings.FieldsSeq(names) {
			name, short, _ := strings.Cut(entry, ",")
			flags.FuncP(name, short, "as in Mailpit", func(value string) error {
				f.variables["MP_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] = value
				return nil
			})
			flag := flags.Lookup(name)
			flag.Hidden, flag.NoOptDefVal = true, bare
		}
	}
	add(`database,d compression label tenant-id max-age max-message-size log-file webroot api-cors enable-spamassassin
		ui-auth-file ui-tls-cert ui-tls-key send-api-auth-file smtp-auth-file smtp-tls-cert smtp-tls-key smtp-max-recipients
		smtp-allowed-recipients smtp-relay-config smtp-relay-matching smtp-forward-config chaos-triggers
		pop3-bind-addr pop3-auth-file pop3-tls-cert pop3-tls-key tag,t tags-config tags-disable enable-prometheus
		webhook-url webhook-limit webhook-delay`, "")
	add(`disable-wal disable-version-check disable-auto-vacuum use-message-dates ignore-duplicate-ids quiet,q verbose,v
		block-remote-css-and-fonts allow-internal-http-requests allow-untrusted-tls disable-http-compression disable-html-check
		hide-delete-all-button send-api-auth-accept-any smtp-auth-accept-any smtp-auth-allow-insecure smtp-require-tls
		smtp-require-starttls smtp-strict-rfc-headers smtp-ignore-rejected-recipients smtp-disable-rdns smtp-relay-all
		enable-chaos tags-title-case tags-username`, "true")
}

// environ is the environment, with Mailpit's flags in place of their variables.
func (f *inboxFlags) environ() []string {
	environ := slices.DeleteFunc(os.Environ(), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		_, replaced := f.variables[name]
		return replaced
	})
	for name, value := range f.variables {
		environ = append(environ, name+"="+value)
	}
	return environ
}

// flagAliases are Mailpit's flags that have another name here, and those that it has deprecated.
var flagAliases = map[string]string{
	"listen": "http", "max": "max-messages", "pop3": "pop3-bind-addr", "db-file": "database", "smtp-tls-required": "smtp-require-starttls",
	"ui-ssl-cert": "ui-tls-cert", "ui-ssl-key": "ui-tls-key", "smtp-ssl-cert": "smtp-tls-cert", "smtp-ssl-key": "smtp-tls-key",
}

func mailpitFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(cmp.Or(flagAliases[name], name))
}

// options combines the flags that were given, the environment and the defaults, in this order.
func (f *inboxFlags) options(flags *pflag.FlagSet) (opt inbox.Options, warnings []string, err error) {
	given := map[*pflag.Flag]string{}
	flags.Visit(func(flag *pflag.Flag) { given[flag] = flag.Value.String() })
	if warnings, err = f.opt.ReadEnvironment(f.environ()); err != nil {
		return opt, nil, Verdict{exitMistake, visible.Text(err.Error())}
	}
	for flag, value := range given {
		err = errors.Join(err, flag.Value.Set(value))
	}
	opt = f.opt
	opt.SMTP.Addr = cmp.Or(opt.SMTP.Addr, net.JoinHostPort(opt.Host, "1025"))
	opt.HTTPAddr = cmp.Or(opt.HTTPAddr, net.JoinHostPort(opt.Host, "8025"))
	return opt, warnings, cmp.Or(err,
		within("--provider-port", int64(opt.ProviderPort), 0, int64(1<<16-len(inbox.Providers()))),
		within("--max-messages", int64(opt.MaxMessages), 0, 1<<30),
		within("--keep-bodies", opt.MaxBytes, 1<<20, 1<<40),
		within("--max-size", opt.SMTP.MaxMessageBytes, 1, inbox.MaxMessageBytes))
}

func within(flag string, value, minimum, maximum int64) error {
	if value < minimum || value > maximum {
		return mistake(flag, strconv.FormatInt(value, 10), fmt.Errorf("want a number from %d to %d", minimum, maximum))
	}
	return nil
}

func (f *inboxFlags) run(c *cobra.Command) error {
	opt, warnings, err := f.options(c.Flags())
	if err != nil {
		return err
	}
	if err := f.rules.read(); err != nil {
		return err
	}
	opt.Rules = f.rules.Rules
	opt.SMTP.OnTLSFailure = warnOfTLSFailure(c.ErrOrStderr())
	in, err := inbox.Start(opt)
	if err != nil {
		return taken(f.rules.explain(err), "--smtp and --http choose other addresses")
	}
	for _, err := range in.Failed {
		warnings = append(warnings, taken(err, "--provider-port chooses other ports").Error()+"; the rest runs without it")
	}
	if inbox.SocketPath(opt.SMTP.Addr)+inbox.SocketPath(opt.HTTPAddr) != "" {
		warnings = append(warnings, "a Unix socket forwards to a loopback port below, which every local user can reach")
	}
	if f.runAs > 0 && os.Geteuid() == 0 {
		if err := runAs(f.runAs); err != nil {
			warnings = append(warnings, "--run-as failed: "+err.Error())
		}
	}
	return runUntilDone(c.Context(), in, f.ledger, func() {
		for _, w := range warnings {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), "warning:", visible.Text(w))
		}
		describeInbox(c.OutOrStdout(), in, opt)
	})
}

func describeInbox(out io.Writer, in *inbox.Inbox, opt inbox.Options) {
	for _, name := range append([]string{"smtp"}, inbox.Providers()...) {
		if addr, ok := in.Addrs[name]; ok {
			_, _ = fmt.Fprintf(out, "%-9s %s\n", name, addr)
		}
	}
	kept := fmt.Sprintf("%d MiB", opt.MaxBytes>>20)
	if opt.MaxMessages > 0 {
		kept = fmt.Sprintf("%d messages, at most %s", opt.MaxMessages, kept)
	}
	_, _ = fmt.Fprintf(out, "page      %s/\nkeeps     the newest %s\nseed      %d, %d rules\n", in.URL, kept, opt.SMTP.Seed, len(opt.Rules))
	// Testcontainers and Quarkus wait for these words of Mailpit.
	_, _ = fmt.Fprintf(out, "[http] accessible via %s/\n", in.URL)
}

func (f *inboxFlags) checkReady(c *cobra.Command) error {
	opt, _, err := f.options(c.Flags())
	if err != nil {
		return err
	}
	if err := getOK(c.Context(), opt.HTTPAddr, opt.WebRoot+"/healthz"); err != nil {
		return Verdict{1, visible.Text("the inbox is not ready: " + err.Error())} // Docker defines only 0 and 1
	}
	return nil
}

func getOK(ctx context.Context, addr, path string) error {
	transport := &http.Transport{DisableKeepAlives: true} // without a proxy
	if socket := inbox.SocketPath(addr); socket != "" {
		addr, transport.DialContext = "localhost", func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	}
	url := "http://" + inbox.Reachable(addr) + path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: 5 * time.Second, Transport: transport}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s", url, resp.Status)
	}
	return errors.Join(err, resp.Body.Close())
}
