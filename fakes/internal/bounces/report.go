package bounces

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"fmt"
	"strings"
	"time"
	"unicode"
)

// Report is about one recipient of an accepted email.
type Report struct {
	Row                       int64 // of the ledger
	Domain, Sender, Recipient string
	// Headers are those of the email.
	Headers []byte
	// Status and Reply are those of a bounce: "5.1.1", "550 5.1.1 No such user". A complaint has none.
	Status, Reply string
}

// email is a delivery status notification (RFC 3464, RFC 6533) or a feedback report (RFC 5965).
func (r Report) email(now time.Time) []byte {
	kind, subject := "feedback-report", "Complaint about an email"
	text := r.Recipient + " marked the email as spam."
	fields := fmt.Sprintf("Feedback-Type: abuse\r\nUser-Agent: mailproof/1\r\nVersion: 1\r\n"+
		"Original-Mail-From: <%s>\r\nOriginal-Rcpt-To: <%s>\r\n", r.Sender, r.Recipient)
	headersType, addressType := "text/rfc822-headers", "rfc822"
	if r.Reply != "" {
		kind, subject = "delivery-status", "Undelivered Mail Returned to Sender"
		if !isASCII(r.Recipient + r.Reply) {
			kind, headersType, addressType = "global-delivery-status", "message/global-headers", "utf-8"
		}
		text = "The email could not be delivered to " + r.Recipient + ": " + r.Reply
		fields = fmt.Sprintf("Reporting-MTA: dns; %s\r\n\r\nFinal-Recipient: %s; %s\r\nAction: failed\r\n"+
			"Status: %s\r\nDiagnostic-Code: smtp; %s\r\n", r.Domain, addressType, r.Recipient, r.Status, r.Reply)
	}
	var b bytes.Buffer
	id := rand.Text()
	fmt.Fprintf(&b, "From: MAILER-DAEMON@%s\r\nTo: <%s>\r\nSubject: %s\r\nDate: %s\r\nMessage-ID: <%s@%[1]s>\r\n",
		r.Domain, cmp.Or(r.Sender, "postmaster@"+r.Domain), subject, now.Format(time.RFC1123Z), id)
	fmt.Fprintf(&b, "Auto-Submitted: auto-replied\r\nMIME-Version: 1.0\r\nContent-Transfer-Encoding: 8bit\r\n"+
		"Content-Type: multipart/report; report-type=%s;\r\n boundary=%s\r\n", kind, id)
	part := func(contentType, content string) {
		fmt.Fprintf(&b, "\r\n--%s\r\nContent-Type: %s\r\n", id, contentType)
		if !isASCII(content) {
			b.WriteString("Content-Transfer-Encoding: 8bit\r\n")
		}
		b.WriteString("\r\n" + content)
	}
	part("text/plain; charset=utf-8", text+"\r\n")
	part("message/"+kind, fields)
	part(headersType, string(r.Headers))
	fmt.Fprintf(&b, "\r\n--%s--\r\n", id)
	return b.Bytes()
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return c > unicode.MaxASCII })
}
