package render

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"mailproof/system/contract"
)

// Content is what a reader sees of an email. HTML is empty for a template that has none.
type Content struct{ Subject, Text, HTML string }

// Content renders the words of an email, without headers. The images of the folder are data: URLs, which a browser shows.
func (r *Renderer) Content(in Rendering) (Content, error) {
	p, err := r.parts(in)
	for _, image := range p.folderImages {
		dataURL := "data:" + image.ContentType + ";base64," + base64.StdEncoding.EncodeToString(image.Content)
		p.markup = strings.ReplaceAll(p.markup, image.mark, dataURL)
	}
	return Content{Subject: p.subject, Text: p.text, HTML: p.markup}, err
}

// Sample reads data as the service gets it for this template: a booking for the ticket, the "data" of a
// recipient for a campaign, else the fields. It refuses data that does not fit. The caller sets To and Date.
func (t *Templates) Sample(name, locale string, data []byte) (Rendering, error) {
	return t.SampleFor(contract.Email, name, locale, data)
}

// SampleFor is [Templates.Sample] for one channel.
func (t *Templates) SampleFor(c contract.Channel, name, locale string, data []byte) (Rendering, error) {
	in := Rendering{Template: name, DedupeKey: "preview", Locale: locale, Channel: c}
	text, err := decodeText(data)
	if err != nil {
		return in, fmt.Errorf("data: line %w", err)
	}
	if _, err := contract.Fields(text).Decode(); err != nil {
		return in, err
	}
	dec := json.NewDecoder(bytes.NewBufferString(text))
	dec.DisallowUnknownFields()
	switch {
	case name == contract.TemplateTicketConfirmed:
		booking := struct {
			ID string `json:"id"`
			contract.EventData
		}{ID: "b1"}
		if err := dec.Decode(&booking); err != nil {
			return in, fmt.Errorf("data: %w; a booking has the texts id, name, locale, event, amount and currency, and the list seats", err)
		}
		in.BookingID, in.Data = booking.ID, booking.EventData
		return in, nil
	case t.of(c).isCampaign(name):
		if err := dec.Decode(&in.Campaign); err != nil {
			return in, fmt.Errorf("data: %w; a campaign has the texts headline, text, name, locale and link, and the object fields", err)
		}
		return in, t.checkCampaign(name, in.WantedLocale(), in.Campaign)
	}
	in.Fields = contract.Fields(text)
	_, err = t.check(c, name, locale, in.Fields)
	return in, err
}
