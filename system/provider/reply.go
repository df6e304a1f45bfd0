package provider

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/emersion/go-smtp"

	"mailproof/system/platform/logging"
	"mailproof/system/platform/plaintext"
)

func failure(ctx context.Context, stage Stage, err error) Failure {
	f := Failure{Stage: stage, Err: err}
	if reply, ok := errors.AsType[*smtp.SMTPError](err); ok {
		f.Code, f.Err = reply.Code, errors.New(reply.Message)
		if e := reply.EnhancedCode; e != smtp.EnhancedCodeNotSet {
			f.Enhanced = fmt.Sprintf("%d.%d.%d", e[0], e[1], e[2])
		}
	} else if ctx.Err() != nil { // the connection was closed because of it
		f.Err = fmt.Errorf("send ended: %w", ctx.Err())
	}
	return f
}

// refusal returns the outcome of a failure before any email is named.
func refusal(f Failure) error { return rowOf(f, "", "").refusal(f) }

// refusal returns the outcome of an email that the server did not accept. For a reply about
// the email, the first digit of the basic code decides, also against the enhanced one (RFC 5321
// 4.3.2).
func (r row) refusal(f Failure) error {
	f.Limit = r.limit
	early := slices.Contains(atLogin.list, f.Stage)
	switch {
	case r.about == AboutRate:
		return throttled(f)
	case r.about == AboutAccount, f.Code == 0 && early && rejectedByPolicy(f.Err):
		return senderRejected(f)
	case f.Code/100 != 5: // also no reply, and a 2yz or 3yz that does not fit
		// No recipient was sent yet, so the email is not the cause.
		f.Unavailable = early || f.Stage == StageMail // 452 there: its disk is full
		f.Free = f.Unavailable
		return &TransientError{f}
	case f.Stage == StageRcpt && f.Code == 552 && f.Enhanced == "5.5.3": // too many recipients (RFC 5321 4.5.3.1.10)
		return &TransientError{f}
	default:
		return &PermanentError{f}
	}
}

// rejectedByPolicy reports whether err is an invalid certificate, a TLS alert or a missing
// extension, and not a broken connection.
func rejectedByPolicy(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	alert, ok := errors.AsType[*net.OpError](err) // how crypto/tls reports the peer's alert
	return errors.Is(err, errNotOffered) || ok && alert.Op == "remote error"
}

func isTimeout(err error) bool {
	ne, ok := errors.AsType[net.Error](err)
	return (ok && ne.Timeout()) || errors.Is(err, context.Canceled)
}

const maxLogText = 300 // characters

// logText masks and shortens a server's reply for logs and the database.
func logText(s string) string {
	return plaintext.Shorten(plaintext.Words(logging.Mask(plaintext.Visible(s))), maxLogText)
}

var enhancedCode = regexp.MustCompile(`(?m)^2\.\d{1,3}\.\d{1,3}(\s+|$)`)

// queueID finds the server's id of the email in the text of a 250, as Postfix,
// Exim, Sendmail, SES and others write it.
var queueID = []*regexp.Regexp{
	regexp.MustCompile(`(?i)\bqueued as ([[:graph:]]+)`),
	regexp.MustCompile(`(?i)id[=:] ?<?([^\s>,]+)`),
	regexp.MustCompile(`(?i)^([[:alnum:]]{8,}) message accepted`),
	regexp.MustCompile(`(?i)^ok:? ([[:alnum:]][[:alnum:]-]{11,})$`),
}

// providerID returns the server's id of the email, or else the whole text.
func providerID(text string) string {
	text = logText(enhancedCode.ReplaceAllString(text, ""))
	for _, re := range queueID {
		if m := re.FindStringSubmatch(text); m != nil {
			return strings.Trim(m[1], `"'<>.,;`)
		}
	}
	return cmp.Or(text, "250")
}
