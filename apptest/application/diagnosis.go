//go:build linux

package application

import (
	"cmp"
	"fmt"
	"maps"
	"net"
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

// Diagnosis explains why an application has failed or has sent nothing, from what the other parts of its system have seen.
type Diagnosis struct {
	file      File
	origin    *origin
	workspace *Workspace
	logs      *Logs
	mail      *Mail
	redirects *redirects

	strays *strays // nil where they are not watched
}

// Plainer returns the file for another try, if this system has offered something that the
// application cannot work with. Ask it only in a run without a fault. The system may be closed.
func (d *Diagnosis) Plainer() (File, bool) {
	if d.mail.SMTP == nil {
		return File{}, false
	}
	f := d.file
	if f.Plain.Distrust == "" {
		f.Plain.Distrust = d.distrust()
	}
	if f.Plain.PortInUse == "" {
		f.Plain.PortInUse = d.portInUse()
	}
	return f, f.Plain != d.file.Plain
}

func (d *Diagnosis) distrust() string {
	failed := d.mail.SMTP.FailedHandshakes()
	i := slices.IndexFunc(failed, func(h smtp.FailedHandshake) bool { return h.STARTTLS })
	if i < 0 || slices.ContainsFunc(d.mail.SMTP.Sessions(), func(c ledger.Session) bool { return c.TLS && c.Mails > 0 }) {
		return ""
	}
	return failed[i].Cause
}

var inUse = regexp.MustCompile(`(?im)^.*(address (is )?(already )?in use|EADDRINUSE).*$`)

// portInUse is the line in which the application says that it cannot listen on a port, other than its own.
func (d *Diagnosis) portInUse() string {
	fixed := d.file.SMTPPorts == nil && len(d.file.fixedPorts()) > 0
	if !fixed && !d.file.hasHostNames() {
		return ""
	}
	for _, text := range d.logs.tails() {
		if line := inUse.FindString(text); line != "" && !strings.Contains(line, ":"+d.origin.port) && (fixed || httpsPort.MatchString(line)) {
			return clip(strings.TrimSpace(line))
		}
	}
	return ""
}

// Seen says what the application did instead of sending emails, a sentence for each kind: failed
// handshakes, unknown paths, closed ports, the logs that it wrote. The system may be closed.
func (d *Diagnosis) Seen() []string {
	if d.mail.SMTP == nil || d.mail.Resend == nil {
		return nil
	}
	seen := slices.Concat(d.seenAtFakes(), d.Unanswered(), d.unknownNames(), d.strays.sentences(), d.sandboxHints(""))
	if note := d.file.Plain.String(); note != "" {
		seen = append(seen, note)
	}
	if len(seen) == 0 && !Isolated() && d.file.Compose == "" {
		seen = append(seen, "With --network host, sendmail, the ports 25, 465, 587 and 1025, and the providers' host names do not lead to the fake.")
	}
	_ = d.logs.keepWritten() // Close reports it
	logs := slices.Concat(logsIn(filepath.Join(d.workspace.dir, "written")), logsIn(d.workspace.keptData()))
	for _, path := range logs[:min(len(logs), 5)] {
		if text, _ := tail(path, 4<<10); strings.TrimSpace(text) != "" {
			lines := strings.Split(strings.TrimSpace(text), "\n")
			seen = append(seen, fmt.Sprintf("The application wrote %s, which ends with: %s", path, clip(lines[len(lines)-1])))
		}
	}
	return seen
}

func (d *Diagnosis) seenAtFakes() []string {
	times := map[string]int{}
	failed := d.mail.SMTP.FailedHandshakes()
	for _, h := range failed {
		times[fmt.Sprintf("A TLS handshake at %s failed: %s. STARTTLS is at $SMTP_PORT, implicit TLS at $SMTPS_PORT, and the certificate to trust in $SMTP_CA_FILE",
			d.portName(h.Addr), h.Cause)]++
	}
	for _, c := range d.mail.SMTP.Sessions() {
		switch {
		case c.Mails > 0 || len(c.Rules) > 0 || len(failed) > 0 && (c.Last == "" || c.Last == "STARTTLS"):
		case c.Last == "":
			times["A connection to the mail server ended without any command"]++
		default:
			times[fmt.Sprintf("A connection to the mail server ended without an email; its last command was %q", c.Last)]++
		}
	}
	for _, a := range slices.Concat(d.mail.SMTP.Ledger(), d.mail.Resend.Ledger()) {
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
func (d *Diagnosis) Unanswered() []string {
	times := map[string]int{}
	for _, route := range d.mail.Resend.UnknownRoutes() {
		times[fmt.Sprintf("The application asked for %q, which the fake does not have, and got 404", route)]++
	}
	for _, failure := range d.mail.Resend.FailedHandshakes() {
		host, _, _ := strings.Cut(failure, ":")
		provider, _ := providers.OfHost(host)
		reached := slices.ContainsFunc(d.mail.Resend.Ledger(), func(a ledger.Attempt) bool { return a.Transport == cmp.Or(provider, "resend") })
		if reached && !strings.Contains(failure, "certificate") {
			continue // its process was killed at that moment
		}
		times[fmt.Sprintf("A TLS handshake failed with %s. If the application has its own list of certificates, give it $SMTP_CA_FILE", clip(failure))]++
	}
	if hint := d.folderHint(); hint != "" {
		return append(counted(times), hint)
	}
	return counted(times)
}

// unknownNames are the hosts that the application has looked up in vain.
func (d *Diagnosis) unknownNames() []string {
	hosts := slices.Sorted(maps.Keys(d.redirects.names.Unknown()))
	if len(hosts) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The application looked up %q. A test has no network: only the names of SES, SendGrid, Twilio, Mailgun, Postmark and Resend lead to a fake. "+
		"For any other mail server, give it $SMTP_HOST.", clip(strings.Join(hosts, ", ")))}
}

// portName is how the file calls the port of an address of the mail server.
func (d *Diagnosis) portName(address string) string {
	_, port, _ := net.SplitHostPort(address)
	for _, name := range []string{"SMTP_PORT", "SMTPS_PORT"} {
		if d.mail.variables()[name] == port {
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

var (
	crossDevice = regexp.MustCompile(`(?i:cross-device link)|\bEXDEV\b`)
	notCopiedUp = regexp.MustCompile(`(?i:value too large for defined data type)|\bEOVERFLOW\b`)
	notRemoved  = regexp.MustCompile(`(?i:input/output error)|\bEIO\b`)
)

// folderHint explains an error in the logs that the application may have only in a test, or returns "".
// It quotes no line, so that the same error has the same hint in every run.
func (d *Diagnosis) folderHint() string {
	if d.workspace.folder == "" {
		return ""
	}
	const ownMount = "Nothing can be renamed between its folder, $RUN_DIR and other folders, which are separate mounts in a test."
	logs := strings.Join(d.logs.tails(), "\n")
	switch {
	case d.workspace.userOverlay && crossDevice.MatchString(logs):
		return "The application logged a cross-device link. Its folder is an overlay, which cannot rename an existing folder: " + setCopyFolder + ". " + ownMount
	case crossDevice.MatchString(logs):
		return "The application logged a cross-device link. " + ownMount
	case d.workspace.userOverlay && notCopiedUp.MatchString(logs):
		return `The application logged "value too large". Its folder is an overlay, which cannot change some files of other owners: ` + setCopyFolder + "."
	case d.workspace.noXattrs && notRemoved.MatchString(logs):
		return "The application logged an input/output error. Its folder is an overlay, which cannot remove folders on this machine: " + setCopyFolder + "."
	}
	return ""
}
