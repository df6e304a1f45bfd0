package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"mailproof/fakes/resendapi"
	"mailproof/internal/duration"
)

type resendFlags struct {
	fileFlags
	opt  resendapi.Options
	keys []string
}

func resendCommand() *cobra.Command {
	var f resendFlags
	c := &cobra.Command{
		Use:   "resend",
		Short: "Resend's HTTP API with its idempotency, scripted faults, a ledger and a page",
		Long: `Runs until it is interrupted. Point an SDK at it: RESEND_BASE_URL, or its base
URL option. Faults come from a rules file, from the control API
(POST /_control/rules), from the page, or from the recipient's address:
ann+fault-stored-drop-x1@shop.test, ann+fault-request-503@shop.test.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c.Context(), c.OutOrStdout()) },
	}
	fl, opt := c.Flags(), &f.opt
	fl.StringVar(&opt.Addr, "listen", "127.0.0.1:8026", "address of the API; the page and the control API are below /_control/")
	fl.StringVar(&opt.ControlAddr, "control", "", "a second address for the page and the control API, which connection faults do not reach")
	fl.Uint64Var(&opt.Seed, "seed", 1, "random seed, also for the ids")
	fl.BoolVar(&opt.NoMagic, "no-magic", false, "an address with +fault- asks for no fault")
	fl.IntVar(&opt.RateLimit, "rate-limit", 0, "requests of all kinds per second, 0 for no limit; Resend allows 5")
	fl.BoolVar(&opt.RemoteWebhooks, "remote-webhooks", false, "let webhooks leave this machine")
	fl.Var((*duration.Flag)(&opt.DeliverAfter), "deliver-after", "how long after it was sent an email is delivered")
	f.add(c)
	f.addAccount(c)
	f.addIdempotency(c)
	return c
}

// addAccount adds the flags about what the account may do.
func (f *resendFlags) addAccount(c *cobra.Command) {
	fl, opt := c.Flags(), &f.opt
	fl.StringArrayVar(&f.keys, "api-key", nil, "API key that is known, or key:access with full, sending, inactive, suspended or no-scopes; may be repeated; none accepts any")
	fl.StringArrayVar(&opt.Domains, "domain", nil, "verified domain of senders, may be repeated; none accepts any")
	fl.StringVar(&opt.TestingAddress, "testing-address", "", "the only recipient of emails from resend.dev")
	fl.IntVar(&opt.DailyQuota, "daily-quota", 0, "recipients a day, 0 for no limit")
	fl.IntVar(&opt.MonthlyQuota, "monthly-quota", 0, "recipients a month, 0 for no limit")
	fl.BoolVar(&opt.AllowNoUserAgent, "allow-no-user-agent", false, "accept requests without a User-Agent")
	fl.BoolVar(&opt.AllowExampleDomains, "allow-example-domains", false, "accept emails to example.com and test.com")
}

// addIdempotency adds the flags about what Resend does not document.
func (f *resendFlags) addIdempotency(c *cobra.Command) {
	fl, opt := c.Flags(), &f.opt.Idempotency
	fl.StringVar((*string)(&opt.Compare), "payload-compare", string(resendapi.CompareBytes), "what makes two payloads of one key the same: bytes or canonical")
	fl.StringVar((*string)(&opt.Scope), "key-scope", string(resendapi.ScopeEndpoint), "what a key is unique within: endpoint or credential")
	fl.Var((*duration.Flag)(&opt.Lifetime), "key-lifetime", "how long a key lives (default 24h)")
	fl.BoolVar(&opt.ValidationReservesKey, "validation-reserves-key", false, "a refused email keeps its key")
	fl.BoolVar(&opt.CompareFirst, "compare-first", false, "another payload is a mismatch even while the first request runs")
}

func (f *resendFlags) options() (resendapi.Options, error) {
	opt := f.opt
	if err := f.rules.read(); err != nil {
		return opt, err
	}
	opt.Rules = f.rules.Rules
	for _, k := range f.keys {
		key, access, ok := strings.Cut(k, ":")
		if !ok {
			access = string(resendapi.FullAccess)
		}
		if key == "" {
			return opt, mistake("--api-key", k, errors.New("want a key, or key:access"))
		}
		if opt.APIKeys == nil {
			opt.APIKeys = map[string]resendapi.Access{}
		}
		opt.APIKeys[key] = resendapi.Access(access)
	}
	return opt, nil
}

func (f *resendFlags) run(ctx context.Context, out io.Writer) error {
	opt, err := f.options()
	if err != nil {
		return err
	}
	srv, err := resendapi.Start(opt)
	if err != nil {
		return taken(f.rules.explain(err), "--listen and --control choose other addresses")
	}
	return runUntilDone(ctx, srv, f.ledger, func() {
		fmt.Fprintf(out, "resend  %s\n", srv.URL)
		fmt.Fprintf(out, "page    %s/\n", srv.ControlURL())
		fmt.Fprintf(out, "seed    %d, %d rules\n", opt.Seed, len(opt.Rules))
	})
}
