//go:build linux

package application

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"mailproof/fakes/ledger"
	"mailproof/fakes/providers"
	"mailproof/fakes/smtp"
)

func (p Plain) String() string {
	var notes []string
	if p.Distrust != "" {
		notes = append(notes, fmt.Sprintf("STARTTLS is not offered, because the TLS handshake failed (%s). To test with TLS, let the application trust $SMTP_CA_FILE.", p.Distrust))
	}
	if p.PortInUse != "" {
		notes = append(notes, fmt.Sprintf("The fixed ports are left to the application, because it said %q. smtp-ports chooses those of the mail server.", p.PortInUse))
	}
	return strings.Join(notes, "\n")
}

// Plainer returns the file for another try, if this system has offered something that the
// application cannot work with. Ask it only in a run without a fault. s may be nil or closed.
func (s *System) Plainer() (File, bool) {
	if s == nil || s.SMTP == nil {
		return File{}, false
	}
	f := s.file
	if f.Plain.Distrust == "" {
		f.Plain.Distrust = s.distrust()
	}
	if f.Plain.PortInUse == "" {
		f.Plain.PortInUse = s.portInUse()
	}
	return f, f.Plain != s.file.Plain
}

func (s *System) distrust() string {
	failed := s.SMTP.FailedHandshakes()
	i := slices.IndexFunc(failed, func(h smtp.FailedHandshake) bool { return h.STARTTLS })
	if i < 0 || slices.ContainsFunc(s.SMTP.Sessions(), func(c ledger.Session) bool { return c.TLS && c.Mails > 0 }) {
		return ""
	}
	return failed[i].Cause
}

var inUse = regexp.MustCompile(`(?im)^.*(address (is )?(already )?in use|EADDRINUSE).*$`)

// portInUse is the line in which the application says that it cannot listen on a port, other than its own.
func (s *System) portInUse() string {
	fixed := s.file.SMTPPorts == nil && len(s.file.fixedPorts()) > 0
	if !fixed && !s.file.hasHostNames() {
		return ""
	}
	for _, text := range s.logTails() {
		if line := inUse.FindString(text); line != "" && !strings.Contains(line, ":"+s.port) && (fixed || httpsPort.MatchString(line)) {
			return clip(strings.TrimSpace(line))
		}
	}
	return ""
}

// logTails are the ends of the run's logs.
func (s *System) logTails() (tails []string) {
	const searched = 16 << 10
	for _, path := range slices.Concat(logsIn(s.dir), logsIn(s.runDir()), s.changedLogs()) {
		text, size := tail(path, searched)
		if name, ok := strings.CutPrefix(path, s.changes()+"/"); ok { // not what it said before the test
			if f, err := os.Open(path); err == nil {
				text, _ = tail(path, min(searched, max(0, size-added(f, filepath.Join(s.file.Dir, name)))))
				_ = f.Close()
			}
		}
		tails = append(tails, text)
	}
	return tails
}

// Seen says what the application did instead of sending emails, a sentence for each kind: failed
// handshakes, unknown paths, closed ports, the logs that it wrote. s may be nil or closed.
func (s *System) Seen() []string {
	if s == nil || s.SMTP == nil || s.Resend == nil {
		return nil
	}
	seen := slices.Concat(s.seenAtFakes(), s.Unanswered(), s.unknownNames(), s.strays.sentences(), s.sandboxHints(""))
	if note := s.file.Plain.String(); note != "" {
		seen = append(seen, note)
	}
	if len(seen) == 0 && !Isolated() && s.file.Compose == "" {
		seen = append(seen, "With --network host, sendmail, the ports 25, 465, 587 and 1025, and the providers' host names do not lead to the fake.")
	}
	_ = s.keepWritten() // Close reports it
	logs := slices.Concat(logsIn(filepath.Join(s.dir, "written")), logsIn(s.keptData()))
	for _, path := range logs[:min(len(logs), 5)] {
		if text, _ := tail(path, 4<<10); strings.TrimSpace(text) != "" {
			lines := strings.Split(strings.TrimSpace(text), "\n")
			seen = append(seen, fmt.Sprintf("The application wrote %s, which ends with: %s", path, clip(lines[len(lines)-1])))
		}
	}
	return seen
}

