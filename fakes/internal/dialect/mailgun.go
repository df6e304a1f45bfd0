package dialect

import (
	"cmp"
	"encoding/hex"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"mailproof/fakes/decode"
)

const (
	mailgunRecipients  = 1000
	mailgunOptionsSize = 16 << 10 // https://documentation.mailgun.com/en/latest/api-sending.html
	mailgunTags        = 10       // https://help.mailgun.com/hc/en-us/articles/34389096824219-Tags
	mailgunTagLength   = 128      // https://documentation.mailgun.com/docs/mailgun/user-manual/tracking-messages/track-tagging
)

var mailgunPath = regexp.MustCompile(`^/v3/([^/]+)/messages(\.mime)?$`)

func mailgun() *Dialect {
	return &Dialect{
		Name: "mailgun", Title: "Mailgun", credentials: "Authorization",
		hosts: regexp.MustCompile(`^api\.(eu\.)?mailgun\.net$`), paths: mailgunPath,
		route: func(r *request) endpoint {
			if r.R.Method == http.MethodPost && mailgunPath.MatchString(r.path) {
				return endpoint{read: readMailgun, limit: 25 << 20}
			}
			return endpoint{}
		},
		usual: map[int]failure{
			400: {400, "", "Bad Request"},
			401: {401, "", "Forbidden"},
			404: {404, "", "Not Found"},
			413: {413, "", "Request Entity Too Large"},
			422: {400, "", "to parameter is not a valid address. please check documentation"},
			429: {429, "", "Too Many Requests"},
			500: {500, "", "Internal Server Error"},
			503: {503, "", "Service Unavailable"},
		},
		refuse: func(r *request, f failure, wait time.Duration) answer {
			if f.status == http.StatusUnauthorized {
				return answer{Status: f.status, Body: []byte(f.text), Type: "text/plain; charset=utf-8"}
			}
			return withReset(asJSON(f.status, object{"message": f.text}), time.Now(), wait, time.Time.UnixMilli)
		},
	}
}

// mailgunIndex ends the name of any field that PHP or Ruby keeps in an array: to[0], from[].
var mailgunIndex = regexp.MustCompile(`^(.+)\[\d*\]$`)

// mailgunFields gives each field of a form one name, in lower case. Headers and variables keep their own.
func mailgunFields(form url.Values) url.Values {
	fields := url.Values{}
	for _, name := range slices.Sorted(maps.Keys(form)) {
		field := mailgunIndex.ReplaceAllString(name, "$1")
		if !strings.HasPrefix(field, "v:") {
			field = strings.ToLower(field)
		} else {
			field = strings.TrimSuffix(name, "[]") // v:item[0] and v:item[1] are two variables
		}
		fields[field] = append(fields[field], form[name]...)
	}
	return fields
}

func readMailgun(r *request, body []byte) (*send, *failure) {
	form, files, problem := r.readForm(body)
	if problem != nil {
		return nil, problem
	}
	form = mailgunFields(form)
	path := mailgunPath.FindStringSubmatch(r.path)
	m, problem := mailgunMessage(r, form, files, path[2] != "")
	if problem != nil {
		return nil, problem
	}
	id := "<" + r.set.core.Wall().UTC().Format("20060102150405.") + hex.EncodeToString(r.set.core.Random.Bytes(8)) + "@" + path[1] + ">"
	s := &send{
		messages: []*Message{m}, test: slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(form.Get("o:testmode"))),
		newID: func() string { return id },
		reply: func() answer { return asJSON(http.StatusOK, object{"id": id, "message": "Queued. Thank you."}) },
	}
	m.failure = cmp.Or(checkMailgun(r, m), checkMailgunOptions(r, form))
	byAddress := cmp.Or(form.Get("recipient-variables"), decode.Header(m.Headers.Get(mailgunVariablesHeader)))
	if m.failure == nil && byAddress != "" {
		s.messages, problem = mailgunBatch(r, m, byAddress)
	}
	return s, problem
}

