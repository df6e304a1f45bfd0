//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"mailproof/apptest/application/internal/trust"
	"mailproof/fakes/ledger"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
)

// usualPorts are where settings files expect a mail server.
var usualPorts = []int{25, smtpsPort, 587, 1025}

// smtpsPort begins with TLS (RFC 8314 3.3).
const smtpsPort = 465

// fixedPorts are the ports that the mail server has beside the free ones. Only a network of the
// test's own has them: elsewhere they belong to the machine.
func (f File) fixedPorts() []int {
	switch {
	case !Isolated() || f.Compose != "":
		return nil
	case f.SMTPPorts != nil:
		return f.SMTPPorts
	case f.Plain.PortInUse != "":
		return nil
	}
	return usualPorts
}

// startMail starts the fakes, and writes the certificates by which the application trusts them.
func (s *System) startMail(ctx context.Context, host string, seed uint64) error {
	authority, err := trust.New()
	if err != nil {
		return err
	}
	free := map[string]string{}
	for _, purpose := range []string{"smtp", "smtps", "api"} {
		port := 0
		if s.saves || s.restored {
			if port, err = s.freePort(purpose); err != nil {
				return err
			}
		}
		free[purpose] = net.JoinHostPort(host, strconv.Itoa(port))
	}
	options := smtp.Options{
		Addr: free["smtp"], More: []smtp.Port{{Addr: free["smtps"], TLS: true}}, Seed: seed, KeyHeader: s.file.SameEmail,
		NoMagic: true, TLS: authority.Server(), NoSTARTTLS: s.file.Plain.Distrust != "", OnBody: s.bodies.add, OnLine: s.noteLine,
	}
	for _, port := range s.file.fixedPorts() {
		// All addresses of this network are loopback: 127.0.0.1, ::1, and that of the machine's name.
		options.More = append(options.More, smtp.Port{Addr: ":" + strconv.Itoa(port), TLS: port == smtpsPort})
	}
	if s.SMTP, err = smtp.Start(options); err != nil {
		return err
	}
	if s.Resend, err = resendapi.Start(s.apiOptions(free["api"], seed, authority)); err != nil {
		return err
	}
	if s.certificates, err = s.guardian.TempDir(ctx, "mailproof-trust-"); err != nil {
		return err
	}
	s.trust, err = authority.Write(s.certificates)
	return errors.Join(err, os.Chmod(s.certificates, 0o755), s.configurePHP()) // a process may change its user
}

// apiOptions are those of the one server that has the HTTP APIs of all providers.
func (s *System) apiOptions(address string, seed uint64, authority *trust.Authority) resendapi.Options {
	options := resendapi.Options{Addr: address, Seed: seed, NoMagic: true, OtherProviders: true, KeyHeader: s.file.SameEmail, OnBody: s.bodies.add}
	options.OnLine = func(session int64, line ledger.Line) { s.noteLine(APISessions+session, line) }
	if s.file.hasHostNames() {
		options.More, options.TLS = []resendapi.Port{{Addr: providersAt + ":443", TLS: true}}, authority.Server()
	}
	for _, p := range s.file.Processes {
		if strings.Contains(p.Ready, "PORT") { // a callback's URL has the application's public name
			options.CallbackAddr = "127.0.0.1:" + s.port
		}
	}
	return options
}

// configurePHP replaces what php.ini says about certificates and about the command of mail().
func (s *System) configurePHP() error {
	bundle := s.trust["SSL_CERT_FILE"]
	ini := fmt.Sprintf("openssl.cafile=%q\ncurl.cainfo=%q\n", bundle, bundle)
	if Isolated() {
		ini += "sendmail_path=\"sendmail -t -i\"\n"
	}
	return os.WriteFile(filepath.Join(s.certificates, "mailproof.ini"), []byte(ini), 0o644)
}

// mailVariables lead to the fakes.
func (s *System) mailVariables() map[string]string {
	host, port, _ := net.SplitHostPort(s.SMTP.Addr())
	_, tlsPort, _ := net.SplitHostPort(s.SMTP.MoreAddrs()[0])
	v := map[string]string{
		"SMTP_HOST": host, "SMTP_PORT": port, "SMTPS_PORT": tlsPort, "SMTP_CA_FILE": filepath.Join(s.certificates, trust.Own),
		// The SDKs differ in which of the two they read; with the wrong one they send real emails.
		"RESEND_API_URL": s.Resend.URL, "RESEND_BASE_URL": s.Resend.URL, "RESEND_API_KEY": "re_mailproof",
		"FAKE_API_URL": s.Resend.URL,
	}
	if !s.file.hasHostNames() { // only then: the SDKs refuse an address together with FIPS or dual-stack
		v["AWS_ENDPOINT_URL_SES"], v["AWS_ENDPOINT_URL_SESV2"] = s.Resend.URL, s.Resend.URL
	}
	return v
}

// addTrust adds to the variables of the commands what makes them trust the fakes and find their sendmail.
func (s *System) addTrust(v map[string]string) {
	value := func(name string) string {
		if own, ok := v[name]; ok {
			return own
		}
		return os.Getenv(name)
	}
	added := maps.Clone(s.trust)
	maps.DeleteFunc(added, func(name, _ string) bool { _, own := v[name]; return own })
	added["JAVA_TOOL_OPTIONS"] = trust.JavaOptions(s.certificates, value("JAVA_TOOL_OPTIONS"))
	added["PHP_INI_SCAN_DIR"] = value("PHP_INI_SCAN_DIR") + ":" + s.certificates // an empty part is PHP's own folder
	if s.scratch != "" {
		added["PATH"] = filepath.Join(s.scratch, "bin") + ":" + value("PATH")
	}
	maps.Copy(v, added)
}
