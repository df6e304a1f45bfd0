package targets

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// Notification is a message that another service asks for. Its key decides what it says, unless it
// names a template of the user.
type Notification struct {
	Key, To string
	Terms   evidence.Terms
	// Booking is the one that it reminds of; "" for none.
	Booking string
	// Attachment is the size of its file in bytes; 0 for none.
	Attachment int
	// OneBatch writes its cancellation, or that of its booking, into the Kafka batch of its request.
	OneBatch bool
	// Version counts its replacements.
	Version int
	// Transaction is that of its next call in SQL.
	Transaction Transaction
	UserMessage
}

// DedupeKey is the key of its row.
func (n Notification) DedupeKey() string { return requestKey(n.Key) }

//go:embed templates
var ownTemplates embed.FS

// writeTemplates makes the folder for NOTIFYD_TEMPLATES.
func (c PipelineConfig) writeTemplates() error {
	if !c.hasTemplates() {
		return nil
	}
	files, err := fs.Sub(ownTemplates, "templates")
	if err == nil {
		err = errors.Join(os.RemoveAll(c.templateDir()), os.CopyFS(c.templateDir(), files), c.UserTemplates.writeTo(c.templateDir()))
	}
	if err != nil {
		return fmt.Errorf("pipeline: templates: %w", err)
	}
	return nil
}

func (c PipelineConfig) hasTemplates() bool { return c.OwnTemplates || len(c.UserTemplates.Names) > 0 }

func (c PipelineConfig) templateDir() string { return filepath.Join(c.LogDir, "templates") }

// fields are what the template shows. They differ from key to key, and the code from version to version.
func (n Notification) fields() (name, code, locale string) {
	texts := append(UnusualTexts()[2:], "Zoë Nguyễn", "Ann O'Neil, Jr. &lt;3")
	return texts[drawOf(n.Key, "name")%len(texts)], fmt.Sprintf("%07d", (drawOf(n.Key, "code")+n.Version)%1e7), locales()[drawOf(n.Key, "locale")%len(locales())]
}

// file has every value of a byte, line ends and dots among them.
func (n Notification) file() (name string, data []byte) {
	data = make([]byte, n.Attachment)
	var seed [32]byte
	copy(seed[:], n.Key)
	_, _ = rand.NewChaCha8(seed).Read(data) // never fails
	copy(data, "%PDF\r\n.\r\n\n")
	return []string{"invoice.pdf", "Hóa đơn 12; (final).pdf"}[drawOf(n.Key, "file")%2], data
}

const pdf = "application/pdf"

// attachments are the user's files, and the generated one.
func (n Notification) attachments() []Attachment {
	if n.Attachment == 0 {
		return n.Attachments
	}
	name, content := n.file()
	return append(slices.Clone(n.Attachments), Attachment{Filename: name, Content: content, ContentType: pdf})
}

func (n Notification) request() map[string]any {
	r := map[string]any{"key": n.Key, "to": n.To}
	set := func(field string, value any, present bool) {
		if present {
			r[field] = value
		}
	}
	if n.Template == "" {
		name, code, locale := n.fields()
		r["template"] = CodeTemplate
		r["data"] = map[string]string{"name": name, "code": code}
		set("locale", locale, locale != "")
	} else {
		r["template"] = n.Template
		set("data", n.Data, n.Data != nil)
		set("locale", n.Locale, n.Locale != "")
	}
	files := n.attachments()
	set("channel", "SMS", n.Terms.SMS)
	set("urgent", true, n.Terms.Urgent)
	set("send_after", n.Terms.SendAfter, !n.Terms.SendAfter.IsZero())
	set("expires_at", n.Terms.ExpiresAt, !n.Terms.ExpiresAt.IsZero())
	set("booking_id", n.Booking, n.Booking != "")
	set("attachments", files, len(files) > 0)
	return r
}

