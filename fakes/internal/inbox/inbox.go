// Package inbox runs the SMTP fake and the APIs of all providers with one ledger, one set of rules and
// one page. It drops its oldest messages and never refuses new ones.
//
// It imports nothing of this module but the other packages of fakes/.
package inbox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"mailproof/fakes/base"
	"mailproof/fakes/internal/control"
	"mailproof/fakes/internal/shared"
	"mailproof/fakes/ledger"
	"mailproof/fakes/providers"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

const resend = "resend"

// Providers lists the providers in the order of their ports.
func Providers() []string { return append([]string{resend}, providers.Names()...) }

// Options of an inbox.
type Options struct {
	// SMTP has the address, login, TLS and sizes of the SMTP server. Its Seed, NoMagic and KeyHeader hold for all.
	// Its address, like HTTPAddr, may be unix:PATH:MODE.
	SMTP smtp.Options
	// HTTPAddr has the page and the APIs of mailproof, Mailpit and MailHog, below WebRoot ("" or "/path").
	HTTPAddr, WebRoot string
	// PageUsers may use the page, its APIs, and the providers' routes that send nothing.
	PageUsers Users
	// Origins may call Mailpit's API from a browser.
	Origins []string
	// The providers listen on Host, on one port each from ProviderPort on; with 0, on free ports.
	Host           string
	ProviderPort   int
	RemoteWebhooks bool
	Rules          []script.Rule
	// The oldest messages are dropped above MaxMessages (0 for no limit) or MaxBytes.
	MaxMessages int
	MaxBytes    int64
}

// retention keeps more rows than messages, for further recipients and failed attempts.
func (o Options) retention() ledger.Retention {
	messages := min(cmp.Or(o.MaxMessages, math.MaxInt), int(o.MaxBytes>>10))
	return ledger.Retention{Messages: o.MaxMessages, Bytes: o.MaxBytes, Rows: max(20_000, 2*messages)}
}

// Inbox is a running inbox.
type Inbox struct {
	*base.Fake // of SMTP; its rules, holds and ledger are those of all
	// URL of the page, without a slash at its end.
	URL string
	// Addrs has the address of "smtp", and the URL of each provider that runs.
	Addrs map[string]string
	// Failed has an error for each provider that could not start.
	Failed []error

	state   *shared.State
	servers []io.Closer
	unknown []func() []string
}

// Start listens and serves until Close. A provider that cannot start does not stop the rest.
func Start(opt Options) (*Inbox, error) {
	in := &Inbox{state: shared.New(opt.SMTP.Seed, opt.retention()), Addrs: map[string]string{}}
	in.state.PasswordMatches = passwordMatches
	in.state.Admit = opt.PageUsers.admitToProvider
	handler, err := in.start(opt)
	in.state.Open(handler)
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

func (in *Inbox) start(opt Options) (http.Handler, error) {
	opt.SMTP.Shared, opt.SMTP.KeepBodies, opt.SMTP.KeepBody = in.state.Handle(), math.MaxInt64, int(opt.SMTP.MaxMessageBytes)
	smtpAddr := opt.SMTP.Addr
	opt.SMTP.Addr, opt.SMTP.RemoteWebhooks = tcpAddress(smtpAddr), opt.RemoteWebhooks
	srv, err := smtp.Start(opt.SMTP)
	if err != nil {
		return nil, err
	}
	in.Fake, in.servers, in.Addrs["smtp"] = srv.Fake, []io.Closer{srv}, Reachable(srv.Addr())
	// The page takes its port before a provider can.
	var page http.Handler
	side, err := control.Serve(tcpAddress(opt.HTTPAddr), below(opt.WebRoot, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		in.state.Wait()
		page.ServeHTTP(w, r)
	})))
	page = http.NotFoundHandler()
	if err != nil {
		return page, fmt.Errorf("page: %w", err)
	}
	in.servers = append(in.servers, side)
	pageAddr := Reachable(strings.TrimPrefix(side.URL(), "http://"))
	in.URL = "http://" + pageAddr + opt.WebRoot
	if err := errors.Join(in.forwardSocket(smtpAddr, srv.Addr()), in.forwardSocket(opt.HTTPAddr, pageAddr)); err != nil {
		return page, err
	}
	for i, name := range Providers() {
		port := opt.ProviderPort
		if port != 0 {
			port += i
		}
		opt := opt
		opt.SMTP.Seed += uint64(i) // for the IDs, or two providers would give the same ones
		if err := in.startProvider(name, net.JoinHostPort(opt.Host, strconv.Itoa(port)), opt); err != nil {
			in.Failed = append(in.Failed, err)
		}
	}
	if _, err := in.state.Engine.AddAll(opt.Rules); err != nil {
		return page, err
	}
	page = opt.PageUsers.protect(control.Handler(in.api(opt)))
	return page, nil
}

