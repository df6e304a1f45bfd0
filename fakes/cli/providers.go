package cli

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"mailproof/fakes/providers"
	"mailproof/internal/duration"
)

type providerFlags struct {
	fileFlags
	opt providers.Options
}

// providerCommands returns a command for each provider. Their ports follow that of Resend, so that all can run at once.
func providerCommands() []*cobra.Command {
	var all []*cobra.Command
	for i, name := range providers.Names() {
		all = append(all, providerCommand(name, 8027+i))
	}
	return all
}

func providerCommand(name string, port int) *cobra.Command {
	f := providerFlags{opt: providers.Options{Provider: name}}
	c := &cobra.Command{
		Use:   name,
		Short: "The sending API of " + providers.Title(name) + " with scripted faults, a ledger and a page",
		Long: `Runs until it is interrupted. Give an SDK its address as the endpoint; any key is
accepted. Faults come from a rules file, from the control API
(POST /_control/rules), from the page, or from the address of an email's
recipient: ann+fault-stored-drop-x1@shop.test, ann+fault-request-429@shop.test.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c.Context(), c.OutOrStdout()) },
	}
	fl, opt := c.Flags(), &f.opt
	fl.StringVar(&opt.Addr, "listen", "127.0.0.1:"+strconv.Itoa(port), "address of the API; the page and the control API are below /_control/")
	fl.StringVar(&opt.ControlAddr, "control", "", "a second address for the page and the control API, which connection faults do not reach")
	fl.Uint64Var(&opt.Seed, "seed", 1, "random seed, also for the ids")
	fl.Func("rate-limit", "accept this `number` of requests that send in a second; 0 for no limit", limitOf(&opt.RateLimit))
	f.add(c)
	if name == providers.Twilio {
		fl.Var((*duration.Flag)(&opt.DeliverAfter), "deliver-after", "how long after it was sent an SMS is delivered")
		fl.Func("segment-rate", "send this `number` of segments a second for each sender, and queue the rest; 0 for no limit", limitOf(&opt.SegmentRate))
		fl.StringVar(&opt.AuthToken, "auth-token", "", "token that signs status callbacks (default: the password of the request)")
		fl.StringVar(&opt.CallbackAddr, "callback-addr", "", "host:port that gets the status callbacks over plain HTTP, whatever their URL")
		fl.BoolVar(&opt.RemoteWebhooks, "remote-webhooks", false, "let status callbacks leave this machine")
		return c
	}
	fl.BoolVar(&opt.NoMagic, "no-magic", false, "an address with +fault- asks for no fault")
	fl.StringVar(&opt.KeyHeader, "key-header", "X-Dedupe-Key", "header of the email that is its key in the ledger")
	return c
}

func (f *providerFlags) run(ctx context.Context, out io.Writer) error {
	if err := f.rules.read(); err != nil {
		return err
	}
	opt := f.opt
	opt.Rules, opt.RateLimit = f.rules.Rules, max(opt.RateLimit, 0)
	srv, err := providers.Start(opt)
	if err != nil {
		return taken(f.rules.explain(err), "--listen and --control choose other addresses")
	}
	return runUntilDone(ctx, srv, f.ledger, func() {
		_, _ = fmt.Fprintf(out, "%-9s %s\npage      %s/\nseed      %d, %d rules\n", opt.Provider, srv.URL, srv.ControlURL(), opt.Seed, len(opt.Rules))
	})
}
