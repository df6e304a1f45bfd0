package render

import (
	"cmp"
	"fmt"
	"log/slog"
	netmail "net/mail"
	"net/url"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/platform/plaintext"
	"mailproof/system/provider"
)

const maxField = 200 // runes of a subject, a headline, or a name in a header

// RendererConfig names the sender.
type RendererConfig struct {
	From string // see [ParseFrom]; its domain is that of the Message-IDs
	// UnsubscribeURL is where the recipient of a marketing email ends the
	// subscription, https. It is for a preview, and for the emails that an earlier release has
	// queued: see [Rendering.UnsubscribeURL]. Without it they link to /unsubscribe at the domain of From.
	UnsubscribeURL string
	Signer         LinkSigner // nil: the links to unsubscribe have no signature
	Templates      *Templates // nil: the built-in ones
	// Log gets a warning for each message that is rendered with a flaw, such as a spoilt style, for which
	// [Templates.Check] refuses a new one. It may be nil.
	Log *slog.Logger
}

// Renderer makes the bytes of an email. The same input gives the same bytes: the
// Message-ID and the MIME boundary derive from the dedupe key, and the date is
// part of the input.
type Renderer struct {
	from, fromName, domain string
	fromHeader             string
	unsubscribeAt          *url.URL
	signer                 LinkSigner
	templates              *Templates
	log                    *slog.Logger
}

// NewRenderer checks the sender and the address to unsubscribe at.
func NewRenderer(cfg RendererConfig) (*Renderer, error) {
	name, address, err := ParseFrom(cfg.From)
	if err != nil {
		return nil, fmt.Errorf("renderer: sender: %w", err)
	}
	_, domain, _ := strings.CutLast(address, "@")
	r := &Renderer{from: address, fromName: name, domain: domain, templates: cfg.Templates, signer: cfg.Signer}
	r.log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	r.fromHeader = (&netmail.Address{Name: name, Address: address}).String()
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
	// Name and ReplyTo are those of a [contract.Request].
	Name, ReplyTo string
	// MessageID is the part of the Message-ID before the @; empty: a hash of DedupeKey. TrackingHeaders
	// are names and values in printable ASCII, by which a bounce finds its email. Resend's API gets neither.
	MessageID       string
	TrackingHeaders [][2]string
	// UnsubscribeURL is the one that a marketing email was accepted with; empty: that of the renderer.
	UnsubscribeURL string
	// Unchecked marks a request that an application has written in its own transaction: see [Templates.Checked].
	Unchecked bool

	checked *checkedParts
}

// checkedParts are what the check of a request has rendered, and with which translation.
type checkedParts struct {
	parts
	by *translation
}

// WantedLocale is the locale that the reader asked for, or "".
func (in Rendering) WantedLocale() string {
	return cmp.Or(in.Locale, in.Campaign.Locale, in.Data.Locale)
}

// TemplateMismatchError says that the templates do not fit a request or a campaign's email: a template is missing,
// or a field. Each message is rendered before it is accepted, so if an accepted one gets this error, the process that
// accepted it had other templates. A ticket's template and fields are always there, so a ticket never gets it.
type TemplateMismatchError struct{ Err error }

func (e *TemplateMismatchError) Error() string { return e.Err.Error() }
func (e *TemplateMismatchError) Unwrap() error { return e.Err }

// Render makes the email. Each error is a [provider.PermanentError]: the same row would
// fail in the same way at this renderer's next attempt (AC5). It may wrap a [TemplateMismatchError].
func (r *Renderer) Render(in Rendering) (provider.Message, error) { return r.render(in, r.compose) }

func (r *Renderer) render(in Rendering, compose func(Rendering, parts) ([]byte, error)) (provider.Message, error) {
	in.To = in.recipient()
	body, err := r.body(in, compose)
	if err != nil {
		return provider.Message{}, &provider.PermanentError{Failure: provider.Failure{Stage: provider.StageRender, Err: err}}
	}
	return provider.Message{From: r.from, To: in.To, IdempotencyKey: in.DedupeKey, Bytes: body}, nil
}

