package targets

import (
	"strings"

	"mailproof/harness/evidence"
)

// As email_model.go, for SMS and for the messages of the folder templates.

func smsOf(template, text string, values ...string) *evidence.Email {
	return &evidence.Email{Headers: map[string]string{"From": smsSender}, Text: text, Template: evidence.SMSTemplate(template), Values: values}
}

func ticketSMS(booking, fallback string) *evidence.Email {
	e := enteredFor(booking)
	w := wordingOf(localeShown(e.locale, fallback))
	lines := []string{"Your booking " + booking + " is confirmed."}
	if w.language == "vi" {
		lines[0] = "Đơn đặt vé " + booking + " đã được xác nhận."
	}
	for _, line := range w.details(e) {
		lines = append(lines, line[0]+": "+line[1])
	}
	return smsOf(ticketTemplate, strings.Join(lines, "\n"), e.values(booking)...)
}

// notification returns the email or SMS that the recipient must get. The Vietnamese email has no HTML.
func (p *Pipeline) notification(n Notification) *evidence.Email {
	if n.Template != "" {
		return p.userMessage(n)
	}
	name, code, locale := n.fields()
	w := wordingOf(localeShown(locale, p.cfg.FallbackLocale))
	subject, yours := "Code "+code+" for "+name, "your code is "+code+"."
	if w.language == "vi" {
		subject, yours = "Mã "+code+" cho "+name, "mã của bạn là "+code+"."
	}
	if n.Terms.SMS {
		return smsOf(CodeTemplate, name+": "+yours, name, code)
	}
	smtp := p.cfg.ResendURL == ""
	m := envelope(p.Desk().from, smtp, "", subject)
	m.Template = CodeTemplate
	m.Values = []string{name, code}
	m.Text, m.HTML = w.greeting(name)+"\n\n"+yours+"\n", []string{"lang=en", w.greeting(name), yours}
	kind := "multipart/alternative"
	if w.language == "vi" {
		m.HTML, m.Parts, kind = nil, m.Parts[:1], "text/plain"
		if smtp { // the fake API makes a multipart of every email
			m.Parts = nil
		}
	}
	if n.Attachment > 0 {
		file, content := n.file()
		m.Parts, kind = []string{evidence.AttachmentPart(file, pdf, content)}, "multipart/mixed"
	}
	if smtp {
		m.Headers["Content-Type"] = kind
	}
	return &m
}
