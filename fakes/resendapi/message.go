package resendapi

import (
	"net/textproto"

	"mailproof/fakes/internal/dialect"
)

// message is the email as the writer of all providers takes it. It has no Bcc, like the email that a recipient gets.
func (m *mail) message() *dialect.Message {
	out := &dialect.Message{
		From: m.From, To: m.To, Cc: m.Cc, ReplyTo: m.ReplyTo, Subject: m.Subject, Text: m.Text, HTML: m.HTML,
		Headers: make(textproto.MIMEHeader, len(m.Headers)),
	}
	for name, value := range m.Headers {
		out.Headers[name] = []string{value} // Set would change the name's spelling
	}
	for _, a := range m.Attachments {
		out.Attachments = append(out.Attachments, a.file())
	}
	if m.Template != nil {
		out.SetTemplate(m.Template.ID, m.Template.Variables)
	}
	return out
}

// title is the subject in the ledger.
func (m *mail) title() string {
	out := dialect.Message{Subject: m.Subject}
	if m.Template != nil {
		out.SetTemplate(m.Template.ID, m.Template.Variables)
	}
	return out.Title()
}