func mailgunMessage(r *request, form url.Values, files []file, raw bool) (*Message, *failure) {
	m := &Message{
		From: form.Get("from"), To: splitAddresses(form["to"]...), Cc: splitAddresses(form["cc"]...), Bcc: splitAddresses(form["bcc"]...),
		Subject: form.Get("subject"), Text: form.Get("text"), HTML: form.Get("html"), template: form.Get("template"),
	}
	message := []byte(form.Get("message"))
	for _, f := range files {
		switch strings.ToLower(mailgunIndex.ReplaceAllString(f.field, "$1")) {
		case "message":
			message = f.Data
		case "inline":
			f.ID = f.Name
			m.Attachments = append(m.Attachments, f.Attachment)
		case "attachment":
			m.Attachments = append(m.Attachments, f.Attachment)
		}
	}
	switch {
	case !raw:
		return m, mailgunOptions(r, m, form)
	case len(message) == 0:
		return nil, r.invalid("message parameter is missing")
	case len(m.To) == 0:
		return nil, r.invalid("to parameter is missing")
	}
	m.setRaw(message)
	return m, nil
}

// mailgunOptions adds the headers, and the variables of a template.
func mailgunOptions(r *request, m *Message, form url.Values) *failure {
	var headers []header
	own := variables{}
	for _, field := range slices.Sorted(maps.Keys(form)) {
		if name, ok := strings.CutPrefix(field, "h:"); ok {
			headers = append(headers, header{name, strings.Join(form[field], ", ")})
		}
		if name, ok := strings.CutPrefix(field, "v:"); ok {
			own[name] = form.Get(field)
		}
	}
	m.addHeaders(headers...)
	if m.template == "" {
		return nil
	}
	data, problem := r.readVariables("t:variables", cmp.Or(form.Get("t:variables"), form.Get("h:x-mailgun-variables")))
	m.data = data.over(own)
	r.byPattern(handlebars, m.data).content(m)
	return problem
}

func checkMailgun(r *request, m *Message) *failure {
	checked := *m
	if m.template != "" { // it may have a sender of its own
		checked.From = cmp.Or(m.From, "template@mailgun.invalid")
	}
	switch {
	case checked.From == "":
		return r.invalid("from parameter is missing")
	case len(m.To) == 0:
		return r.invalid("to parameter is missing")
	case m.count() > mailgunRecipients:
		return r.invalid("too many recipients, the limit is %d", mailgunRecipients)
	case !m.hasBody() && len(m.Attachments) == 0:
		return r.invalid("Need at least one of 'text', 'html', 'amp-html' or 'template' parameters specified")
	}
	// Addresses must have the syntax of RFC 5322: https://documentation.mailgun.com/en/latest/api-sending.html.
	for _, f := range checked.addressFields() {
		for _, address := range f.list {
			local, domain := splitAtDomain(bare(address))
			if !isAddress(bare(address)) || hasStrayDot(local) || hasStrayDot(domain) {
				return r.invalid("%s parameter is not a valid address. please check documentation", strings.ToLower(f.name))
			}
		}
	}
	return nil
}

func checkMailgunOptions(r *request, form url.Values) *failure {
	size := 0
	for field, values := range form {
		if prefix, _, _ := strings.Cut(field, ":"); slices.Contains([]string{"o", "h", "v"}, prefix) {
			size += len(field) + len(strings.Join(values, ""))
		}
	}
	tags := form["o:tag"]
	switch {
	case size > mailgunOptionsSize:
		return r.invalid("Send options (parameters starting with o:, h:, or v:) are limited to 16 kB total")
	case len(tags) > mailgunTags:
		return r.invalid("too many tags, the limit is %d", mailgunTags)
	case slices.ContainsFunc(tags, func(tag string) bool { return utf8.RuneCountInString(tag) > mailgunTagLength }):
		return r.invalid("a tag is too long, the limit is %d characters", mailgunTagLength)
	}
	return nil
}
