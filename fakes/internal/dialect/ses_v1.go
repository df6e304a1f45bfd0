package dialect

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// sesV1 is the query API of Amazon SES: a form in, XML out.
func sesV1() *Dialect {
	usual := sesV2().usual
	usual[400] = failure{400, "InvalidParameterValue", "An invalid or out-of-range value was supplied for the input parameter."}
	usual[401] = failure{403, "InvalidClientTokenId", "The security token included in the request is invalid."}
	usual[404] = failure{404, "InvalidAction", "The action or operation requested is invalid."}
	usual[429] = failure{400, "Throttling", "Maximum sending rate exceeded."}
	return &Dialect{
		Name: "ses", Title: "Amazon SES", hosts: sesHosts, paths: regexp.MustCompile(`^/$`), route: routeSESv1, usual: usual,
		others: []failure{
			{400, "TemplateDoesNotExist", "Template does not exist."},
			{400, "ConfigurationSetDoesNotExist", "Configuration set does not exist."},
			{400, "AccountSendingPausedException", "Sending is paused for this account."},
			{400, "MailFromDomainNotVerifiedException", "The sending domain isn't verified."},
		},
		refuse: func(r *request, f failure, _ time.Duration) answer {
			blamed := "Sender"
			if f.status >= 500 {
				blamed = "Receiver"
			}
			inside := tag("Error", text("Type", blamed), text("Code", f.name), text("Message", f.text))
			return sesXML(f.status, "ErrorResponse", inside+sesRequestID(r))
		},
	}
}

func tag(name string, inside ...string) string {
	return "<" + name + ">" + strings.Join(inside, "") + "</" + name + ">"
}

func text(name, value string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(value)) // a builder takes everything
	return tag(name, b.String())
}

func sesRequestID(r *request) string { return text("RequestId", r.W.Header().Get("X-Amzn-Requestid")) }

func sesXML(status int, root, inside string) answer {
	return answer{Status: status, Type: "text/xml", Body: fmt.Appendf(nil, `<%s xmlns="http://ses.amazonaws.com/doc/2010-12-01/">%s</%[1]s>`, root, inside)}
}

func sesResult(r *request, action string, inside ...string) answer {
	return sesXML(http.StatusOK, action+"Response", tag(action+"Result", inside...)+tag("ResponseMetadata", sesRequestID(r)))
}

func routeSESv1(r *request) endpoint {
	r.W.Header().Set("X-Amzn-Requestid", r.set.core.Random.UUID())
	action, whole := peekAction(r.R)
	switch action {
	case "SendEmail", "SendRawEmail", "SendTemplatedEmail", "SendBulkTemplatedEmail":
	case "GetSendQuota":
		return endpoint{answer: func(r *request) (answer, *failure) {
			sent := strconv.FormatInt(r.set.core.Ledger.Totals().Stored, 10)
			return sesResult(r, action, text("Max24HourSend", "-1"), text("MaxSendRate", strconv.Itoa(sesRate)), text("SentLast24Hours", sent)), nil
		}}
	case "GetAccountSendingEnabled":
		return endpoint{answer: func(r *request) (answer, *failure) { return sesResult(r, action, text("Enabled", "true")), nil }}
	case "":
		if whole {
			return endpoint{}
		}
	default:
		r.shown += " Action=" + action
		return endpoint{}
	}
	return endpoint{read: readSESv1, limit: 16 << 20} // 10 MB in base64, and escaped
}

// peekAction looks for the action in the beginning of the form, and leaves the body to be read. All actions have
// one path, and only those that send get a row in the ledger. whole says that there is no more to the form.
func peekAction(r *http.Request) (action string, whole bool) {
	const peeked = 64 << 10
	if r.ContentLength > peeked || r.Header.Get("Content-Encoding") != "" {
		return "", false
	}
	begin, err := io.ReadAll(io.LimitReader(r.Body, peeked+1))
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(begin), r.Body), r.Body}
	if err != nil || len(begin) > peeked {
		return "", false
	}
	form, _ := url.ParseQuery(r.URL.RawQuery + "&" + string(begin)) // what is wrong with it is said later
	return form.Get("Action"), true
}

