package failover

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"mailproof/system/dispatch/budget"
	"mailproof/system/platform/httpserver"
	"mailproof/system/provider"
)

// The providers, as in column notifications.provider.
const (
	Primary   = ""
	Backup    = "backup"
	Marketing = "marketing"
)

// Label is the name of a provider for people.
func Label(provider string) string { return cmp.Or(provider, "primary") }

// Login is one SMTP account. It is not configured if it has no address.
type Login struct {
	Name                      string
	Addr, User, Password, TLS string
	Limits                    budget.Limits
	Settings                  provider.SMTPSettings
	ProbeRecipient            string // empty: the sender
}

// Sender makes a sender with one connection for each name. A zero timeout is the default. A slow greeting or
// command may use all of send.
func (l Login) Sender(names []string, send, dot time.Duration) (*provider.SMTPSender, error) {
	ehloNames := make([]string, len(names))
	for i, name := range names {
		ehloNames[i] = ehloName(name)
	}
	mode := cmp.Or(l.TLS, l.fittingTLS())
	return provider.NewSMTPSender(l.Settings.ApplyTo(provider.SMTPConfig{
		Addr: l.Addr, Names: ehloNames, StartTLS: mode == "starttls", TLS: mode == "implicit",
		Username: l.User, Password: l.Password, SendTimeout: send, DotTimeout: dot, Pipelining: true,
		CommandTimeout: send, ProbeRecipient: l.ProbeRecipient,
	}))
}

// implicitTLSPorts are those of RFC 8314, and the alternative that SES and Resend offer.
var implicitTLSPorts = []string{"465", "smtps", "submissions", "2465"}

// fittingTLS returns the value of SMTP_TLS that fits the address.
func (l Login) fittingTLS() string {
	host, port, _ := net.SplitHostPort(l.Addr) // Sender reports the error
	switch {
	case httpserver.Loopback(host):
		return "off"
	case slices.Contains(implicitTLSPorts, port):
		return "implicit"
	}
	return "starttls"
}

// CheckTLSIsChosen returns an error if the emails leave this machine, and nobody has said whether to encrypt them.
// It begins with the name of a variable, without its prefix.
func (l Login) CheckTLSIsChosen() error {
	if l.Addr == "" || l.TLS != "" || l.fittingTLS() == "off" {
		return nil
	}
	variable := strings.ToUpper(strings.TrimPrefix(l.Name+"_SMTP_", "_"))
	return fmt.Errorf("%[1]sTLS: must be set, because %[1]sADDR is not loopback: %[2]s fits its port, and off sends in the clear", variable, l.fittingTLS())
}

// Check returns the mistakes of a further account. Each begins with the name of a variable, without its prefix.
func (l Login) Check(transport string) []error {
	variable := strings.ToUpper(l.Name) + "_SMTP_"
	if err := l.checkProbeRecipient(); err != nil {
		return []error{fmt.Errorf("%s_PROBE_RECIPIENT: %w", strings.ToUpper(l.Name), err)}
	}
	switch {
	case l.Addr == "" && l.User+l.Password != "":
		return []error{errors.New(variable + "ADDR: must be set when its user or password is")}
	case l.Addr == "":
		return nil
	case transport != "smtp":
		return []error{errors.New(variable + "ADDR: needs the transport smtp, because a stored email belongs to one transport")}
	case !slices.Contains([]string{"", "off", "starttls", "implicit"}, l.TLS):
		return []error{fmt.Errorf("%sTLS: is %q, must be off, starttls or implicit", variable, l.TLS)}
	}
	if _, err := l.Sender([]string{"check"}, 0, 0); err != nil {
		return []error{fmt.Errorf("%s*: %w", variable, err)}
	}
	return nil
}

func (l Login) checkProbeRecipient() error {
	if l.ProbeRecipient == "" {
		return nil
	}
	name, _, _ := strings.Cut(l.ProbeRecipient, "@")
	if utf8.RuneCountInString(name) < len(name) {
		return errors.New("must be ASCII before the @, because a server without SMTPUTF8 would fail every probe")
	}
	_, err := provider.ParseAddress(l.ProbeRecipient)
	return err
}

// CheckLogins logs in at each configured account, if there are several, and prints the results. An account that
// is unavailable is no error, so that a service can start during an outage.
func CheckLogins(ctx context.Context, out io.Writer, from string, logins ...Login) (rejected error) {
	if logins = slices.DeleteFunc(logins, func(l Login) bool { return l.Addr == "" }); len(logins) < 2 {
		return nil
	}
	for i, l := range logins {
		if first := slices.IndexFunc(logins, func(o Login) bool { return o.Addr == l.Addr && o.User == l.User }); first < i {
			err := fmt.Errorf("%s provider: it has the address and user of the %s provider", Label(l.Name), Label(logins[first].Name))
			rejected = errors.Join(rejected, err)
			continue
		}
		sender, err := l.Sender([]string{"config-check"}, 0, 0)
		if err == nil {
			err = sender.Probe(ctx, from)
		}
		if f, _ := provider.FailureOf(err); f.Stage == provider.StageRcpt && l.ProbeRecipient != "" {
			err = fmt.Errorf("%s_PROBE_RECIPIENT: %w", strings.ToUpper(l.Name), err)
		}
		result := "login accepted"
		_, wrongTLS := errors.AsType[tls.RecordHeaderError](err)
		_, temporary := errors.AsType[*provider.TransientError](err)
		switch {
		case isDeferral(err):
			result = "WARNING: it accepts the login, but defers the probe's recipient, and may defer customers too: " + err.Error()
		case temporary && !wrongTLS:
			result = "not checked, because it is unavailable: " + err.Error()
		case err != nil:
			result, rejected = "REJECTED", errors.Join(rejected, fmt.Errorf("%s provider: %w", Label(l.Name), err))
		}
		_, _ = fmt.Fprintf(out, "%s provider %s: %s\n", Label(l.Name), l.Addr, result) // the exit code has the result too
	}
	return rejected
}
