package mailpit

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/mail"
	"slices"
	"strings"
	"sync"

	"github.com/jhillyerd/enmime/v2"
	"golang.org/x/net/http/httpguts"

	"mailproof/fakes/ledger"
)

type mailboxJSON struct{ Name, Email string }

type sendRequest struct {
	From                mailboxJSON
	To, Cc, ReplyTo     []mailboxJSON
	Bcc, Tags           []string
	Subject, Text, HTML string
	Headers             map[string]string
	Attachments         []struct{ Content, Filename, ContentType, ContentID string }
}

// send stores an email without asking the rules, as Mailpit's chaos leaves it alone. Its errors are JSON.
func (a *API) send(w http.ResponseWriter, r *http.Request) error {
	id, err := a.accept(r)
	if err != nil {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(statusOf(err))
		return writeJSON(w, map[string]string{"Error": err.Error()})
	}
	return writeJSON(w, map[string]string{"ID": id})
}

const maxRecipients = 1000

func (a *API) accept(r *http.Request) (id string, err error) {
	var s sendRequest
	if err := readJSON(r, &s); err != nil {
		return "", err
	}
	if n := len(s.To) + len(s.Cc) + len(s.Bcc); n > maxRecipients {
		return "", fmt.Errorf("the email has %d recipients, and the limit is %d", n, maxRecipients)
	}
	raw, recipients, err := s.build()
	if err != nil {
		return "", err
	}
	if full := a.fake.Ledger.Full(); full != "" {
		return "", statusError{http.StatusServiceUnavailable, full}
	}
	now := a.fake.Now()
	attempt := ledger.Attempt{
		Transport: "mailpit", Client: ledger.Clip(r.UserAgent()), Sender: ledger.Clip(s.From.Email), Subject: ledger.Clip(s.Subject),
		From: now, DotAt: now, Stage: "replied", BodyHash: fmt.Sprintf("%x", sha256.Sum256(raw)), Size: int64(len(raw)),
		Reply: "200 OK", Code: http.StatusOK, ReplyWritten: true,
	}
	attempt.Peer, _, _ = net.SplitHostPort(r.RemoteAddr)
	username, _, _ := r.BasicAuth()
	return a.store(username, attempt, recipients, raw)
}

func (a *API) store(username string, attempt ledger.Attempt, recipients []string, raw []byte) (id string, err error) {
	l := a.fake.Ledger
	_, _, last := l.MessagesChanged()
	var rows []*ledger.Row
	for _, to := range recipients {
		attempt.Recipient = ledger.Clip(to)
		row := l.Begin(attempt)
		row.Store("", attempt.From)
		defer row.Finish(attempt.From, nil)
		rows = append(rows, row)
	}
	l.AddMessageAs(username, rows, attempt.Size, a.sent.keep(rows, raw))
	for _, m := range l.Messages(last) {
		if m.Rows[0] == rows[0].ID() {
			return a.Box.PublicID(m.ID), nil
		}
	}
	return "", statusError{http.StatusConflict, "the ledger was reset or dropped the email at once"}
}

// ownFields come from other parts of the request than Headers.
var ownFields = []string{"to", "from", "cc", "bcc", "reply-to", "date", "subject", "content-type", "mime-version"}

