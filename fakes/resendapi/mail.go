package resendapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"mailproof/fakes/ledger"
	"mailproof/internal/jsonc"
)

// Resend's limits.
const (
	maxRecipients  = 50
	maxAttachments = 40 << 20 // bytes of an email's attachments after base64
	maxBatch       = 100
	maxSchedule    = 30 * 24 * time.Hour
	maxTag         = 256
	maxTags        = 75 // as https://github.com/namuh-eng/opensend/issues/243 quotes Resend's documentation
	maxKey         = 256
)

// maxHeaders bounds the bytes of an email's subject, headers and tags together, because webhooks repeat them.
// Mail servers have such a limit too (Postfix: 100 KB).
const maxHeaders = 64 << 10

// maxElements of a list in an email. Resend documents no such limit, but two bytes of a request can become 100 in memory.
const maxElements = 1000

// decodeShort decodes a list or an object, unless it has more than maxElements.
func decodeShort(b []byte, v any) error {
	if len(b) < maxElements { // too short to have more
		return json.Unmarshal(b, v)
	}
	n := 0
	for range jsonc.Root(b).Members() {
		n++
	}
	if n > maxElements {
		return must(422, "validation_error").saying("A list has %d elements, the limit is %d.", n, maxElements).ofFake()
	}
	return json.Unmarshal(b, v)
}

// list is a JSON list with at most maxElements.
type list[T any] []T

func (l *list[T]) UnmarshalJSON(b []byte) error { return decodeShort(b, (*[]T)(l)) }

// fields is a JSON object with at most maxElements.
type fields map[string]string

func (f *fields) UnmarshalJSON(b []byte) error { return decodeShort(b, (*map[string]string)(f)) }

// addresses is a string or a list of strings.
type addresses []string

func (a *addresses) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '"' {
		*a = addresses{""}
		return json.Unmarshal(b, &(*a)[0])
	}
	return decodeShort(b, (*[]string)(a))
}

// mail is an email as a request describes it.
type mail struct {
	From        string           `json:"from"`
	To          addresses        `json:"to"`
	Cc          addresses        `json:"cc,omitempty"`
	Bcc         addresses        `json:"bcc,omitempty"`
	ReplyTo     addresses        `json:"reply_to,omitempty"`
	Subject     string           `json:"subject"`
	HTML        string           `json:"html,omitempty"`
	Text        string           `json:"text,omitempty"`
	Headers     fields           `json:"headers,omitempty"`
	Tags        list[tag]        `json:"tags,omitempty"`
	Attachments list[attachment] `json:"attachments,omitempty"`
	ScheduledAt string           `json:"scheduled_at,omitempty"`
	Template    *template        `json:"template,omitempty"`

	raw       []byte        // as it was sent
	rows      []*ledger.Row // one for each recipient
	refused   *APIError     // why a permissive batch leaves it out
	scheduled time.Duration // when it is due, on the movable clock; 0: at once
}

type tag struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

type attachment struct {
	// Content is base64, or bytes as a list of numbers (resend-go), or a
	// Buffer of Node. Its size is kept in its place if the request is above maxWhole.
	Content     json.RawMessage `json:"content,omitempty"`
	Path        string          `json:"path,omitempty"`
	Filename    filename        `json:"filename,omitempty"`
	ContentType string          `json:"content_type,omitempty"`
	ContentID   string          `json:"content_id,omitempty"`
	Size        int             `json:"size,omitempty"`
}

// recipients of the email in the order to, cc, bcc, without their names.
func (m *mail) recipients() []string {
	out := make([]string, 0, len(m.To)+len(m.Cc)+len(m.Bcc))
	for _, list := range []addresses{m.To, m.Cc, m.Bcc} {
		for _, a := range list {
			out = append(out, bare(a))
		}
	}
	return out
}

// header returns the values of a header of the email itself.
func (m *mail) header(name string) []string {
	var out []string
	for k, v := range m.Headers {
		if strings.EqualFold(k, name) {
			out = append(out, v)
		}
	}
	return out
}

// maxWhole is the largest request whose attachments are kept. It is below the least Options.KeepMails.
const maxWhole = 30 << 20