// members reads a list of the query protocol: name.member.1, name.member.2 …
func members(form url.Values, name string) []string {
	var list []string
	for n := 1; form.Has(name + ".member." + strconv.Itoa(n)); n++ {
		list = append(list, form.Get(name+".member."+strconv.Itoa(n)))
	}
	return list
}

func sesV1Message(form url.Values, destination string) *Message {
	return &Message{
		From: form.Get("Source"), ReplyTo: members(form, "ReplyToAddresses"), To: members(form, destination+".ToAddresses"),
		Cc: members(form, destination+".CcAddresses"), Bcc: members(form, destination+".BccAddresses"),
	}
}

func readSESv1(r *request, body []byte) (*send, *failure) {
	form, _, problem := r.readForm(body)
	if problem != nil {
		return nil, problem
	}
	m, action := sesV1Message(form, "Destination"), form.Get("Action")
	template := sesTemplate{TemplateName: form.Get("Template"), TemplateArn: form.Get("TemplateArn"), TemplateData: form.Get("TemplateData")}
	m.failure = checkSESv1Tags(r, form, "Tags")
	switch action {
	case "SendEmail":
		if !form.Has("Message.Subject.Data") { // the API model requires it
			m.failure = r.invalid("Message.Subject.Data is required.")
		}
		m.Subject, m.Text, m.HTML = form.Get("Message.Subject.Data"), form.Get("Message.Body.Text.Data"), form.Get("Message.Body.Html.Data")
	case "SendRawEmail":
		raw, err := base64.StdEncoding.DecodeString(form.Get("RawMessage.Data"))
		if err != nil || len(raw) == 0 {
			return nil, r.invalid("RawMessage.Data must be an email in base64.")
		}
		m.To = members(form, "Destinations")
		m.setRaw(raw)
	case "SendTemplatedEmail":
		template.apply(r, m, "")
	case "SendBulkTemplatedEmail":
		template.TemplateData = form.Get("DefaultTemplateData")
		return readSESv1Bulk(r, form, template)
	default:
		r.set.core.NoteUnknown(r.R.Method, r.shown+" Action="+action)
		return nil, r.dialect.usual[http.StatusNotFound].saying("This fake has no action %q", action)
	}
	return sesSend(r, false, []*Message{m}, func() answer { return sesResult(r, action, text("MessageId", m.id)) }), nil
}

func readSESv1Bulk(r *request, form url.Values, template sesTemplate) (*send, *failure) {
	entries := 0
	for name := range form {
		if rest, ok := strings.CutPrefix(name, "Destinations.member."); ok {
			number, _, _ := strings.Cut(rest, ".")
			n, _ := strconv.Atoi(number)
			entries = max(entries, n)
		}
	}
	if entries == 0 || entries > sesEntries {
		return nil, r.invalid("A bulk request needs 1 to %d Destinations.", sesEntries)
	}
	var all []*Message
	for n := range entries {
		entry := "Destinations.member." + strconv.Itoa(n+1)
		m := sesV1Message(form, entry+".Destination")
		m.failure = cmp.Or(checkSESv1Tags(r, form, "DefaultTags"), checkSESv1Tags(r, form, entry+".ReplacementTags"))
		template.apply(r, m, form.Get(entry+".ReplacementTemplateData"))
		all = append(all, m)
	}
	return sesSend(r, true, all, func() answer {
		var results []string
		for _, m := range all {
			result := text("Status", "Success") + text("MessageId", m.id)
			if m.failure != nil {
				result = text("Status", sesStatusOf(*m.failure).v1) + text("Error", m.failure.text)
			}
			results = append(results, tag("member", result))
		}
		return sesResult(r, "SendBulkTemplatedEmail", tag("Status", results...))
	}), nil
}
