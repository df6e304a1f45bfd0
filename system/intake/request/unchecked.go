package request

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/mail"
)

// Checking returns a function that renders a row as render does. It first applies the checks of a POST to a request
// that an application has written in its own transaction.
func (s *Service) Checking(render func(delivery.Row) ([]byte, error)) func(delivery.Row) ([]byte, error) {
	return func(row delivery.Row) ([]byte, error) {
		if !row.Unchecked || !contract.IsRequestKey(row.DedupeKey) {
			return render(row)
		}
		if err := s.checkRow(row); err != nil {
			if !isTemplateMismatch(err) { // else an [Admission] decides, and counts it
				s.cfg.Metrics.Request(outcomeInvalid)
			}
			return nil, err
		}
		s.cfg.Metrics.Request(outcomeAccepted)
		return render(row)
	}
}

func isTemplateMismatch(err error) bool {
	_, is := errors.AsType[*mail.TemplateMismatchError](err)
	return is
}

// checkRow returns why a POST of the row's request would be refused. The claim and the sweeper look after its expiry.
func (s *Service) checkRow(row delivery.Row) error {
	var p contract.RequestPayload
	if err := json.Unmarshal(row.Payload, &p); err != nil {
		return fmt.Errorf("payload: %w", err)
	}
	key, _, _ := strings.Cut(strings.TrimPrefix(row.DedupeKey, contract.RequestKey("")), ":resend:")
	r := contract.Request{
		Key: key, To: row.Recipient, Channel: row.Channel, Attachments: row.Attachments,
		Template: p.Template, Data: p.Data, Locale: p.Recipient.Locale, Name: p.Name, ReplyTo: p.ReplyTo,
	}
	if err := r.Validate(); err != nil {
		return err
	}
	return s.check(r)
}
