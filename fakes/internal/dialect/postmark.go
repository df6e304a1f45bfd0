package dialect

import (
	"cmp"
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	postmarkRecipients = 50  // of one email
	postmarkBatch      = 500 // emails
	postmarkBulk       = 10_000
	postmarkToken      = "X-Postmark-Server-Token"
	// postmarkTestToken is published by Postmark: a request with it is checked, and not sent.
	postmarkTestToken = "POSTMARK_API_TEST"
)

func postmark() *Dialect {
	return &Dialect{
		Name: "postmark", Title: "Postmark", credentials: postmarkToken,
		hosts: regexp.MustCompile(`^api\.postmarkapp\.com$`), paths: regexp.MustCompile(`^/email(/|$)`), route: routePostmark,
		usual: map[int]failure{
			400: {422, "300", "Invalid email request."},
			401: {401, "10", "No Account or Server API tokens were supplied in the HTTP headers."},
			404: {404, "404", "Not found."},
			413: {413, "413", "Payload too large."},
			// The SDKs read the addresses out of this text.
			422: {422, "406", "You tried to send to recipient(s) that have been marked as inactive. Found inactive addresses: {to}. " +
				"Inactive recipients are ones that have generated a hard bounce, a spam complaint, or a manual suppression."},
			429: {429, "429", "Rate limit exceeded."},
			500: {500, "500", "Internal server error."},
			503: {503, "100", "The Postmark API is offline for maintenance."},
		},
		others: []failure{
			{422, "400", "The 'From' address you supplied is not a Sender Signature on your account."},
			{422, "405", "Your account has run out of credits."},
			{422, "411", "Forbidden attachment type."},
			{422, "1101", "The template associated with this request is not valid or was not found."},
		},
		refuse: func(_ *request, f failure, _ time.Duration) answer { return asJSON(f.status, postmarkError(f)) },
	}
}

func postmarkError(f failure) object {
	code, _ := strconv.Atoi(f.name)
	return object{"ErrorCode": code, "Message": f.text}
}

func routePostmark(r *request) endpoint {
	switch {
	case r.is("POST", "/email"), r.is("POST", "/email/withTemplate"):
		return endpoint{read: readPostmark, limit: 10 << 20}
	case r.is("POST", "/email/batch"), r.is("POST", "/email/batchWithTemplates"):
		return endpoint{read: readPostmarkBatch, limit: 50 << 20}
	case r.is("POST", "/email/bulk"):
		return endpoint{read: readPostmarkBulk, limit: 50 << 20}
	}
	return endpoint{}
}

// postmarkEmail is read in any case of letters, as Postmark does.
type postmarkEmail struct {
	From, To, Cc, Bcc, ReplyTo  string
	Subject, TextBody, HTMLBody string
	TemplateID                  json.RawMessage // a number, with or without quotes
	TemplateAlias               string
	TemplateModel               variables
	Tag                         string
	Metadata                    variables
	Headers                     []header
	Attachments                 []struct {
		Name, ContentType, ContentID string
		Content                      []byte
	}
	Messages []postmarkEmail // of a batch with templates, or a bulk request
}

func (e postmarkEmail) message(r *request) *Message {
	m := &Message{
		From: e.From, To: splitAddresses(e.To), Cc: splitAddresses(e.Cc), Bcc: splitAddresses(e.Bcc), ReplyTo: splitAddresses(e.ReplyTo),
		Subject: e.Subject, Text: e.TextBody, HTML: e.HTMLBody, template: e.TemplateAlias, data: e.TemplateModel,
		failure: e.check(r),
	}
	if id := strings.Trim(string(e.TemplateID), `"`); id != "" && id != "null" && id != "0" {
		m.template = id
	}
	m.addHeaders(e.Headers...)
	for _, a := range e.Attachments {
		m.Attachments = append(m.Attachments, Attachment{Name: a.Name, Type: a.ContentType, ID: strings.TrimPrefix(a.ContentID, "cid:"), Data: a.Content})
	}
	return m
}

func readPostmark(r *request, body []byte) (*send, *failure) {
	var e postmarkEmail
	if problem := r.readJSON(body, &e); problem != nil {
		return nil, problem
	}
	s := postmarkSend(r, e.message(r))
	s.reply = func() answer { return asJSON(http.StatusOK, postmarkResult(r, s, s.messages[0])) }
	return s, nil
}

func readPostmarkBatch(r *request, body []byte) (*send, *failure) {
	var batch postmarkEmail
	var into any = &batch
	if r.is("POST", "/email/batch") {
		into = &batch.Messages
	}
	if problem := r.readJSON(body, into); problem != nil {
		return nil, problem
	}
	if len(batch.Messages) > postmarkBatch {
		return nil, failure{status: 422, name: "410"}.saying("You may only send up to %d messages in a single batched request.", postmarkBatch)
	}
	var all []*Message
	for _, e := range batch.Messages {
		all = append(all, e.message(r))
	}
	s := postmarkSend(r, all...)
	s.batch, s.reply = true, func() answer {
		results := []object{}
		for _, m := range all {
			results = append(results, postmarkResult(r, s, m))
		}
		return asJSON(http.StatusOK, results)
	}
	return s, nil
}

// readPostmarkBulk reads one email for many recipients, each with data of their own. It has one result.
func readPostmarkBulk(r *request, body []byte) (*send, *failure) {
	var bulk postmarkEmail
	if problem := r.readJSON(body, &bulk); problem != nil {
		return nil, problem
	}
	if n := len(bulk.Messages); n == 0 || n > postmarkBulk {
		return nil, r.invalid("A bulk request needs 1 to %d Messages.", postmarkBulk)
	}
	common := bulk.message(r)
	var all []*Message
	for _, e := range bulk.Messages {
		m := *common
		own := e.message(r)
		m.failure = cmp.Or(m.failure, own.failure)
		m.To, m.Cc, m.Bcc, m.data = own.To, own.Cc, own.Bcc, own.data
		m.addHeaders(e.Headers...)
		if !r.room.takeCopy(&m) {
			break
		}
		r.byPattern(handlebars, m.data).content(&m)
		all = append(all, &m)
	}
	s := postmarkSend(r, all...)
	s.reply = func() answer {
		return asJSON(http.StatusOK, object{"ID": s.newID(), "Status": "Accepted", "SubmittedAt": postmarkTime(r)})
	}
	return s, nil
}

func postmarkSend(r *request, all ...*Message) *send {
	for _, m := range all {
		m.failure = cmp.Or(m.failure, checkPostmark(r, m))
	}
	return &send{messages: all, test: r.R.Header.Get(postmarkToken) == postmarkTestToken, newID: r.set.core.Random.UUID}
}

func postmarkTime(r *request) string {
	return r.set.core.Wall().UTC().Format("2006-01-02T15:04:05.0000000Z")
}

func postmarkResult(r *request, s *send, m *Message) object {
	if m.failure != nil { // without the other fields, as Postmark does
		return postmarkError(*m.failure)
	}
	message := "OK"
	if s.test {
		message = "Test job accepted"
	}
	return object{"ErrorCode": 0, "Message": message, "MessageID": m.id, "SubmittedAt": postmarkTime(r), "To": strings.Join(m.To, ", ")}
}