// Notify makes one call about a notification, in the way of o.Terms, and writes the answer into o. o.Name is
// [evidence.OpNotify], cancel or ask.
func (p *Pipeline) Notify(ctx context.Context, o *evidence.Op, n Notification) {
	if o.Name == evidence.OpNotify {
		o.Email = p.notification(n)
	}
	if n.Booking != "" {
		ticket := evidence.Op{Booking: n.Booking, Key: p.Key(n.Booking, 1)}
		p.AddSMS(&ticket)
		o.Terms.Reminds = ticket.Key
	}
	if o.Terms.Way == evidence.ByKafka {
		p.notifyByKafka(ctx, o, n)
		return
	}
	method, path, body := http.MethodPost, "/notifications", any(n.request())
	switch o.Name {
	case "cancel":
		path, body = "/notifications/"+n.Key+"/cancel", struct{}{}
	case "ask":
		method, path, body = http.MethodGet, "/notifications/"+n.Key, nil
	}
	if o.Terms.Way == evidence.ByCommand {
		o.Key, o.Terms.Reminds = n.DedupeKey()+":resend:1", n.DedupeKey()
		path, body = "/admin/mail/send-again", map[string]string{"key": n.DedupeKey(), "actor": "mailproof", "why": "it has not arrived"}
	}
	status, said := p.callMailService(ctx, o, method, path, body)
	switch {
	case o.Name == "cancel" && status == http.StatusOK:
		o.Answer = "cancelled"
	case o.Name == "cancel" && status == http.StatusConflict:
		o.Outcome, o.Code, o.Err, o.Answer = evidence.OpOK, 0, "", "too-late"
	case o.Name == "ask" && status == http.StatusOK:
		var state struct{ Status string }
		if json.Unmarshal(said, &state) == nil {
			o.Answer = strings.ToLower(state.Status)
		}
	}
}

// event is the record of an operation.
func (n Notification) event(op string) ([]byte, error) {
	kind, about := "NotificationRequested", n.request()
	if op == "cancel" {
		kind, about = "NotificationCancelled", map[string]any{"key": n.Key}
	}
	return json.Marshal(map[string]any{"event_type": kind, "version": 1, "notification": about})
}

func (p *Pipeline) notifyByKafka(ctx context.Context, o *evidence.Op, n Notification) {
	body, err := n.event(o.Name)
	switch {
	case err != nil:
	case n.OneBatch && o.Name == evidence.OpNotify:
		err = p.produceCancelled(ctx, n, body)
	default:
		err = p.produce(ctx, n.Key, body)
	}
	if o.Outcome = evidence.OpOK; err != nil {
		o.Outcome, o.Err = evidence.OpUnknown, err.Error()
	}
}

// NotifyWrongly sends a request that must be refused, under the key of one that the mail service has accepted.
// The outcome of o is ok if the answer is the right refusal.
func (p *Pipeline) NotifyWrongly(ctx context.Context, o *evidence.Op, n Notification) {
	name, code, _ := n.fields()
	all := []struct {
		mistake
		status int
	}{
		{mistake{"data", map[string]string{"name": name, "code": code + "1"}, ""}, http.StatusConflict},
		{mistake{"urgent", !n.Terms.Urgent, ""}, http.StatusConflict},
		{mistake{"template", "no-such-template", "no-such-template"}, http.StatusBadRequest},
		{mistake{"data", map[string]string{"name": name}, "code"}, http.StatusBadRequest},
	}
	if n.Template != "" { // only the user knows what data is wrong for it
		all = all[1:3]
	}
	m, request := all[drawOf(n.Key, "mistake")%len(all)], n.request()
	if request[m.field] = m.value; m.status == http.StatusBadRequest {
		request["key"] = n.Key + ".wrong"
	}
	status, said := p.callMailService(ctx, o, http.MethodPost, "/notifications", request)
	switch o.Code = 0; {
	case status == 0 || status >= http.StatusInternalServerError:
		o.Outcome = evidence.OpUnknown
	case status == m.status && bytes.Contains(said, []byte(m.named)):
		o.Outcome, o.Err = evidence.OpOK, ""
	default:
		o.Outcome, o.Err = evidence.OpFail, fmt.Sprintf("another %s got %d %.200s, and not %d %s", m.field, status, said, m.status, m.named)
	}
}

