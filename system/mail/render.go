package mail

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"mime"
	netmail "net/mail"
	"net/url"
	"slices"
	"strings"
	"time"

	gomail "github.com/wneessen/go-mail"

	"mailproof/system/contract"
)

const (
	maxKey   = 256 // the longest key that Resend takes (OB-04)
	maxField = 200 // runes of one field of the event in an email
	maxSeats = 100
)

// RendererConfig names the sender.
type RendererConfig struct {
	From string // see [ParseFrom]; its domain is that of the Message-IDs
	// UnsubscribeURL is where the recipient of a marketing email ends the
	// subscription, https; default /unsubscribe at the domain of From.
	UnsubscribeURL string
	Signer         LinkSigner // nil: the links to unsubscribe have no signature
	Templates      *Templates // nil: the built-in ones
}

// Renderer makes the bytes of an email. The same input gives the same bytes: the
// Message-ID and the MIME boundary derive from the dedupe key, and the date is
// part of the input.
type Renderer struct {
	from, fromName, domain string
	unsubscribeAt          *url.URL
	signer                 LinkSigner
	templates              *Templates
}

// NewRenderer checks the sender and the address to unsubscribe at.
func NewRenderer(cfg RendererConfig) (*Renderer, error) {
	name, address, err := ParseFrom(cfg.From)
	if err != nil {
		return nil, fmt.Errorf("renderer: sender: %w", err)
	}
	_, domain, _ := cutLast(address, '@')
	r := &Renderer{from: address, fromName: name, domain: domain, templates: cfg.Templates, signer: cfg.Signer}
	if r.unsubscribeAt, err = unsubscribeURL(cfg.UnsubscribeURL, domain); err != nil {
		return nil, fmt.Errorf("renderer: %w", err)
	}
	if r.templates == nil {
		if r.templates, err = LoadTemplates(""); err != nil {
			return nil, fmt.Errorf("renderer: %w", err)
		}
	}
	return r, nil
}

// Templates returns the templates that it renders.
func (r *Renderer) Templates() *Templates { return r.templates }

// From is the sender's address without a name, for the envelope.
func (r *Renderer) From() string { return r.from }

type Rendering struct {
	Template  string // one of [Templates.Names]
	DedupeKey string
	BookingID string
	To        string
	Data      contract.EventData    // of a ticket; Locale picks the language; Recipient is not looked at
	Campaign  contract.CampaignData // of a marketing email; Locale picks the language
	Fields    contract.Fields       // of any other email
	Locale    string                // picks the language, before the locale in Data or Campaign
	// Date of the email: it is fixed when the email is rendered, at the first
	// claim, and stays the same in all attempts.
	Date time.Time
	// Channel is "" or EMAIL for an email. For an SMS, To is a phone number, and Message.Bytes is the plain text.
	Channel     contract.Channel
	Attachments []contract.Attachment
	// ResendNote begins the text with a line that asks the reader to ignore it if the first one arrived.
	ResendNote bool
}

// WantedLocale is the locale that the reader asked for, or "".
func (in Rendering) WantedLocale() string {
	return cmp.Or(in.Locale, in.Campaign.Locale, in.Data.Locale)
}

// Render makes the email. Each error is a [PermanentError]: the same row would
// fail in the same way at the next attempt (AC5).
func (r *Renderer) Render(in Rendering) (Message, error) { return r.render(in, r.compose) }

func (r *Renderer) render(in Rendering, compose func(Rendering, parts) ([]byte, error)) (Message, error) {
	body, err := r.body(in, compose)
	if err != nil {
		return Message{}, &PermanentError{Failure{Stage: StageRender, Err: err}}
	}
	return Message{From: r.from, To: in.To, IdempotencyKey: in.DedupeKey, Bytes: body}, nil
}

func (r *Renderer) body(in Rendering, compose func(Rendering, parts) ([]byte, error)) ([]byte, error) {
	if err := in.checkRecipient(); err != nil {
		return nil, err
	}
	if err := checkKey(in.DedupeKey); err != nil {
		return nil, err
	}
	p, err := r.parts(in)
	if err != nil {
		return nil, err
	}
	if p.files, err = in.files(); err != nil {
		return nil, err
	}
	if in.Channel == contract.SMS {
		return []byte(p.text), nil
	}
	return compose(in, p)
}

// parts are the results of the templates. They are the same for every transport.
type parts struct {
	name, subject, text, markup string
	files                       []file
}

func (r *Renderer) parts(in Rendering) (parts, error) {
	tr, err := r.templates.of(in.Channel).find(in.Template, in.WantedLocale())
	if err != nil {
		return parts{}, err
	}
	fields, name, err := r.fields(in)
	if err != nil {
		return parts{}, fmt.Errorf("template %s: %w", in.Template, err)
	}
	p, err := tr.execute(fields)
	p.name = name
	if err == nil && in.ResendNote {
		locale, _ := r.templates.of(in.Channel).Locale(in.Template, in.WantedLocale())
		p = tr.withNote(p, locale)
	}
	return p, err
}