// kept is what is stored of the email.
func (m *mail) kept() []byte {
	if len(m.Attachments) == 0 || len(m.raw) <= maxWhole {
		return m.raw
	}
	lean := *m
	lean.Attachments = make([]attachment, len(m.Attachments))
	for i, a := range m.Attachments {
		a.Size, a.Content = a.size(), nil
		lean.Attachments[i] = a
	}
	return marshal(lean)
}

// size of the content after base64.
func (a attachment) size() int {
	c := bytes.TrimSpace(a.Content)
	switch {
	case len(c) == 0 || string(c) == "null":
		return 0
	case c[0] == '"':
		return len(c) - 2
	}
	n := bytes.Count(c, []byte(",")) + 1 // a list of numbers, bare or in a Buffer
	return (n + 2) / 3 * 4
}

// parse reads the body of a send or a batch. The emails that could be read are
// returned with the error too, so that rules can match their recipients.
func parse(body []byte, batch bool) ([]*mail, *APIError) {
	if !batch {
		m, err := parseOne(body)
		return []*mail{m}, err
	}
	var raws list[json.RawMessage]
	if err := readJSON(body, &raws); err != nil {
		return nil, err
	}
	if len(raws) == 0 || len(raws) > maxBatch {
		return nil, must(422, "validation_error").saying("A batch must hold between 1 and %d emails, not %d.", maxBatch, len(raws))
	}
	mails := make([]*mail, len(raws))
	for i, raw := range raws {
		m, err := parseOne(raw)
		if err != nil {
			return mails[:i], err
		}
		mails[i] = m
	}
	return mails, nil
}

// parseOne reads an email. One with too many recipients loses them, because the ledger has a row for each.
func parseOne(body []byte) (*mail, *APIError) {
	m := &mail{raw: body}
	err := readJSON(body, m)
	if n := len(m.To) + len(m.Cc) + len(m.Bcc); n > maxRecipients {
		m.To, m.Cc, m.Bcc = nil, nil, nil
		return m, must(422, "validation_error").saying("The email has %d recipients, the limit is %d.", n, maxRecipients)
	}
	return m, err
}

func readJSON(body []byte, into any) *APIError {
	err := json.Unmarshal(body, into)
	if err == nil {
		return nil
	}
	if refused, ok := errors.AsType[*APIError](err); ok {
		return refused
	}
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) {
		return must(400, "validation_error").saying("The request body is not valid JSON: %s.", err)
	}
	if wrong, ok := jsonc.FindMismatch(err, body, reflect.TypeOf(into)); ok {
		return must(422, "validation_error").saying("Invalid `%s` field: it must not be a %s.", wrong.Field, wrong.Found)
	}
	return must(422, "validation_error").saying("%s: %s.", must(422, "validation_error").Message, err)
}

var tagPattern = regexp.MustCompile(`^[A-Za-z0-9_-]*$`)

// check names the first thing that is wrong with the email.
func (s *Server) check(m *mail, batch bool) *APIError {
	if err := missing(m); err != nil {
		return err
	}
	if err := cmp.Or(checkAddresses(m, s.opt.AllowExampleDomains), s.opt.checkSender(m)); err != nil {
		return err
	}
	if err := checkTemplate(m); err != nil {
		return err
	}
	if err := checkContents(m); err != nil {
		return err
	}
	if batch && len(m.Attachments) > 0 {
		return must(422, "validation_error").saying("`attachments` are not supported in a batch. " +
			"The refusal is the fake's: Resend may send the email without them.")
	}
	if m.ScheduledAt == "" {
		return nil
	}
	due, err := s.parseSchedule(m.ScheduledAt)
	m.scheduled = due
	return err
}

func missing(m *mail) *APIError {
	templated := m.Template != nil
	for _, f := range []struct {
		name   string
		absent bool
	}{
		{"from", m.From == "" && !templated},
		{"to", len(m.To) == 0},
		{"subject", m.Subject == "" && !templated},
	} {
		if f.absent {
			return must(422, "missing_required_field").saying("Missing `%s` field.", f.name)
		}
	}
	if m.HTML == "" && m.Text == "" && !templated {
		return must(422, "missing_required_field").saying("Missing `html` or `text` field.")
	}
	return nil
}

