package worker

import (
	"encoding/json"
	"fmt"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/provider"
	"mailproof/system/render"
)

// Renderer makes an email's bytes from its row. The email's date is the time of the first claim, so that a second
// rendering of a row whose bytes were not stored in time gives the same email.
func Renderer(render func(render.Rendering) (provider.Message, error)) func(delivery.Row) ([]byte, error) {
	return func(row delivery.Row) ([]byte, error) {
		in, err := RenderingOf(row)
		if err != nil {
			return nil, err
		}
		m, err := render(in)
		return m.Bytes, err
	}
}

// RenderingOf decodes a row's payload according to its type.
func RenderingOf(row delivery.Row) (render.Rendering, error) {
	in, err := decodeRow(row)
	if err != nil {
		return in, fmt.Errorf("payload of %s: %w", row.DedupeKey, err)
	}
	return in, nil
}

func decodeRow(row delivery.Row) (render.Rendering, error) {
	in := render.Rendering{
		Template: contract.TemplateTicketConfirmed, DedupeKey: row.DedupeKey, BookingID: row.BookingID, To: row.Recipient, Date: row.CreatedAt,
		Channel:    row.Channel,
		ResendNote: row.HasResendNote(),
		Unchecked:  row.Unchecked && contract.IsRequestKey(row.DedupeKey),
	}
	if row.FirstClaimedAt != nil {
		in.Date = *row.FirstClaimedAt
	}
	if contract.IsRequestKey(row.DedupeKey) && row.Type != contract.TicketConfirmation {
		return requested(row, in)
	}
	if row.Type != contract.Marketing {
		return in, json.Unmarshal(row.Payload, &in.Data)
	}
	m, err := contract.DecodeCampaignMail(row.Payload)
	in.Template, in.Campaign = m.Template, m.Data
	in.UnsubscribeURL = m.UnsubscribeURL
	return in, err
}

func requested(row delivery.Row, in render.Rendering) (render.Rendering, error) {
	var p contract.RequestPayload
	if err := json.Unmarshal(row.Payload, &p); err != nil {
		return in, err
	}
	if len(row.Attachments) != p.Attachments {
		return in, fmt.Errorf("%d of its %d attachments are stored", len(row.Attachments), p.Attachments)
	}
	in.Template, in.Fields, in.Locale, in.Attachments = p.Template, p.Data, p.Recipient.Locale, row.Attachments
	in.Name, in.ReplyTo = p.Name, p.ReplyTo
	return in, nil
}
