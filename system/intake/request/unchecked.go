package request

import (
	"cmp"
	"errors"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/worker"
	"mailproof/system/provider"
	"mailproof/system/render"
)

// Checking returns a function that renders as renderIt does. It first applies the checks of a POST to a request
// that an application has written in its own transaction.
func (s *Service) Checking(renderIt func(render.Rendering) (provider.Message, error)) func(render.Rendering) (provider.Message, error) {
	return func(in render.Rendering) (provider.Message, error) {
		if !in.Unchecked {
			return renderIt(in)
		}
		in, err := s.checked(in)
		if err != nil {
			if !isTemplateMismatch(err) { // else an [Admission] decides, and counts it
				s.cfg.Metrics.Request(outcomeInvalid)
			}
			return provider.Message{}, err
		}
		s.cfg.Metrics.Request(outcomeAccepted)
		return renderIt(in)
	}
}

func isTemplateMismatch(err error) bool {
	_, is := errors.AsType[*render.TemplateMismatchError](err)
	return is
}

// checkRow returns why a POST of the row's request would be refused. The claim and the sweeper look after its expiry.
func (s *Service) checkRow(row delivery.Row) error {
	in, err := worker.RenderingOf(row)
	if err != nil {
		return err
	}
	_, err = s.checked(in)
	return err
}

// checked is [render.Templates.Checked] with the other checks of a POST.
func (s *Service) checked(in render.Rendering) (render.Rendering, error) {
	key, _, _ := strings.Cut(strings.TrimPrefix(in.DedupeKey, contract.RequestKey("")), ":resend:")
	r := contract.Request{
		Key: key, To: in.To, Channel: in.Channel, Attachments: in.Attachments,
		Template: in.Template, Data: in.Fields, Locale: in.Locale, Name: in.Name, ReplyTo: in.ReplyTo,
	}
	if err := cmp.Or(r.Validate(), s.checkChannel(r.Channel)); err != nil {
		return in, err
	}
	return s.cfg.Templates.Checked(in)
}
