package bounce

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"regexp"
	"strings"

	"mailproof/system/outcome/feedback"
)

const (
	maxDepth = 4  // of nested multiparts
	maxParts = 32 // in all, and recipients of a bounce
)

var errNoReport = errors.New("the email is no delivery status notification (RFC 3464) and no feedback report (RFC 5965)")

// readEmail reads a bounce (RFC 3464, RFC 6533) or a complaint (RFC 5965). The email may be cut off.
func readEmail(_ http.Header, raw []byte) ([]report, error) {
	header, body := cutFields(raw)
	var e email
	e.walk(header["content-type"], "", bytes.NewReader(body), 0)
	var r report
	switch {
	case e.feedback != nil:
		r = report{kind: feedback.OfFeedbackType(e.feedback["feedback-type"]), detail: e.feedback["feedback-type"], recipient: mailbox(e.feedback["original-rcpt-to"])}
	case len(e.recipients) > 0:
		r = e.bounce()
	case header["auto-submitted"] != "" && !strings.Contains(header["content-type"], "report") && !fromDaemon.MatchString(header["from"]):
		return []report{{}}, nil // out of office
	default:
		return nil, errNoReport
	}
	// Only the returned email's own headers count. Its References name others, such as the one that it answers.
	r.refs = []string{e.original[strings.ToLower(refHeader)], cmp.Or(e.original["message-id"], header["in-reply-to"])}
	r.recipient = cmp.Or(r.recipient, mailbox(e.original["to"]))
	return []report{r}, nil
}

var fromDaemon = regexp.MustCompile(`(?i)mailer-daemon|postmaster`)

// email is what the parts of a report say.
type email struct {
	recipients []fields // of a bounce
	feedback   fields   // of a complaint
	original   fields   // the headers of the email that is reported
	parts      int
}

// walk does not enter an attached email: a report in there is about something else.
func (e *email) walk(contentType, transferEncoding string, body io.Reader, depth int) {
	mediaType, params, _ := mime.ParseMediaType(contentType) // it is then ""
	if strings.EqualFold(transferEncoding, "base64") {       // multipart decodes quoted-printable itself
		body = base64.NewDecoder(base64.StdEncoding, body)
	}
	content := func() []byte {
		text, _ := io.ReadAll(body) // what there is of a part that was cut off
		return bytes.TrimLeft(text, "\r\n")
	}
	switch mediaType {
	case "multipart/report", "multipart/mixed":
		for parts := multipart.NewReader(body, params["boundary"]); depth < maxDepth && e.parts < maxParts; {
			part, err := parts.NextPart()
			if err != nil {
				return
			}
			e.parts++
			e.walk(part.Header.Get("Content-Type"), part.Header.Get("Content-Transfer-Encoding"), part, depth+1)
		}
	case "message/delivery-status", "message/global-delivery-status":
		for rest := content(); len(rest) > 0 && len(e.recipients) < maxParts; {
			var block fields
			if block, rest = cutFields(rest); block["action"] != "" {
				e.recipients = append(e.recipients, block)
			}
		}
	case "message/feedback-report":
		e.feedback, _ = cutFields(content())
	default: // the original follows the report, under many types
		if afterReport := e.feedback != nil || len(e.recipients) > 0; afterReport && e.original["message-id"] == "" {
			e.original, _ = cutFields(content())
		}
	}
}

// bounce makes one report of all recipients. An email has several only if an alias expanded its address.
func (e *email) bounce() report {
	r := report{mayBeOfRelay: true}
	allHard := true
	for _, to := range e.recipients {
		if !strings.HasPrefix(strings.ToLower(to["action"]), "fail") {
			allHard = false
			continue
		}
		failed := cmp.Or(mailbox(to["x-actual-recipient"]), mailbox(to["final-recipient"])) // Sendmail names an alias's member in the first
		r.kind = feedback.OfBounce(to["status"], to["diagnostic-code"], failed, feedback.NoVerdict)
		r.failed = append(r.failed, failed)
		r.recipient, r.detail = mailbox(cmp.Or(to["original-recipient"], to["final-recipient"])), join(to["status"], to["diagnostic-code"])
		allHard = allHard && r.kind == feedback.HardBounce
	}
	if r.kind == feedback.HardBounce && !allHard {
		r.kind = feedback.SoftBounce
	}
	return r
}

// fields are headers by their names in lower case, each with its first value.
type fields map[string]string

// cutFields reads up to the first empty line. Unlike net/textproto it skips what is no field, such as
// the line "From " that Postfix puts first, and the unindented lines of a server's reply.
func cutFields(text []byte) (f fields, rest []byte) {
	const maxValue = 4000 // bytes
	f = fields{}
	var name string
	for len(text) > 0 {
		var line []byte
		line, text, _ = bytes.Cut(text, []byte("\n"))
		if line = bytes.TrimRight(line, "\r"); len(line) == 0 {
			break
		}
		if m := fieldName.FindSubmatch(line); m != nil {
			if name, line = strings.ToLower(string(m[1])), line[len(m[0]):]; f[name] != "" {
				name = ""
			}
		}
		if name != "" && len(f[name]) < maxValue {
			f[name] = strings.TrimSpace(f[name] + " " + string(bytes.TrimSpace(line[:min(len(line), maxValue)])))
		}
	}
	return f, text
}

var (
	fieldName = regexp.MustCompile(`^([A-Za-z][\w-]*) *:`)
	anAddress = regexp.MustCompile(`[^\s<>;]+@[^\s<>;]+`)
)

// mailbox finds the address in "rfc822; <anna@shop.test>" and in "Anna <anna@shop.test>".
func mailbox(value string) string {
	return anAddress.FindString(value[strings.LastIndexByte(value, '<')+1:]) // a name may have an @ too
}