func checkAddresses(m *mail, allowExamples bool) *APIError {
	if m.From != "" {
		if err := checkAddress("from", m.From); err != nil {
			return err
		}
	}
	for _, f := range []struct {
		name string
		list addresses
	}{{"to", m.To}, {"cc", m.Cc}, {"bcc", m.Bcc}, {"reply_to", m.ReplyTo}} {
		for _, a := range f.list {
			if err := checkAddress(f.name, a); err != nil {
				return err
			}
			if f.name != "reply_to" && !allowExamples && slices.Contains(exampleDomains, domain(a)) {
				return must(422, "validation_error").saying("Invalid `%s` field. Please use our testing email address instead of domains like `example.com`.", f.name)
			}
		}
	}
	return nil
}

// exampleDomains are refused by Resend.
var exampleDomains = []string{"example.com", "example.org", "example.net", "test.com", "test.org", "test.net"}

// checkAddress follows the reports of Resend's users in refusing an address that is not ASCII. A name may be anything.
func checkAddress(field, a string) *APIError {
	switch {
	case strings.ContainsFunc(bare(a), func(r rune) bool { return r > unicode.MaxASCII }):
		return must(422, "validation_error").saying("Invalid `%s` field. The email address contains non-ASCII characters.", field)
	case !valid(a):
		return must(422, "validation_error").saying("Invalid `%s` field. The email address needs to follow the `email@example.com` or `Name <email@example.com>` format.", field)
	}
	return nil
}

func checkContents(m *mail) *APIError {
	// https://github.com/triggerdotdev/trigger.dev/issues/1745, https://github.com/airwaylab-app/airwaylab/pull/875
	if strings.ContainsAny(m.Subject, "\r\n") {
		return must(422, "validation_error").saying("The `\\n` is not allowed in the `subject` field.")
	}
	if len(m.Tags) > maxTags {
		return must(422, "validation_error").saying("The email has %d tags, the limit is %d.", len(m.Tags), maxTags)
	}
	headers := len(m.Subject) + len(m.templateID())
	for _, t := range m.Tags {
		headers += len(t.Name) + len(t.Value)
		if t.Name == "" || len(t.Name) > maxTag || len(t.Value) > maxTag || !tagPattern.MatchString(t.Name) || !tagPattern.MatchString(t.Value) {
			return must(422, "validation_error").saying("Tags should only contain ASCII letters, numbers, underscores, or dashes, and at most %d characters.", maxTag)
		}
	}
	for k, v := range m.Headers {
		headers += len(k) + len(v)
		if k == "" || strings.ContainsAny(k, "\r\n: ") || strings.ContainsAny(v, "\r\n") {
			return must(422, "validation_error").saying("Invalid `headers` field: %q is not a header.", k)
		}
	}
	if headers > maxHeaders {
		return must(422, "validation_error").saying("The subject, headers and tags have %d bytes, the limit is %d.", headers, maxHeaders).ofFake()
	}
	total := 0
	for _, a := range m.Attachments {
		total += a.size()
	}
	if total > maxAttachments {
		return must(422, "validation_error").saying("The attachments exceed the limit of 40MB after Base64 encoding.")
	}
	for _, a := range m.Attachments {
		if err := a.check(); err != nil {
			return err
		}
	}
	return nil
}

// bare is the address without a name around it.
func bare(a string) string {
	if i := strings.LastIndexByte(a, '<'); i >= 0 && strings.HasSuffix(a, ">") {
		return a[i+1 : len(a)-1]
	}
	return strings.Trim(a, " \t\r\n")
}

func domain(a string) string {
	a = bare(a)
	return strings.ToLower(a[strings.LastIndexByte(a, '@')+1:])
}

// valid checks only the form of an address.
func valid(a string) bool {
	if i := strings.LastIndexByte(a, '<'); i >= 0 && !strings.HasSuffix(a, ">") {
		return false
	}
	a = bare(a)
	at := strings.LastIndexByte(a, '@')
	if at < 1 || at == len(a)-1 || len(a) > 320 || strings.Count(a, "@") != 1 {
		return false
	}
	return !strings.ContainsFunc(a, func(r rune) bool { return r <= ' ' || r == 0x7f || r == '<' || r == '>' || r == ',' })
}