// fields returns what the template sees, and the name of the recipient.
func (r *Renderer) fields(in Rendering) (fields map[string]any, name string, err error) {
	switch {
	case in.Template == contract.TemplateTicketConfirmed:
		v := newView(in)
		if in.Channel == contract.SMS {
			v.Seats = fewSeats(v.Seats)
		}
		return v.ofTicket(), v.Name, nil
	case r.templates.of(in.Channel).isCampaign(in.Template):
		fields, err = campaignFields(in.Template, in.Campaign, r.unsubscribe(in.DedupeKey))
		return fields, oneLine(in.Campaign.Name), err
	case in.Campaign != contract.CampaignData{}: // the file was changed while the campaign waited
		return nil, "", fmt.Errorf("it does not show {{.%s}}, so no campaign may use it", fieldUnsubscribe)
	}
	fields, err = decodeFields(in.Fields)
	return fields, "", err
}

// compose writes RFC 5322 in pure ASCII: multipart/alternative, or plain text if there is no HTML.
func (r *Renderer) compose(in Rendering, p parts) ([]byte, error) {
	if in.Date.IsZero() {
		return nil, errors.New("the email has no date")
	}
	sum := sha256.Sum256([]byte(in.DedupeKey))
	id := hex.EncodeToString(sum[:16])
	msg := gomail.NewMsg(gomail.WithNoDefaultUserAgent(), gomail.WithBoundary(p.boundary(id)))
	msg.FromMailAddress(&netmail.Address{Name: r.fromName, Address: r.from})
	// net/mail leaves a backslash in an encoded word, and then cannot read what
	// it wrote.
	msg.ToMailAddress(&netmail.Address{Name: strings.ReplaceAll(p.name, `\`, "/"), Address: in.To})
	msg.Subject(literal(p.subject))
	msg.SetMessageIDWithValue(id + "@" + r.domain)
	msg.SetDateWithValue(in.Date.UTC())
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: no vacation replies
	msg.SetGenHeader(contract.MailHeaderDedupeKey, in.DedupeKey)
	msg.SetGenHeader(contract.MailHeaderResendIdempotencyKey, in.DedupeKey)
	for _, h := range r.listHeaders(in) {
		msg.SetGenHeader(gomail.Header(h[0]), h[1])
	}
	msg.SetBodyString(gomail.TypeTextPlain, p.text)
	if p.markup != "" {
		msg.AddAlternativeString(gomail.TypeTextHTML, p.markup)
	}
	var out bytes.Buffer
	if _, err := msg.WriteTo(&out); err != nil {
		return nil, fmt.Errorf("compose: %w", err)
	}
	body := attach(unfoldTokens(out.Bytes()), p.files, id)
	if err := checkLines(body); err != nil {
		return nil, fmt.Errorf("compose: %w", err)
	}
	return body, nil
}

// boundary is one that the texts do not have: a field could end the part with it.
func (p parts) boundary(id string) string {
	if strings.Contains(p.text, id) || strings.Contains(p.markup, id) {
		sum := sha256.Sum256([]byte(p.text + p.markup))
		id = hex.EncodeToString(sum[:16])
	}
	return "part-" + id
}

// tokenHeaders hold one word each, which mail servers compare literally or sign (DKIM).
var tokenHeaders = []string{string(gomail.HeaderMessageID), contract.MailHeaderDedupeKey, contract.MailHeaderResendIdempotencyKey, "List-Unsubscribe"}

// unfoldTokens puts the value of each token header on the line of its name.
// go-mail keeps lines within 76 characters and so folds before a word that is
// too long for the rest of its line, even if it is the first: the line of the
// name is then empty. RFC 5322 allows that, and a mail server that joins the lines
// with a blank reads another key. A line may have 998 characters (2.1.1); a key
// has no more than [maxKey] and a domain 254.
func unfoldTokens(mail []byte) []byte {
	for _, name := range tokenHeaders {
		head := bytes.Index(mail, []byte("\r\n\r\n"))
		if at := bytes.Index(mail[:max(head, 0)], []byte("\r\n"+name+":\r\n ")); at >= 0 {
			fold := at + len("\r\n"+name+":")
			mail = slices.Delete(mail, fold, fold+len("\r\n"))
		}
	}
	return mail
}

// checkKey rejects a key that could not be sent in a header.
func checkKey(key string) error {
	if key == "" || len(key) > maxKey {
		return fmt.Errorf("dedupe key of %d characters, need 1 to %d", len(key), maxKey)
	}
	if strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("dedupe key: only printable ASCII without spaces may appear in a header")
	}
	if plain, err := new(mime.WordDecoder).DecodeHeader(key); err != nil || plain != key {
		return errors.New("dedupe key: a mail server would decode it (RFC 2047) and read another key")
	}
	return nil
}

// view is what the template of a ticket sees: one line each, bounded, without control
// characters.
type view struct {
	BookingID, Name, Event, Price string
	Seats                         []string
}

func (v view) ofTicket() map[string]any {
	return map[string]any{"BookingID": v.BookingID, "Name": v.Name, "Event": v.Event, "Price": v.Price, "Seats": listOf(v.Seats)}
}

func newView(in Rendering) view {
	v := view{BookingID: oneLine(in.BookingID), Name: oneLine(in.Data.Name), Event: oneLine(in.Data.Event)}
	v.Price = strings.TrimSpace(oneLine(in.Data.Amount) + " " + oneLine(in.Data.Currency))
	if in.Data.Amount == "" {
		v.Price = ""
	}
	for _, s := range in.Data.Seats[:min(len(in.Data.Seats), maxSeats)] {
		v.Seats = append(v.Seats, oneLine(s))
	}
	return v
}