func (s *System) seenAtFakes() []string {
	times := map[string]int{}
	failed := s.SMTP.FailedHandshakes()
	for _, h := range failed {
		times[fmt.Sprintf("A TLS handshake at %s failed: %s. STARTTLS is at $SMTP_PORT, implicit TLS at $SMTPS_PORT, and the certificate to trust in $SMTP_CA_FILE",
			s.portName(h.Addr), h.Cause)]++
	}
	for _, c := range s.SMTP.Sessions() {
		switch {
		case c.Mails > 0 || len(c.Rules) > 0 || len(failed) > 0 && (c.Last == "" || c.Last == "STARTTLS"):
		case c.Last == "":
			times["A connection to the mail server ended without any command"]++
		default:
			times[fmt.Sprintf("A connection to the mail server ended without an email; its last command was %q", c.Last)]++
		}
	}
	for _, a := range slices.Concat(s.SMTP.Ledger(), s.Resend.Ledger()) {
		switch {
		case a.Stored || a.Deduplicated || a.Fault != "" || a.Seq == 0:
		case a.HTTP() && a.Code/100 == 2:
			times[fmt.Sprintf("An email was accepted and not sent: %q", clip(a.Reply))]++
		case a.Code >= 400:
			times[fmt.Sprintf("An email was refused with %q", clip(a.Reply))]++
		default:
			times[fmt.Sprintf("An email was begun, and given up at the stage %q", a.Stage)]++
		}
	}
	return counted(times)
}

// Unanswered names the requests that the fake of the providers' APIs could not serve, a sentence for each,
// and what the application could not do in its folder.
func (s *System) Unanswered() []string {
	times := map[string]int{}
	for _, route := range s.Resend.UnknownRoutes() {
		times[fmt.Sprintf("The application asked for %q, which the fake does not have, and got 404", route)]++
	}
	for _, failure := range s.Resend.FailedHandshakes() {
		host, _, _ := strings.Cut(failure, ":")
		provider, _ := providers.OfHost(host)
		reached := slices.ContainsFunc(s.Resend.Ledger(), func(a ledger.Attempt) bool { return a.Transport == cmp.Or(provider, "resend") })
		if reached && !strings.Contains(failure, "certificate") {
			continue // its process was killed at that moment
		}
		times[fmt.Sprintf("A TLS handshake failed with %s. If the application has its own list of certificates, give it $SMTP_CA_FILE", clip(failure))]++
	}
	if hint := s.folderHint(); hint != "" {
		return append(counted(times), hint)
	}
	return counted(times)
}

// unknownNames are the hosts that the application has looked up in vain.
func (s *System) unknownNames() []string {
	hosts := slices.Sorted(maps.Keys(s.names.Unknown()))
	if len(hosts) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The application looked up %q. A test has no network: only the names of SES, SendGrid, Twilio, Mailgun, Postmark and Resend lead to a fake. "+
		"For any other mail server, give it $SMTP_HOST.", clip(strings.Join(hosts, ", ")))}
}

// portName is how the file calls the port of an address of the mail server.
func (s *System) portName(address string) string {
	_, port, _ := net.SplitHostPort(address)
	for _, name := range []string{"SMTP_PORT", "SMTPS_PORT"} {
		if s.mailVariables()[name] == port {
			return "$" + name
		}
	}
	return "port " + port
}

// counted returns the most frequent sentences, each with its number.
func counted(times map[string]int) []string {
	const most = 6
	all := slices.Sorted(maps.Keys(times))
	slices.SortStableFunc(all, func(a, b string) int { return times[b] - times[a] })
	all = all[:min(most, len(all))]
	for i, sentence := range all {
		if all[i] = sentence + "."; times[sentence] > 1 {
			all[i] = fmt.Sprintf("%s (%d times).", sentence, times[sentence])
		}
	}
	return all
}
