package dialect

import (
	"regexp"
	"strings"
)

const (
	// mailgunVariablesHeader stands for the field recipient-variables. No recipient gets it.
	mailgunVariablesHeader = "X-Mailgun-Recipient-Variables"
	// mailgunPlaceholder begins each placeholder.
	mailgunPlaceholder = "%recipient"
)

var mailgunVariable = regexp.MustCompile(`%recipient\.([^%\s]+)%`)

// mailgunBatch makes an email for each address of to. Those of cc and bcc get every one of them.
func mailgunBatch(r *request, m *Message, text string) ([]*Message, *failure) {
	byAddress, problem := r.readVariables("recipient-variables", text)
	if problem != nil {
		return nil, problem
	}
	if len(m.To)*(1+len(m.Cc)+len(m.Bcc)) > 10*mailgunRecipients {
		return nil, r.invalid("too many copies: every address of cc and bcc gets one for every address of to")
	}
	m.Headers.Del(mailgunVariablesHeader)
	raw := &rawTemplate{placeholder: mailgunPlaceholder, omitted: mailgunVariablesHeader}
	raw.read(string(m.raw), 0)
	dataSize := len(m.data.String())
	var all []*Message
	for _, to := range m.To {
		own, ok := byAddress[bare(to)].(map[string]any)
		if !ok {
			own, _ = byAddress[to].(map[string]any)
		}
		if !r.room.takeCopy(m) || !r.room.take(dataSize+len(m.raw)) {
			break
		}
		fill := mailgunFiller(r, to, own)
		one := *m
		one.To = []string{to}
		one.From = fill(m.From)
		one.Headers = fill.headers(m.Headers)
		fill.content(&one)
		if m.template != "" {
			common, _ := fill.data(map[string]any(m.data)).(map[string]any)
			one.data = variables(own).over(common)
		}
		if m.raw != nil {
			one.raw = raw.write(fill)
		}
		all = append(all, &one)
	}
	return all, nil
}

func mailgunFiller(r *request, to string, own variables) filler {
	values := r.byPattern(mailgunVariable, own)
	address := r.byName(variables{"%recipient%": to, "%recipient_email%": bare(to)})
	return func(text string) string {
		if !strings.Contains(text, mailgunPlaceholder) {
			return text
		}
		return address(values(text))
	}
}