// provider is what the inbox needs of a provider's server.
type provider interface {
	io.Closer
	Addr() string
	UnknownRoutes() []string
}

func (in *Inbox) startProvider(name, addr string, opt Options) (err error) {
	var srv provider
	// The contents are on disk, in a ring that must also hold the largest request.
	contents := opt.MaxBytes + 256<<20
	if name == resend {
		srv, err = resendapi.Start(resendapi.Options{
			Shared: in.state.Handle(), Addr: addr, Seed: opt.SMTP.Seed, NoMagic: opt.SMTP.NoMagic, KeyHeader: opt.SMTP.KeyHeader,
			KeepMails: contents, MaxKeys: opt.retention().Rows, RemoteWebhooks: opt.RemoteWebhooks,
			AllowExampleDomains: true, AllowNoUserAgent: true,
		})
	} else {
		srv, err = providers.Start(providers.Options{
			Shared: in.state.Handle(), Addr: addr, Seed: opt.SMTP.Seed, NoMagic: opt.SMTP.NoMagic, KeyHeader: opt.SMTP.KeyHeader,
			KeepMails: contents, Provider: name, RemoteWebhooks: opt.RemoteWebhooks,
		})
	}
	if err != nil {
		return err
	}
	in.servers, in.unknown = append(in.servers, srv), append(in.unknown, srv.UnknownRoutes)
	in.Addrs[name] = "http://" + Reachable(srv.Addr())
	return nil
}

// api joins the parts of all servers. The first is that of SMTP.
func (in *Inbox) api(opt Options) control.API {
	parts := in.state.APIs
	api := parts[0]
	api.Name, api.Engine, api.Stages = "inbox", in.state.Engine, nil
	api.Facts, api.Extra = maps.Clone(in.Addrs), maps.Clone(api.Extra)
	api.Facts["address"] = in.Addrs["smtp"]
	api.Origins = opt.Origins
	for _, part := range parts[1:] {
		maps.Copy(api.Extra, part.Extra)
		if part.Name == providers.SendGrid { // its presets are those that all providers have in common
			for _, p := range part.Presets {
				p.Name = "providers: " + p.Name
				api.Presets = append(api.Presets, p)
			}
		}
	}
	api.Extra["GET /unknown"] = control.Strict(in.unknownRoutes)
	api.Mail = func(row int64) ([]byte, bool) {
		for _, part := range parts {
			if raw, ok := part.Mail(row); ok {
				return raw, true
			}
		}
		return nil, false
	}
	api.Forget = func() {
		for _, part := range parts {
			part.Forget()
		}
	}
	api.Open = func(open bool) (err error) {
		for _, part := range parts {
			err = errors.Join(err, part.Open(open))
		}
		return err
	}
	return api
}

func (in *Inbox) unknownRoutes(w http.ResponseWriter, _ *http.Request) {
	routes := []string{}
	for _, list := range in.unknown {
		routes = append(routes, list()...)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"unknown": routes})
}

// below serves h below root, which is "" or begins with a slash.
func below(root string, h http.Handler) http.Handler {
	if root == "" {
		return h
	}
	h = http.StripPrefix(root, h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, root+"/"):
			h.ServeHTTP(w, r)
		case r.URL.Path == root || r.URL.Path == "/":
			http.Redirect(w, r, root+"/", http.StatusFound)
		default:
			http.Error(w, "the inbox is below "+root+"/", http.StatusNotFound)
		}
	})
}

// Reachable turns an address of all interfaces into one that a client on this machine can connect to.
func Reachable(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return net.JoinHostPort("localhost", port)
	}
	return addr
}

// Close ends all sessions. Held ones end as if the server had crashed.
func (in *Inbox) Close() (err error) {
	in.state.Holds.Close()
	for _, srv := range slices.Backward(in.servers) {
		err = errors.Join(err, srv.Close())
	}
	in.servers = nil
	return err
}
