package render

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"mailproof/system/contract"
	"mailproof/system/platform/plaintext"
)

const (
	maxParagraph  = 2000 // runes
	maxParagraphs = 20
)

// fieldUnsubscribe makes a template one for campaigns. Its emails can be unsubscribed from; no other email can.
const fieldUnsubscribe = "Unsubscribe"

// unsubscribeURL checks where a marketing email is unsubscribed from. RFC 8058
// 3.1 asks for https; http at a loopback address serves a trial on one machine.
func unsubscribeURL(raw, domain string) (*url.URL, error) {
	if raw == "" {
		raw = "https://" + domain + "/unsubscribe"
	}
	u, err := url.Parse(raw)
	if err != nil || u.Scheme != "https" && !isLocalHTTP(u) || u.Host == "" || u.User != nil {
		return nil, errors.New("the address to unsubscribe at must be https://…")
	}
	return u, nil
}

func isLocalHTTP(u *url.URL) bool {
	return u.Scheme == "http" && net.ParseIP(u.Hostname()).IsLoopback()
}

// LinkSigner signs the link to unsubscribe of the email with this key.
type LinkSigner interface {
	Sign(dedupeKey string) string
}

// unsubscribe is the address that ends the subscription of one email's recipient:
// its key says which campaign and, as a hash, who (RFC 8058 3.1).
func (r *Renderer) unsubscribe(in Rendering) (string, error) {
	u := *r.unsubscribeAt
	if in.UnsubscribeURL != "" {
		stored, err := unsubscribeURL(in.UnsubscribeURL, r.domain)
		if err != nil {
			return "", err
		}
		u = *stored
	}
	q := u.Query()
	q.Set("key", in.DedupeKey)
	if r.signer != nil {
		q.Set("sig", r.signer.Sign(in.DedupeKey))
	}
	u.RawQuery = q.Encode()
	return u.String(), nil
}

// listHeaders let the recipient of a marketing email unsubscribe with one click (RFC 2369 3.2, RFC
// 8058 3.1), as large mail providers require of bulk senders. A ticket has none.
func (p parts) listHeaders() [][2]string {
	if p.unsubscribe == "" {
		return nil
	}
	return [][2]string{
		{"List-Unsubscribe", "<" + p.unsubscribe + ">"},
		{"List-Unsubscribe-Post", "List-Unsubscribe=One-Click"},
	}
}

// campaignFields returns what a marketing template sees. Headline and Paragraphs are missing if they
// are empty, so that a template that shows them fails.
func campaignFields(template string, d contract.CampaignData, unsubscribe string) (map[string]any, error) {
	if err := validCampaign(template, d); err != nil {
		return nil, err
	}
	fields, err := decodeFields(d.Fields)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"Name", "Headline", "Paragraphs", "Link", fieldUnsubscribe} {
		if fields[name] != nil {
			return nil, fmt.Errorf("data.fields has %s, which is the name of a built-in field", name)
		}
	}
	fields["Name"], fields["Link"], fields[fieldUnsubscribe] = oneLine(d.Name), plaintext.Visible(d.Link), unsubscribe
	if headline := oneLine(d.Headline); headline != "" {
		fields["Headline"] = headline
	}
	var shown list
	for _, p := range paragraphs(d.Text) {
		shown = append(shown, plaintext.Shorten(p, maxParagraph))
	}
	if len(shown) > 0 {
		fields["Paragraphs"] = shown[:min(len(shown), maxParagraphs)]
	}
	return fields, nil
}

// validCampaign asks for a headline and a text only for the offer: another template may have its own words.
func validCampaign(template string, d contract.CampaignData) error {
	if template != contract.TemplateOffer {
		d.Headline, d.Text = d.Headline+".", d.Text+"."
	}
	return d.Validate()
}

// CheckCampaign returns an error if a campaign cannot use the template, or if one recipient's data is
// invalid, too long, or lacks a field that the template shows. Fields that it does not show are allowed.
func (t *Templates) CheckCampaign(name string, d contract.CampaignData) error {
	return t.checkCampaign(name, d.Locale, d)
}

func (t *Templates) checkCampaign(name, locale string, d contract.CampaignData) error {
	if !t.isCampaign(name) {
		return fmt.Errorf("%.100q is no template that shows {{.%s}}; use one of: %s", name, fieldUnsubscribe, strings.Join(t.Campaigns(), ", "))
	}
	tr, err := t.find(name, locale)
	if err != nil {
		return err
	}
	fields, err := campaignFields(name, d, "https://example.test/unsubscribe")
	if err != nil {
		return err
	}
	if err := CheckCampaign(d); err != nil {
		return err
	}
	// A list has up to millions of lines, and the built-in files need nothing but these two fields.
	if fields["Headline"] != nil && fields["Paragraphs"] != nil && !slices.ContainsFunc(tr.files, func(f parsedFile) bool { return !f.builtIn }) {
		return nil
	}
	_, err = tr.execute(fields)
	return err
}

// CheckCampaign returns an error for the first field that is too long for an
// email, so that the campaign's author learns of it before its readers do. The
// error holds no value of a field.
func CheckCampaign(d contract.CampaignData) error {
	for _, f := range []struct{ name, value string }{{"headline", d.Headline}, {"name", d.Name}} {
		if n := utf8.RuneCountInString(plaintext.Words(plaintext.Visible(f.value))); n > maxField {
			return fmt.Errorf("data.%s has %d characters, an email shows %d", f.name, n, maxField)
		}
	}
	shown := paragraphs(d.Text)
	for i, p := range shown {
		if n := len([]rune(p)); n > maxParagraph {
			return fmt.Errorf("paragraph %d of data.text has %d characters, an email shows %d", i+1, n, maxParagraph)
		}
	}
	if len(shown) > maxParagraphs {
		return fmt.Errorf("data.text has %d paragraphs, an email shows %d", len(shown), maxParagraphs)
	}
	return nil
}
