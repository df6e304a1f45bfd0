//go:build linux

package application

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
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

// Mail is the fake mail servers of a system: one for SMTP, and one for the APIs of all providers.
type Mail struct {
	file      File
	origin    *origin
	workspace *Workspace

	SMTP   *smtp.Server
	Resend *resendapi.Server

	bodies      bodies
	connections connectionLog
	trust       map[string]string // the variables that lead to their certificates
}

// start starts the fakes, and writes the certificates by which the application trusts them.
func (m *Mail) start(host string, seed uint64) error {
	authority, err := trust.New()
	if err != nil {
		return err
	}
	free := map[string]string{}
	for _, purpose := range []string{"smtp", "smtps", "api"} {
		port := 0
		if m.origin.saves || m.origin.restored {
			port, err = m.origin.freePort(purpose)
			if err != nil {
				return err
			}
		}
		free[purpose] = net.JoinHostPort(host, strconv.Itoa(port))
	}
	options := smtp.Options{
		Addr: free["smtp"], More: []smtp.Port{{Addr: free["smtps"], TLS: true}}, Seed: seed, KeyHeader: m.file.SameEmail,
		NoMagic: true, TLS: authority.Server(), NoSTARTTLS: m.file.Plain.Distrust != "", OnBody: m.bodies.add, OnLine: m.connections.noteLine,
	}
	for _, port := range m.file.fixedPorts() {
		// All addresses of this network are loopback: 127.0.0.1, ::1, and that of the machine's name.
		options.More = append(options.More, smtp.Port{Addr: ":" + strconv.Itoa(port), TLS: port == smtpsPort})
	}
	m.SMTP, err = smtp.Start(options)
	if err != nil {
		return err
	}
	m.Resend, err = resendapi.Start(m.apiOptions(free["api"], seed, authority))
	if err != nil {
		return err
	}
	m.trust, err = authority.Write(m.workspace.certificates)
	return errors.Join(err, os.Chmod(m.workspace.certificates, 0o755), m.configurePHP()) // a process may change its user
}

// apiOptions are those of the one server that has the HTTP APIs of all providers.
func (m *Mail) apiOptions(address string, seed uint64, authority *trust.Authority) resendapi.Options {
	options := resendapi.Options{Addr: address, Seed: seed, NoMagic: true, OtherProviders: true, KeyHeader: m.file.SameEmail, OnBody: m.bodies.add}
	options.OnLine = func(session int64, line ledger.Line) { m.connections.noteLine(APISessions+session, line) }
	if m.file.hasHostNames() {
		options.More, options.TLS = []resendapi.Port{{Addr: providersAt + ":443", TLS: true}}, authority.Server()
	}
	for _, p := range m.file.Processes {
		if strings.Contains(p.Ready, "PORT") { // a callback's URL has the application's public name
			options.CallbackAddr = "127.0.0.1:" + m.origin.port
		}
	}
	return options
}

// configurePHP replaces what php.ini says about certificates and about the command of mail().
func (m *Mail) configurePHP() error {
	bundle := m.trust["SSL_CERT_FILE"]
	ini := fmt.Sprintf("openssl.cafile=%q\ncurl.cainfo=%q\n", bundle, bundle)
	if Isolated() {
		ini += "sendmail_path=\"sendmail -t -i\"\n"
	}
	return os.WriteFile(filepath.Join(m.workspace.certificates, "mailproof.ini"), []byte(ini), 0o644)
}

// variables lead to the fakes.
func (m *Mail) variables() map[string]string {
	host, port, _ := net.SplitHostPort(m.SMTP.Addr())
	_, tlsPort, _ := net.SplitHostPort(m.SMTP.MoreAddrs()[0])
	v := map[string]string{
		"SMTP_HOST": host, "SMTP_PORT": port, "SMTPS_PORT": tlsPort, "SMTP_CA_FILE": filepath.Join(m.workspace.certificates, trust.Own),
		// The SDKs differ in which of the two they read; with the wrong one they send real emails.
		"RESEND_API_URL": m.Resend.URL, "RESEND_BASE_URL": m.Resend.URL, "RESEND_API_KEY": "re_mailproof",
		"FAKE_API_URL": m.Resend.URL,
	}
	if !m.file.hasHostNames() { // only then: the SDKs refuse an address together with FIPS or dual-stack
		v["AWS_ENDPOINT_URL_SES"] = m.Resend.URL
		v["AWS_ENDPOINT_URL_SESV2"] = m.Resend.URL
	}
	return v
}

// addTrust adds to the variables of the commands what makes them trust the fakes and find their sendmail.
func (m *Mail) addTrust(v map[string]string) {
	value := func(name string) string {
		if own, ok := v[name]; ok {
			return own
		}
		return os.Getenv(name)
	}
	added := maps.Clone(m.trust)
	maps.DeleteFunc(added, func(name, _ string) bool { _, own := v[name]; return own })
	added["JAVA_TOOL_OPTIONS"] = trust.JavaOptions(m.workspace.certificates, value("JAVA_TOOL_OPTIONS"))
	added["PHP_INI_SCAN_DIR"] = value("PHP_INI_SCAN_DIR") + ":" + m.workspace.certificates // an empty part is PHP's own folder
	if m.workspace.scratch != "" {
		added["PATH"] = filepath.Join(m.workspace.scratch, "bin") + ":" + value("PATH")
	}
	maps.Copy(v, added)
}

// Ledger has the rows of all fakes, each as [Mail.Shown] returns it.
func (m *Mail) Ledger() []ledger.Attempt {
	rows := slices.Concat(m.SMTP.Ledger(), m.Resend.Ledger())
	for i := range rows {
		rows[i] = m.Shown(rows[i])
	}
	return rows
}

// Shown makes a text message one more message of its customer, which cannot be taken for an email.
func (m *Mail) Shown(a ledger.Attempt) ledger.Attempt {
	if a.Transport == "twilio" && a.Recipient != "" {
		a.Recipient = m.file.Customer(a.Recipient)
		a.Subject = SMS + a.Subject
	}
	return a
}

// Customer is [File.Customer].
func (m *Mail) Customer(recipient string) string { return m.file.Customer(recipient) }

// Body returns a recent email by the BodyHash of its attempt, also one that the mail server did not store.
func (m *Mail) Body(hash string) ([]byte, bool) {
	m.bodies.mu.Lock()
	defer m.bodies.mu.Unlock()
	email, kept := m.bodies.byHash[hash]
	return email, kept
}

// Connections lists the first of a run, with their senders and their dialogues.
func (m *Mail) Connections() (all []Connection) {
	m.connections.mu.Lock()
	defer m.connections.mu.Unlock()
	for _, c := range m.connections.all {
		copied := *c
		copied.Lines = slices.Clone(c.Lines)
		all = append(all, copied)
	}
	return all
}

func (m *Mail) close() (err error) {
	if m.SMTP != nil {
		err = m.SMTP.Close()
	}
	if m.Resend != nil {
		err = errors.Join(err, m.Resend.Close())
	}
	return err
}
