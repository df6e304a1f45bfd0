package targets

import (
	"maps"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// Model says which message each request must lead to. It is the harness's own model of the templates.
type Model struct {
	from           string
	smtp           bool // else a mail API gets the emails
	fallbackLocale string
	hasOldRelease  bool // which may render some of them
}

func newModel(cfg PipelineConfig, from string) *Model {
	return &Model{from: from, smtp: cfg.ResendURL == "", fallbackLocale: cfg.FallbackLocale, hasOldRelease: cfg.Release != ""}
}

// Ticket returns the email that the customer of a booking or an order must get.
func (m *Model) Ticket(booking string) *evidence.Email {
	return ticket(m.from, m.smtp, booking, m.fallbackLocale)
}

// Offers returns the versions of a campaign's email: see [evidence.Version].
func (m *Model) Offers(campaign string) (all []evidence.Email) {
	signature := evidence.TheSignature
	if m.hasOldRelease {
		signature = evidence.AnySignature
	}
	for _, d := range m.offers(campaign) {
		d.Locale = localeShown(d.Locale, m.fallbackLocale)
		all = append(all, offer(m.smtp, signature, d))
	}
	return all
}

// offers have no line break inside a paragraph if an earlier release may render them: it joins the lines.
func (m *Model) offers(campaign string) []offerData {
	all := offers(campaign)
	if m.hasOldRelease {
		for i := range all {
			all[i].Text = strings.ReplaceAll(all[i].Text, "paragraph\n", "paragraph ")
		}
	}
	return all
}

// notification returns the email or SMS that the recipient must get. The Vietnamese email has no HTML.
func (m *Model) notification(n Notification) *evidence.Email {
	if n.Template != "" {
		return m.userMessage(n)
	}
	name, code, locale := n.fields()
	w := wordingOf(localeShown(locale, m.fallbackLocale))
	subject, yours := "Code "+code+" for "+name, "your code is "+code+"."
	if w.language == "vi" {
		subject, yours = "Mã "+code+" cho "+name, "mã của bạn là "+code+"."
	}
	if n.Terms.SMS {
		return smsOf(CodeTemplate, name+": "+yours, name, code)
	}
	email := envelope(m.from, m.smtp, "", subject)
	email.Template = CodeTemplate
	email.Values = []string{name, code}
	email.Text, email.HTML = w.greeting(name)+"\n\n"+yours+"\n", []string{"lang=en", w.greeting(name), yours}
	kind := "multipart/alternative"
	if w.language == "vi" {
		email.HTML, email.Parts, kind = nil, email.Parts[:1], "text/plain"
		if m.smtp { // the fake API makes a multipart of every email
			email.Parts = nil
		}
	}
	if n.Attachment > 0 {
		file, content := n.file()
		email.Parts, kind = []string{evidence.AttachmentPart(file, pdf, content)}, "multipart/mixed"
	}
	if m.smtp {
		email.Headers["Content-Type"] = kind
	}
	return &email
}

// userMessage returns what is known of a message without its wording.
func (m *Model) userMessage(n Notification) *evidence.Email {
	email := envelope(m.from, m.smtp, "", "")
	email.Template = n.Template
	if n.Terms.SMS {
		email = *smsOf(n.Template, "")
	}
	for _, field := range slices.Sorted(maps.Keys(n.Data)) {
		email.Values = append(email.Values, scalarsOf(n.Data[field])...)
	}
	for _, file := range n.attachments() {
		email.Files = append(email.Files, evidence.FileSum(file.Content))
	}
	return &email
}
