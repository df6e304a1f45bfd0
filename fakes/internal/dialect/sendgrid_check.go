package dialect

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// This file has what SendGrid refuses. Unless a comment names another source, a rule and its text are from
// https://www.twilio.com/docs/sendgrid/api-reference/mail-send/errors.

const (
	sendGridCategories     = 10
	sendGridCategoryLength = 255
	sendGridCustomArgs     = 10_000 // bytes
)

// sendGridInvalid is an error about one field, such as content.0.value.
func sendGridInvalid(field, format string, args ...any) *failure {
	return failure{status: http.StatusBadRequest, name: field}.saying(format, args...)
}

// check looks at what all emails of the request have in common.
func (q *sendGridRequest) check() *failure {
	// https://github.com/twilio/sendgrid-oai/blob/main/spec/yaml/tsg_mail_v3.yaml
	if q.ReplyTo.Email != "" && len(q.ReplyToList) > 0 {
		return sendGridInvalid("reply_to_list", "You can use either reply_to or reply_to_list, but not both.")
	}
	return cmp.Or(q.checkContent(), q.checkAttachments(), q.checkCategories(), q.sendGridFields.check(""))
}

// calendarType is taken in spite of its semicolon: https://github.com/sendgrid/sendgrid-nodejs/issues/1313.
var calendarType = regexp.MustCompile(`(?i)^text/calendar; *method=[\w"-]+$`)

func sendGridForbidsContentType(kind string) bool {
	return strings.ContainsAny(kind, ";\r\n") && !calendarType.MatchString(kind)
}

func (q *sendGridRequest) checkContent() *failure {
	var places []int
	for i, c := range q.Content {
		field := fmt.Sprintf("content.%d.", i)
		switch {
		case c.Type == "":
			return sendGridInvalid(field+"type", "A content type is required, this tells email clients how to display the email.")
		case sendGridForbidsContentType(c.Type):
			return sendGridInvalid(field+"type", "The content type cannot contain ';', or CRLF characters.")
		case c.Value == "":
			return sendGridInvalid(field+"value", "The content value must be a string at least one character in length.")
		}
		switch strings.ToLower(c.Type) {
		case "text/plain":
			places = append(places, 1)
		case "text/html", "text/x-amp-html": // AMP may stand before the HTML
			places = append(places, 2)
		default:
			places = append(places, 3)
		}
	}
	if !slices.IsSorted(places) {
		return sendGridInvalid("content", "Following RFC 1341, section 7.2, if either text/html or text/plain are to be sent in your email: "+
			"text/plain needs to be first, followed by text/html, followed by any other content.")
	}
	return nil
}

func (q *sendGridRequest) checkAttachments() *failure {
	for i, a := range q.Attachments {
		field := fmt.Sprintf("attachments.%d.", i)
		switch {
		case len(a.Content) == 0:
			return sendGridInvalid(field+"content", "The attachment content must be a string at least one character in length.")
		case a.Filename == nil: // an empty one is taken: django-anymail sends it for a file without a name
			return sendGridInvalid(field+"filename", "filename is required.")
		case strings.ContainsAny(a.name(), ";\r\n"):
			return sendGridInvalid(field+"filename", "The filename of your attachment cannot contain ';', or CRLF characters.")
		// One parameter is taken, such as a charset: https://anymail.dev/en/stable/esps/sendgrid/.
		case strings.Count(a.Type, ";") > 1, strings.ContainsAny(a.Type, "\r\n"):
			return sendGridInvalid(field+"type", "The attachment type cannot contain ';', or CRLF characters.")
		case strings.ContainsAny(a.ContentID, ";\r\n"):
			return sendGridInvalid(field+"content_id", "The content ID of your attachment cannot contain ';', or CRLF characters.")
		case !slices.Contains([]string{"", "inline", "attachment"}, a.Disposition):
			return sendGridInvalid(field+"disposition", `The disposition of your attachment can be either "inline" or "attachment". You provided %s.`, a.Disposition)
		}
	}
	return nil
}