func (s sendRequest) build() (raw []byte, recipients []string, err error) {
	b := enmime.Builder().From(s.From.Name, s.From.Email).Subject(s.Subject).Text([]byte(s.Text))
	if s.HTML != "" {
		b = b.HTML([]byte(s.HTML))
	}
	var bcc []mailboxJSON
	for _, address := range s.Bcc {
		bcc = append(bcc, mailboxJSON{Email: address})
	}
	parse := func(field string, list []mailboxJSON) (parsed []mail.Address) {
		for _, m := range list {
			if _, invalid := mail.ParseAddress(m.Email); invalid != nil {
				err = cmp.Or(err, fmt.Errorf("invalid %s address: %s", field, m.Email))
			}
			if field != "Reply-To" && !slices.Contains(recipients, m.Email) {
				recipients = append(recipients, m.Email)
			}
			parsed = append(parsed, mail.Address{Name: m.Name, Address: m.Email})
		}
		return parsed
	}
	b = b.ToAddrs(parse("To", s.To)).CCAddrs(parse("Cc", s.Cc)).BCCAddrs(parse("Bcc", bcc)).ReplyToAddrs(parse("Reply-To", s.ReplyTo))
	if err != nil {
		return nil, nil, err
	}
	if b, err = s.addHeaders(b); err != nil {
		return nil, nil, err
	}
	if b, err = s.addAttachments(b); err != nil {
		return nil, nil, err
	}
	var out bytes.Buffer
	root, err := b.Build()
	if err == nil {
		err = root.Encode(&out)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("error building message: %w", err)
	}
	return out.Bytes(), recipients, nil
}

func (s sendRequest) addHeaders(b enmime.MailBuilder) (enmime.MailBuilder, error) {
	if len(s.Tags) > 0 {
		b = b.Header("X-Tags", strings.Join(s.Tags, ", "))
	}
	for name, value := range s.Headers {
		switch lower := strings.ToLower(name); {
		case !httpguts.ValidHeaderFieldName(name):
			return b, fmt.Errorf("invalid header name: %q", name)
		case slices.Contains(ownFields, lower), lower == "x-tags" && len(s.Tags) > 0:
			return b, fmt.Errorf("cannot overwrite header: %q", name)
		}
		b = b.Header(name, value)
	}
	return b, nil
}

func (s sendRequest) addAttachments(b enmime.MailBuilder) (enmime.MailBuilder, error) {
	for _, a := range s.Attachments {
		data, err := base64.StdEncoding.DecodeString(a.Content[strings.LastIndex(a.Content, ",")+1:]) // it may be a data: URL
		if err != nil {
			return b, fmt.Errorf("error decoding base64 attachment %q: %w", a.Filename, err)
		}
		if kind := cmp.Or(a.ContentType, http.DetectContentType(data)); a.ContentID != "" {
			b = b.AddInline(data, kind, a.Filename, a.ContentID)
		} else {
			b = b.AddAttachment(data, kind, a.Filename)
		}
	}
	return b, nil
}

// Mail returns the stored email of a row, whether the fake or this API took it.
func (a *API) Mail(row int64) ([]byte, bool) {
	a.sent.mu.Lock()
	m := a.sent.byRow[row]
	a.sent.mu.Unlock()
	if m != nil {
		return m.raw, true
	}
	return a.fake.Mail(row)
}

// Forget must follow a reset of the ledger, after which the IDs of rows start again.
func (a *API) Forget() {
	a.sent.mu.Lock()
	a.sent.byRow, a.sent.order, a.sent.size = nil, nil, 0
	a.sent.mu.Unlock()
	a.events.publish(event{Type: "truncate"})
}

// maxSent bounds the bytes in sentMails.
const maxSent = 128 << 20

// sentMails keeps the latest emails that came through send.
type sentMails struct {
	mu    sync.Mutex
	byRow map[int64]*sentMail
	order []*sentMail
	size  int
}

type sentMail struct {
	raw  []byte
	rows []int64
}

// keep returns a function that frees the email.
func (s *sentMails) keep(rows []*ledger.Row, raw []byte) (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byRow == nil {
		s.byRow = map[int64]*sentMail{}
	}
	m := &sentMail{raw: raw}
	for _, r := range rows {
		s.byRow[r.ID()], m.rows = m, append(m.rows, r.ID())
	}
	s.order, s.size = append(s.order, m), s.size+len(raw)
	for s.size > maxSent {
		s.drop(0)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if i := slices.Index(s.order, m); i >= 0 {
			s.drop(i)
		}
	}
}

func (s *sentMails) drop(i int) {
	m := s.order[i]
	for _, row := range m.rows {
		delete(s.byRow, row)
	}
	s.order, s.size = slices.Delete(s.order, i, i+1), s.size-len(m.raw)
}