// callMailService calls the processes in turn. status is 0 without an answer.
func (p *Pipeline) callMailService(ctx context.Context, o *evidence.Op, method, path string, body any) (status int, said []byte) {
	return p.call(ctx, o, method, p.nextMailService((*program).addr), path, body)
}

// nextMailService returns an address of the next process that has one, "" if none has.
func (p *Pipeline) nextMailService(addrOf func(*program) string) string {
	return p.nextOf(p.Desk().Service, addrOf)
}

func (p *Pipeline) nextOf(service string, addrOf func(*program) string) string {
	var all []string
	for _, prog := range p.programs {
		if addr := addrOf(prog); addr != "" && strings.HasPrefix(prog.name, service) {
			all = append(all, addr)
		}
	}
	if len(all) == 0 {
		return ""
	}
	return all[p.mailTurn.Add(1)%uint64(len(all))]
}

// call sets the outcome of o. An error of the server leaves it unknown.
func (p *Pipeline) call(ctx context.Context, o *evidence.Op, method, addr, path string, body any) (status int, said []byte) {
	status, said, err := p.exchange(ctx, method, addr, path, body)
	switch {
	case errors.Is(err, errNobodyListens) || neverSent(err):
		o.Outcome, o.Err = evidence.OpFail, err.Error()
	case err != nil:
		o.Outcome, o.Err = evidence.OpUnknown, err.Error()
	case status < http.StatusMultipleChoices:
		o.Outcome = evidence.OpOK
	case status < http.StatusInternalServerError:
		o.Outcome, o.Code, o.Err = evidence.OpFail, status, fmt.Sprintf("%d %.200s", status, said)
	default:
		o.Outcome, o.Err = evidence.OpUnknown, fmt.Sprintf("%d %.200s", status, said)
	}
	return status, said
}

var errNobodyListens = errors.New("no process of the mail service listens")

func (p *Pipeline) exchange(ctx context.Context, method, addr, path string, body any) (status int, said []byte, err error) {
	if addr == "" {
		return 0, nil, errNobodyListens
	}
	var raw []byte
	kind := "application/json"
	if form, ok := body.(string); ok {
		raw, kind = []byte(form), "application/x-www-form-urlencoded"
	} else if given, ok := body.([]byte); ok {
		raw = given
	} else if body != nil {
		if raw, err = json.Marshal(body); err != nil {
			return 0, nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, bytes.NewReader(raw))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", kind)
	resp, err := p.bookings.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	if said, err = io.ReadAll(io.LimitReader(resp.Body, maxLine)); err != nil {
		return 0, nil, err
	}
	return resp.StatusCode, said, nil
}

// UseLink opens the path and query of a link to unsubscribe, as a proxy passes it on to the mail service. With
// click it posts as a mail program does (RFC 8058); without, it only reads, as a scanner does.
func (p *Pipeline) UseLink(ctx context.Context, o *evidence.Op, uri string, click bool) {
	method, body := http.MethodGet, any(nil)
	if click {
		method, body = http.MethodPost, "List-Unsubscribe=One-Click"
	}
	p.call(ctx, o, method, p.PublicAddr(), uri, body)
}

// PublicAddr is where a process of the mail service accepts webhooks and unsubscribes, "" while none does.
func (p *Pipeline) PublicAddr() string {
	return p.nextMailService(func(prog *program) string {
		if l := prog.running(); l != nil && l.addr.Load() != nil {
			return *l.webhooks.Load()
		}
		return ""
	})
}
