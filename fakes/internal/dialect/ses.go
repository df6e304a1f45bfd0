package dialect

import (
	"cmp"
	"encoding/hex"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file has the JSON API of Amazon SES (v2), and what the query API (v1) shares with it.

const (
	sesRecipients = 50 // of one email
	sesEntries    = 50 // of one bulk request
	// sesRate is what the account says that it may send in a second. Some clients keep to it by themselves.
	sesRate = 1000
)

var sesHosts = regexp.MustCompile(`^(email(-fips)?\.[a-z0-9-]+\.(amazonaws\.com(\.cn|\.eu)?|api\.aws)|[a-z0-9.-]+\.endpoints\.email\.(amazonaws\.com|global\.api\.aws))$`)

func sesV2() *Dialect {
	return &Dialect{
		Name: "ses", Title: "Amazon SES", hosts: sesHosts, paths: regexp.MustCompile(`^/v2/email(/|$)`), route: routeSESv2,
		usual: map[int]failure{
			400: {400, "BadRequestException", "The input you provided is invalid."},
			401: {403, "UnrecognizedClientException", "The security token included in the request is invalid."},
			404: {404, "NotFoundException", "The resource you attempted to access doesn't exist."},
			413: {413, "RequestEntityTooLargeException", "The request is too large."},
			422: {400, "MessageRejected", "Email address is not verified. The following identities failed the check: {to}"},
			429: {429, "TooManyRequestsException", "Maximum sending rate exceeded."},
			500: {500, "InternalFailure", "The request processing has failed because of an unknown error, exception or failure."},
			503: {503, "ServiceUnavailable", "The request has failed due to a temporary failure of the server."},
		},
		others: []failure{
			{400, "LimitExceededException", "There are too many instances of the specified resource type."},
			{400, "SendingPausedException", "Sending is paused for this account."},
			{400, "AccountSuspendedException", "Sending is permanently restricted for this account."},
			{400, "MailFromDomainNotVerifiedException", "The sending domain isn't verified."},
		},
		refuse: func(r *request, f failure, _ time.Duration) answer {
			x := asJSON(f.status, object{"message": f.text})
			x.Header = http.Header{"X-Amzn-Errortype": {f.name}}
			return x
		},
	}
}

func routeSESv2(r *request) endpoint {
	r.W.Header().Set("X-Amzn-Requestid", r.set.core.Random.UUID())
	const limit = 56 << 20 // 40 MB in base64
	switch {
	case r.is("POST", "/v2/email/outbound-emails"):
		return endpoint{read: readSESv2, limit: limit}
	case r.is("POST", "/v2/email/outbound-bulk-emails"):
		return endpoint{read: readSESv2Bulk, limit: limit}
	case r.is("GET", "/v2/email/account"):
		return endpoint{answer: func(r *request) (answer, *failure) {
			quota := object{"Max24HourSend": -1, "MaxSendRate": sesRate, "SentLast24Hours": r.set.core.Ledger.Totals().Stored}
			return asJSON(200, object{"EnforcementStatus": "HEALTHY", "ProductionAccessEnabled": true, "SendingEnabled": true, "SendQuota": quota}), nil
		}}
	}
	return endpoint{}
}

type sesRequest struct {
	FromEmailAddress            string
	ReplyToAddresses            []string
	Destination                 sesDestination
	Content                     sesContent
	DefaultContent              sesContent
	EmailTags, DefaultEmailTags []sesTag
	BulkEmailEntries            []struct {
		ReplacementTags         []sesTag
		Destination             sesDestination
		ReplacementHeaders      []header
		ReplacementEmailContent struct {
			ReplacementTemplate struct{ ReplacementTemplateData string }
		}
	}
}

type sesDestination struct{ ToAddresses, CcAddresses, BccAddresses []string }

type sesContent struct {
	Raw    *struct{ Data []byte }
	Simple *struct {
		sesExtras
		Subject struct{ Data *string }
		Body    struct{ Text, HTML struct{ Data string } }
	}
	Template *sesTemplate
}

type sesTemplate struct {
	sesExtras
	TemplateName, TemplateArn, TemplateData string
	TemplateContent                         *struct{ Subject, Text, HTML string }
}

type sesExtras struct {
	Headers     []header
	Attachments []struct {
		RawContent                       []byte
		FileName, ContentType, ContentID string
	}
}

func (e sesExtras) addTo(r *request, m *Message) {
	m.failure = cmp.Or(m.failure, checkSESHeaders(r, e.Headers))
	m.addHeaders(e.Headers...)
	for _, a := range e.Attachments {
		m.Attachments = append(m.Attachments, Attachment{Name: a.FileName, Type: a.ContentType, ID: a.ContentID, Data: a.RawContent})
	}
}

func (q sesRequest) message(d sesDestination) *Message {
	return &Message{From: q.FromEmailAddress, ReplyTo: q.ReplyToAddresses, To: d.ToAddresses, Cc: d.CcAddresses, Bcc: d.BccAddresses}
}

// apply makes m an email of the template. own is data of this email alone.
func (t *sesTemplate) apply(r *request, m *Message, own string) {
	t.addTo(r, m)
	data, problem := r.readVariables("Template data", t.TemplateData)
	replacement, ownProblem := r.readVariables("Replacement template data", own)
	m.failure = cmp.Or(m.failure, problem, ownProblem)
	data = replacement.over(data)
	if c := t.TemplateContent; c != nil {
		m.Subject, m.Text, m.HTML = c.Subject, c.Text, c.HTML
		m.addHeaders(header{"X-Mailproof-Template", "inline"}) // its conditions and loops stay as they are
		r.byPattern(handlebars, data).content(m)
		return
	}
	m.template, m.data = cmp.Or(t.TemplateName, t.TemplateArn[strings.LastIndexByte(t.TemplateArn, '/')+1:]), data
	if m.template == "" {
		m.failure = r.invalid("A template name, ARN or content is required.")
	}
}

func readSESv2(r *request, body []byte) (*send, *failure) {
	var q sesRequest
	if problem := r.readJSON(body, &q); problem != nil {
		return nil, problem
	}
	m := q.message(q.Destination)
	m.failure = checkSESTags(r, q.EmailTags)
	switch c := q.Content; {
	case c.Raw != nil && len(c.Raw.Data) > 0:
		m.setRaw(c.Raw.Data)
	case c.Simple != nil && c.Simple.Subject.Data == nil: // the API model requires it
		m.failure = r.invalid("Content.Simple.Subject.Data is required.")
	case c.Simple != nil:
		m.Subject = *c.Simple.Subject.Data
		m.Text = c.Simple.Body.Text.Data
		m.HTML = c.Simple.Body.HTML.Data
		c.Simple.addTo(r, m)
	case c.Template != nil:
		c.Template.apply(r, m, "")
	default:
		return nil, r.invalid("Content must have one of Simple, Raw and Template.")
	}
	return sesSend(r, false, []*Message{m}, func() answer { return asJSON(200, object{"MessageId": m.id}) }), nil
}

func readSESv2Bulk(r *request, body []byte) (*send, *failure) {
	var q sesRequest
	if problem := r.readJSON(body, &q); problem != nil {
		return nil, problem
	}
	if n := len(q.BulkEmailEntries); n == 0 || n > sesEntries || q.DefaultContent.Template == nil {
		return nil, r.invalid("A bulk request needs DefaultContent.Template, and 1 to %d BulkEmailEntries.", sesEntries)
	}
	var all []*Message
	for _, e := range q.BulkEmailEntries {
		m := q.message(e.Destination)
		m.failure = cmp.Or(checkSESTags(r, q.DefaultEmailTags), checkSESTags(r, e.ReplacementTags), checkSESHeaders(r, e.ReplacementHeaders))
		q.DefaultContent.Template.apply(r, m, e.ReplacementEmailContent.ReplacementTemplate.ReplacementTemplateData)
		m.addHeaders(e.ReplacementHeaders...)
		all = append(all, m)
	}
	return sesSend(r, true, all, func() answer {
		var results []object
		for _, m := range all {
			result := object{"Status": "SUCCESS", "MessageId": m.id}
			if m.failure != nil {
				result = object{"Status": sesStatusOf(*m.failure).v2, "Error": m.failure.text}
			}
			results = append(results, result)
		}
		return asJSON(200, object{"BulkEmailEntryResults": results})
	}), nil
}

// sesStatus is the result of one email of a bulk request.
type sesStatus struct {
	v1, v2 string
	errors []string
}

func sesStatusOf(f failure) sesStatus {
	for _, s := range []sesStatus{
		{"AccountThrottled", "ACCOUNT_THROTTLED", []string{"Throttling", "TooManyRequestsException"}},
		{"TransientFailure", "TRANSIENT_FAILURE", []string{"InternalFailure", "ServiceUnavailable"}},
		{"MessageRejected", "MESSAGE_REJECTED", []string{"MessageRejected"}},
		{"InvalidParameterValue", "INVALID_PARAMETER", []string{"InvalidParameterValue", "BadRequestException"}},
		{"TemplateDoesNotExist", "TEMPLATE_NOT_FOUND", []string{"TemplateDoesNotExist", "NotFoundException"}},
		{"AccountSendingPaused", "ACCOUNT_SENDING_PAUSED", []string{"AccountSendingPausedException", "SendingPausedException"}},
		{"AccountSuspended", "ACCOUNT_SUSPENDED", []string{"AccountSuspendedException"}},
		{"MailFromDomainNotVerified", "MAIL_FROM_DOMAIN_NOT_VERIFIED", []string{"MailFromDomainNotVerifiedException"}},
	} {
		if slices.Contains(s.errors, f.name) {
			return s
		}
	}
	return sesStatus{v1: "Failed", v2: "FAILED"}
}

// sesSend checks the emails of a request of either version.
func sesSend(r *request, bulk bool, all []*Message, reply func() answer) *send {
	for _, m := range all {
		m.failure = cmp.Or(m.failure, checkSES(r, m))
	}
	random := r.set.core.Random
	return &send{messages: all, batch: bulk, reply: reply, newID: func() string {
		return "0100" + hex.EncodeToString(random.Bytes(6)) + "-" + random.UUID() + "-000000"
	}}
}
