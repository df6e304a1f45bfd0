package mail

import (
	"errors"
	"fmt"

	"mailproof/system/contract"
)

// CheckRequest returns why a message that a service asks for cannot be rendered, or nil. It reads To,
// Channel, Template, Locale, Fields and Attachments. The error names the field, and no recipient.
func (t *Templates) CheckRequest(in Rendering) error {
	if err := in.checkRecipient(); err != nil {
		return fmt.Errorf("to: %w", err)
	}
	switch {
	case in.Template == contract.TemplateTicketConfirmed:
		return fmt.Errorf("template %s is for bookings; use one of your own", in.Template)
	case t.of(in.Channel).isCampaign(in.Template):
		return fmt.Errorf("template %s shows {{.%s}}, so only a campaign may use it", in.Template, fieldUnsubscribe)
	}
	if _, err := in.files(); err != nil {
		return err
	}
	return t.check(in.Channel, in.Template, in.Locale, in.Fields)
}

// of returns the templates of a channel.
func (t *Templates) of(c contract.Channel) *Templates {
	if c == contract.SMS {
		return t.SMS()
	}
	return t
}

func (in Rendering) checkRecipient() (err error) {
	if in.Channel == contract.SMS {
		_, err = ParseNumber(in.To)
	} else {
		_, err = ParseAddress(in.To)
	}
	return err
}

func (in Rendering) files() ([]file, error) {
	if in.Channel == contract.SMS && len(in.Attachments) > 0 {
		return nil, errors.New("attachments: an SMS cannot have any")
	}
	return filesOf(in.Attachments)
}
