package dialect

import (
	"cmp"
	"encoding/base64"
	"net/http"
	"regexp"
	"strings"
	"time"
)

const sendGridRecipients = 1000 // of one request

func sendGrid() *Dialect {
	return &Dialect{
		Name: "sendgrid", Title: "SendGrid", credentials: "Authorization",
		hosts: regexp.MustCompile(`^(api\.(eu\.)?sendgrid\.com|email\.twilio\.com)$`), paths: regexp.MustCompile(`^/v3/mail/`),
		route: func(r *request) endpoint {
			if r.is("POST", "/v3/mail/send") {
				return endpoint{read: readSendGrid, limit: 30 << 20}
			}
			return endpoint{}
		},
		usual: map[int]failure{
			400: {400, "", "Bad Request"},
			401: {401, "", "The provided authorization grant is invalid, expired, or revoked"},
			403: {403, "", "The from address does not match a verified Sender Identity."},
			404: {404, "", "not found"},
			413: {413, "", "request entity too large"},
			422: {400, "", "Does not contain a valid address."},
			429: {429, "", "too many requests"},
			500: {500, "", "internal server error"},
			503: {503, "", "service unavailable"},
		},
		refuse: func(r *request, f failure, wait time.Duration) answer {
			x := asJSON(f.status, object{"errors": []object{{"message": f.text, "field": orNull(f.name), "help": nil}}})
			return withReset(x, time.Now(), wait, time.Time.Unix)
		},
	}
}

type sendGridAddress struct{ Email, Name string }

// sendGridFields are those that a personalization may have in place of the request's.
type sendGridFields struct {
	From       sendGridAddress
	Subject    string
	Headers    variables
	CustomArgs variables `json:"custom_args"`
}

type sendGridPersonalization struct {
	sendGridFields
	To, Cc, Bcc   []sendGridAddress
	Substitutions variables
	Data          variables `json:"dynamic_template_data"`
}

type sendGridAttachment struct {
	Content           []byte
	Type, Disposition string
	Filename          *string
	ContentID         string `json:"content_id"`
}

func (a sendGridAttachment) name() string {
	if a.Filename == nil {
		return ""
	}
	return *a.Filename
}

type sendGridRequest struct {
	sendGridFields
	Personalizations []sendGridPersonalization
	ReplyTo          sendGridAddress   `json:"reply_to"`
	ReplyToList      []sendGridAddress `json:"reply_to_list"`
	TemplateID       string            `json:"template_id"`
	Categories       []string
	Content          []struct{ Type, Value string }
	Attachments      []sendGridAttachment
	MailSettings     struct {
		SandboxMode struct{ Enable bool } `json:"sandbox_mode"`
	} `json:"mail_settings"`
}

func sendGridList(list ...sendGridAddress) []string {
	var out []string
	for _, a := range list {
		out = append(out, named(a.Name, a.Email))
	}
	return out
}

func readSendGrid(r *request, body []byte) (*send, *failure) {
	var q sendGridRequest
	if problem := r.readJSON(body, &q); problem != nil {
		return nil, problem
	}
	recipients := 0
	for _, p := range q.Personalizations {
		recipients += max(1, len(p.To)+len(p.Cc)+len(p.Bcc))
	}
	switch {
	case recipients == 0:
		return nil, r.invalid("The personalizations field is required and must have at least one personalization.")
	case recipients > sendGridRecipients:
		return nil, r.invalid("The total number of recipients must be no more than %d.", sendGridRecipients)
	}
	id := base64.RawURLEncoding.EncodeToString(r.set.core.Random.Bytes(16))
	s := &send{test: q.MailSettings.SandboxMode.Enable, newID: func() string { return id }}
	common := q.common()
	commonProblem := q.check()
	for i, p := range q.Personalizations {
		m := q.personalize(r, common, p)
		if !r.room.takeCopy(m) {
			break
		}
		m.failure = cmp.Or(commonProblem, q.checkPersonalization(i, m))
		s.messages = append(s.messages, m)
	}
	s.reply = func() answer {
		x := answer{Status: http.StatusAccepted, Type: "text/plain; charset=utf-8", Header: http.Header{"X-Message-Id": {id}}}
		if s.test {
			x.Status = http.StatusOK
		}
		return x
	}
	return s, nil
}

// common is what all emails of the request have.
func (q *sendGridRequest) common() Message {
	m := Message{template: q.TemplateID}
	for _, c := range q.Content {
		switch strings.ToLower(c.Type) {
		case "text/plain":
			m.Text = c.Value
		case "text/html":
			m.HTML = c.Value
		default:
			m.Attachments = append(m.Attachments, Attachment{Type: c.Type, Data: []byte(c.Value)})
		}
	}
	for _, a := range q.Attachments {
		m.Attachments = append(m.Attachments, Attachment{Name: a.name(), Type: a.Type, ID: a.ContentID, Data: a.Content})
	}
	return m
}

func (q *sendGridRequest) personalize(r *request, m Message, p sendGridPersonalization) *Message {
	m.From, m.Subject = sendGridList(cmp.Or(p.From, q.From))[0], cmp.Or(p.Subject, q.Subject)
	m.To, m.Cc, m.Bcc = sendGridList(p.To...), sendGridList(p.Cc...), sendGridList(p.Bcc...)
	m.addHeaders(q.Headers.headers()...)
	m.addHeaders(p.Headers.headers()...)
	if m.template != "" {
		m.data = p.Data.over(p.Substitutions)
		if subject, ok := p.Data["subject"].(string); ok && m.Subject == "" { // for a template whose subject is {{subject}}
			m.Subject = subject
		}
		r.byPattern(handlebars, p.Data).content(&m)
	}
	substitute := r.byName(p.Substitutions)
	substitute.content(&m)
	for _, a := range q.replyAddresses() {
		m.ReplyTo = append(m.ReplyTo, named(substitute(a.Name), substitute(a.Email)))
	}
	return &m
}

func (q *sendGridRequest) replyAddresses() []sendGridAddress {
	if q.ReplyTo.Email != "" {
		return []sendGridAddress{q.ReplyTo}
	}
	return q.ReplyToList
}
