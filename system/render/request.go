package render

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/provider"
)

// CheckRequest returns why a message that a service asks for cannot be rendered, or nil. It reads To,
// Channel, Template, Locale, Fields, Name, ReplyTo and Attachments. The error names the field, and no recipient.
// It is a [TemplateMismatchError] if other templates might accept the message.
func (t *Templates) CheckRequest(in Rendering) error {
	_, err := t.checkRequest(in)
	return err
}

// Checked is [Templates.CheckRequest] for a message that is rendered next. The result keeps the texts that the check
// has made, so its Fields must not be changed.
func (t *Templates) Checked(in Rendering) (_ Rendering, err error) {
	in.checked, err = t.checkRequest(in)
	return in, err
}

func (t *Templates) checkRequest(in Rendering) (*checkedParts, error) {
	in.To = in.recipient()
	if err := in.checkRecipient(); err != nil {
		return nil, fmt.Errorf("to: %w", err)
	}
	switch {
	case len(t.of(in.Channel).all()[in.Template]) == 0:
		return nil, &TemplateMismatchError{t.noSuchRequest(in)}
	case in.Template == contract.TemplateTicketConfirmed:
		return nil, fmt.Errorf("template %s is for bookings; use one of your own", in.Template)
	case t.of(in.Channel).isCampaign(in.Template):
		return nil, fmt.Errorf("template %s shows {{.%s}}, so only a campaign may use it", in.Template, fieldUnsubscribe)
	}
	x, err := in.extras()
	if err != nil {
		return nil, err
	}
	if err := address.CheckCharacters(x.replyTo.address); err != nil {
		return nil, fmt.Errorf("reply_to: %w: %w", provider.ErrAddress, err)
	}
	p, err := t.check(in.Channel, in.Template, in.Locale, in.Fields)
	if err != nil {
		return nil, &TemplateMismatchError{t.of(in.Channel).withoutFolder(in.Template, err)}
	}
	if err := checkImages(x.files, p.markup); err != nil {
		return nil, &TemplateMismatchError{err}
	}
	return p, nil
}

// noSuchRequest suggests only the templates that a request may use.
func (t *Templates) noSuchRequest(in Rendering) error {
	own, kind, file := t.of(in.Channel), "", "txt"
	if in.Channel == contract.SMS {
		kind, file = " for SMS", "sms"
	}
	usable := slices.DeleteFunc(own.Names(), func(name string) bool { return name == contract.TemplateTicketConfirmed || own.isCampaign(name) })
	advice := "add a file NAME.LOCALE." + file + " to the folder of the templates"
	if len(usable) > 0 {
		advice += ", or use one of: " + strings.Join(usable, ", ")
	}
	return fmt.Errorf("there is no template %.100q%s; %s", in.Template, kind, advice)
}

// withoutFolder keeps the server's paths from a caller.
func (t *Templates) withoutFolder(name string, err error) error {
	text := err.Error()
	for _, tr := range t.all()[name] {
		for _, f := range tr.files {
			for _, path := range append([]string{f.path}, f.sharedPaths...) {
				text = strings.ReplaceAll(text, path, filepath.Base(path))
			}
		}
	}
	return errors.New(text)
}

// of returns the templates of a channel.
func (t *Templates) of(c contract.Channel) *Templates {
	if c == contract.SMS {
		return t.SMS()
	}
	return t
}

// recipient is To without what a paste has left around an address.
func (in Rendering) recipient() string {
	if in.Channel == contract.SMS {
		return in.To
	}
	return address.Trim(in.To)
}

func (in Rendering) checkRecipient() (err error) {
	if in.Channel == contract.SMS {
		_, err = provider.ParseNumber(in.To)
	} else {
		_, err = provider.ParseAddress(in.To)
	}
	return err
}

// extras are the parts of an email that no template makes.
type extras struct {
	to, replyTo   mailbox // to has a name only in a request
	files, images []file
}

func (in Rendering) extras() (x extras, err error) {
	switch isSMS := in.Channel == contract.SMS; {
	case isSMS && len(in.Attachments) > 0:
		return x, errors.New("attachments: an SMS cannot have any")
	case isSMS && in.Name != "":
		return x, errors.New("name: an SMS has no place for it; pass it in data")
	case isSMS && in.ReplyTo != "":
		return x, errors.New("reply_to: an SMS cannot have one")
	}
	x.to = mailbox{oneLine(in.Name), address.Punycode(in.To)}
	if x.replyTo, err = parseReplyTo(in.ReplyTo); err != nil {
		return x, fmt.Errorf("reply_to: %w", err)
	}
	x.files, err = filesOf(in.Attachments)
	return x, err
}