func (r *Renderer) body(in Rendering, compose func(Rendering, parts) ([]byte, error)) ([]byte, error) {
	if err := in.checkRecipient(); err != nil {
		return nil, err
	}
	if err := provider.CheckKey(in.DedupeKey); err != nil {
		return nil, err
	}
	p, err := r.parts(in)
	if err != nil && in.Template != contract.TemplateTicketConfirmed {
		return nil, &TemplateMismatchError{err}
	}
	if err != nil {
		return nil, err
	}
	if p.extras, err = in.extras(); err != nil {
		return nil, err
	}
	if in.Channel == contract.SMS {
		return []byte(p.text), nil
	}
	p.images, p.files = splitImages(p.files, p.markup)
	return compose(in, p.withFolderImages())
}

// parts are the results of the templates. They are the same for every transport.
type parts struct {
	name, subject, text, markup string
	unsubscribe                 string // "" unless it is a marketing email
	extras

	folderImages []folderImage // those whose marks markup may have
	common       encodedLines
}

func (r *Renderer) parts(in Rendering) (parts, error) {
	tr, err := r.templates.of(in.Channel).find(in.Template, in.WantedLocale())
	if err != nil {
		return parts{}, err
	}
	p, err := r.fill(tr, in)
	p.folderImages = tr.images
	if err == nil && in.ResendNote {
		locale, _ := r.templates.of(in.Channel).Locale(in.Template, in.WantedLocale())
		p = tr.withNote(p, locale)
	}
	return p, err
}

// fill executes the template, unless the check of the request has done so.
func (r *Renderer) fill(tr *translation, in Rendering) (p parts, err error) {
	if in.checked != nil && in.checked.by == tr {
		return in.checked.parts, nil
	}
	var unsubscribe string
	if r.templates.of(in.Channel).isCampaign(in.Template) {
		unsubscribe, err = r.unsubscribe(in)
		if err != nil {
			return parts{}, err
		}
	}
	fields, name, err := in.fields(unsubscribe)
	if err != nil {
		return parts{}, fmt.Errorf("template %s: %w", in.Template, err)
	}
	p, err = r.execute(tr, fields, in.DedupeKey)
	if err != nil && in.Channel == contract.SMS && in.Template == contract.TemplateTicketConfirmed {
		p, err = r.executeShortened(tr, in, err)
	}
	p.name, p.unsubscribe = name, unsubscribe
	return p, err
}

// execute renders a message that is already accepted, so a flaw is only logged: see [rules].
func (r *Renderer) execute(tr *translation, fields map[string]any, dedupeKey string) (parts, error) {
	p, flaw := tr.execute(fields)
	if flaw == nil {
		return p, nil
	}
	p, err := tr.lenient.execute(fields)
	if err == nil {
		r.log.Warn("message rendered with a flaw", "dedupe_key", dedupeKey, "error", flaw)
	}
	return p, err
}

// fields returns what the template sees, and the name of the recipient.
func (in Rendering) fields(unsubscribe string) (fields map[string]any, name string, err error) {
	switch {
	case in.Template == contract.TemplateTicketConfirmed:
		return newView(in).ofTicket(), oneLine(in.Data.Name), nil
	case unsubscribe != "":
		fields, err = campaignFields(in.Template, in.Campaign, unsubscribe)
		return fields, oneLine(in.Campaign.Name), err
	case in.Campaign != contract.CampaignData{}: // the file was changed while the campaign waited
		return nil, "", fmt.Errorf("it does not show {{.%s}}, so no campaign may use it", fieldUnsubscribe)
	}
	fields, err = decodeFields(in.Fields)
	return fields, "", err
}

// view is what the template of a ticket sees: one line each, without control characters.
type view struct {
	BookingID, Name, Event, Price string
	Seats                         []string
}

func (v view) ofTicket() map[string]any {
	return map[string]any{"BookingID": v.BookingID, "Name": v.Name, "Event": v.Event, "Price": v.Price, "Seats": listOf(v.Seats)}
}

func newView(in Rendering) view {
	v := view{BookingID: plaintext.Line(in.BookingID), Name: plaintext.Line(in.Data.Name), Event: plaintext.Line(in.Data.Event)}
	v.Price = strings.TrimSpace(plaintext.Line(in.Data.Amount) + " " + plaintext.Line(in.Data.Currency))
	if in.Data.Amount == "" {
		v.Price = ""
	}
	for _, s := range in.Data.Seats {
		v.Seats = append(v.Seats, plaintext.Line(s))
	}
	return v
}