func (q *sendGridRequest) checkCategories() *failure {
	const field = "categories"
	if len(q.Categories) > sendGridCategories {
		return sendGridInvalid(field, "There is a limit of %d categories for each email that is sent. You provided %d categories.", sendGridCategories, len(q.Categories))
	}
	for i, category := range q.Categories {
		switch {
		case !isASCII(category):
			return sendGridInvalid(field, "Categories can not contain non-ASCII characters.")
		case len(category) > sendGridCategoryLength:
			return sendGridInvalid(field, "Each category must not be longer than %d characters. %s exceeds this limit", sendGridCategoryLength, category)
		case slices.Contains(q.Categories[:i], category):
			return sendGridInvalid(field, "The categories must be a unique list, and you have included %s more than once.", category)
		}
	}
	return nil
}

var sendGridReservedHeaders = strings.Fields(`
	x-sg-id x-sg-eid received dkim-signature content-type content-transfer-encoding to from subject reply-to cc bcc`)

// check looks at the fields of a request or a personalization, whose names begin with prefix.
func (f sendGridFields) check(prefix string) *failure {
	for _, name := range slices.Sorted(maps.Keys(f.Headers)) {
		switch {
		case !isASCII(name), strings.Contains(name, " "):
			return sendGridInvalid(prefix+"headers", "Header keys cannot contain non-ASCII characters or empty spaces.")
		case slices.Contains(sendGridReservedHeaders, strings.ToLower(name)):
			return sendGridInvalid(prefix+"headers", "Header cannot be one of the reserved keys. You provided %s.", name)
		}
	}
	switch {
	case !f.Headers.areStrings():
		return sendGridInvalid(prefix+"headers", "All values of the headers object must be strings.")
	case !f.CustomArgs.areStrings():
		return sendGridInvalid(prefix+"custom_args", "All values of custom arguments object must be strings")
	}
	return nil
}

// checkPersonalization looks at the i-th personalization, and at the email m that was made of it.
func (q *sendGridRequest) checkPersonalization(i int, m *Message) *failure {
	p := q.Personalizations[i]
	prefix := fmt.Sprintf("personalizations.%d.", i)
	if problem := cmp.Or(checkSendGridAddresses(prefix, m), p.check(prefix)); problem != nil {
		return problem
	}
	switch {
	case m.Subject == "" && m.template == "":
		return sendGridInvalid("subject", "The subject is required. You can get around this requirement if you use a template with a subject defined.")
	case !m.hasBody():
		return sendGridInvalid("content", "Unless a valid template_id is provided, the content parameter is required.")
	case !p.Substitutions.areStrings():
		return sendGridInvalid(prefix+"substitutions", "The substitution values must be an object of key/value pairs, where the values are all strings.")
	case len(p.Substitutions) > 0 && strings.HasPrefix(m.template, "d-"): // https://github.com/sendgrid/sendgrid-java/issues/549
		return sendGridInvalid(prefix+"substitutions", "Substitutions may not be used with dynamic templating")
	case p.CustomArgs.over(q.CustomArgs).size() > sendGridCustomArgs:
		return sendGridInvalid(prefix+"custom_args", "The combined size of both global and personalization custom arguments may not exceed 10,000 bytes per personalization.")
	}
	return nil
}

func checkSendGridAddresses(prefix string, m *Message) *failure {
	switch {
	case m.From == "":
		return sendGridInvalid("from.email", "The from object must be provided for every email send.")
	case len(m.To) == 0:
		return sendGridInvalid(prefix+"to", "The to array is required for all personalization objects, and must have at least one email object with a valid email address.")
	}
	var recipients []string
	for _, f := range m.addressFields() {
		for i, address := range f.list {
			field := fmt.Sprintf("%s%s.%d.email", prefix, strings.ToLower(f.name), i)
			switch f.name {
			case "From":
				field = "from.email"
			case "Reply-To":
				field = "reply_to.email"
			default:
				recipients = append(recipients, strings.ToLower(bare(address)))
			}
			if !isAddress(bare(address)) {
				return sendGridInvalid(field, "Does not contain a valid address: %s", address)
			}
		}
	}
	slices.Sort(recipients)
	if len(slices.Compact(recipients)) < m.count() {
		return sendGridInvalid(strings.TrimSuffix(prefix, "."), "Each email address in the personalization block should be unique between to, cc, and bcc.")
	}
	return nil
}
