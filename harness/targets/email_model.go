package targets

import (
	"slices"
	"strings"
	"unicode"

	"mailproof/harness/evidence"
)

// This file says which email a request asks for. It must not use package render or its templates: a
// defect there would then be expected. Whoever changes the wording of an email changes it here too.

// ticketTemplate is the name of the ticket's template.
const ticketTemplate = "ticket-confirmed"

// wording is that of one language.
type wording struct {
	language, hello                                     string
	title, beforeEvent, afterEvent                      string
	beforeID, afterID, event, seats, paid, showThis     string
	seeHere, whyYouGetThis, toUnsubscribe, unsubscribes string
}

func wordingOf(locale string) wording {
	if l := strings.ToLower(shown(locale)); l == "vi" || strings.HasPrefix(l, "vi-") || strings.HasPrefix(l, "vi_") {
		return wording{
			language: "vi", hello: "Xin chào", title: "Xác nhận đặt vé", beforeEvent: "Xác nhận đặt vé: ",
			beforeID: "Đơn đặt vé ", afterID: " của bạn đã được xác nhận.", event: "Sự kiện", seats: "Ghế", paid: "Đã thanh toán",
			showThis: "Vui lòng xuất trình email này tại cửa vào.",
			seeHere:  "Xem tại đây", whyYouGetThis: "Bạn nhận được email này vì đã đăng ký nhận ưu đãi của chúng tôi.",
			toUnsubscribe: "Hủy đăng ký", unsubscribes: "Hủy đăng ký",
		}
	}
	return wording{
		language: "en", hello: "Hello", title: "Your ticket is confirmed", beforeEvent: "Your ticket for ", afterEvent: " is confirmed",
		beforeID: "your booking ", afterID: " is confirmed.", event: "Event", seats: "Seats", paid: "Paid",
		showThis: "Please show this mail at the entrance.",
		seeHere:  "See it here", whyYouGetThis: "You get this mail because you subscribed to our offers.",
		toUnsubscribe: "To end it", unsubscribes: "Unsubscribe",
	}
}

// localeShown returns the locale in which a built-in template is sent: the user may have set another fallback than English.
func localeShown(locale, fallback string) string {
	language, _, _ := strings.Cut(strings.ReplaceAll(strings.ToLower(shown(locale)), "_", "-"), "-")
	if language == "en" || language == "vi" {
		return locale
	}
	return fallback
}

func (w wording) greeting(name string) string {
	return strings.TrimSpace(w.hello+" "+shown(name)) + ","
}

// shown is a field as an email shows it: on one line, without invisible characters other than the
// joiners, and with at most 200 characters.
func shown(field string) string {
	text := []rune(inOneLine(field))
	if len(text) > 200 {
		text = append(text[:199], '…')
	}
	return string(text)
}

// inOneLine leaves no space for an invisible character: it may stand inside a word.
func inOneLine(text string) string {
	seen := slices.DeleteFunc([]rune(text), func(r rune) bool {
		return unicode.In(r, unicode.Cc, unicode.Cf) && !unicode.IsSpace(r) && !unicode.Is(unicode.Join_Control, r)
	})
	return strings.Join(strings.Fields(string(seen)), " ")
}

// details returns the lines of a ticket, each a label and a value.
func (w wording) details(e entered) [][2]string {
	seats, price := make([]string, len(e.seats)), ""
	for i, seat := range e.seats {
		seats[i] = shown(seat)
	}
	if e.amount != "" {
		price = e.amount + " " + e.currency
	}
	all := [][2]string{{w.event, shown(e.event)}, {w.seats, strings.Join(seats, ", ")}, {w.paid, price}}
	return slices.DeleteFunc(all, func(line [2]string) bool { return line[1] == "" })
}

// values are all that the template of a booking's ticket gets.
func (e entered) values(booking string) []string {
	return []string{booking, inOneLine(e.name), inOneLine(e.event), strings.Join(e.seats, " "), e.amount, e.currency}
}

func ticket(from string, smtp bool, booking, fallback string) *evidence.Email {
	e := enteredFor(booking)
	w := wordingOf(localeShown(e.locale, fallback))
	subject, confirmed := w.title, w.beforeID+booking+w.afterID
	if e.event != "" {
		subject = w.beforeEvent + shown(e.event) + w.afterEvent
	}
	m := envelope(from, smtp, e.name, shown(subject))
	m.Template = ticketTemplate
	m.Values = e.values(booking)
	m.Text, m.HTML = w.greeting(e.name)+"\n\n"+confirmed+"\n", []string{"lang=" + w.language, w.title, w.greeting(e.name), confirmed}
	for _, line := range w.details(e) {
		m.Text, m.HTML = m.Text+"\n"+line[0]+": "+line[1], append(m.HTML, line[0], line[1])
	}
	m.Text, m.HTML = m.Text+"\n\n"+w.showThis+"\n", append(m.HTML, w.showThis)
	return &m
}

func offer(smtp bool, signature string, d offerData) evidence.Email {
	unsubscribe := "https://example.test/unsubscribe?key=" + evidence.TheKeyInURL + signature
	w, m := wordingOf(d.Locale), envelope(ticketsSender, smtp, d.Name, d.Headline)
	m.Headers["List-Unsubscribe"], m.Headers["List-Unsubscribe-Post"] = "<"+unsubscribe+">", "List-Unsubscribe=One-Click"
	m.Template = offerTemplate
	m.Values = []string{inOneLine(d.Name), inOneLine(d.Headline), inOneLine(d.Text), d.Link}
	blocks := []string{w.greeting(d.Name)}
	m.HTML = []string{"lang=" + w.language, d.Headline, d.Headline, w.greeting(d.Name)}
	afterEmpty := true
	for line := range strings.Lines(d.Text) {
		switch line = inOneLine(line); {
		case line == "":
		case afterEmpty:
			blocks, m.HTML = append(blocks, line), append(m.HTML, line)
		default:
			blocks[len(blocks)-1] += "\n" + line
			m.HTML = append(m.HTML, line)
		}
		afterEmpty = line == ""
	}
	if d.Link != "" {
		blocks, m.HTML = append(blocks, w.seeHere+": "+d.Link), append(m.HTML, "["+d.Link+"]"+w.seeHere)
	}
	m.Text = strings.Join(blocks, "\n\n") + "\n\n--\n" + w.whyYouGetThis + "\n" + w.toUnsubscribe + ": " + unsubscribe + "\n"
	m.HTML = append(m.HTML, w.whyYouGetThis+" ["+unsubscribe+"]"+w.unsubscribes)
	return m
}

// envelope is what all emails have. A mail API gets no name of the recipient, and arranges the parts itself.
func envelope(from string, smtp bool, name, subject string) evidence.Email {
	m := evidence.Email{
		Parts: []string{"text/plain; charset=utf-8", "text/html; charset=utf-8"},
		Headers: map[string]string{
			"From": from, "To": evidence.TheRecipient, "Subject": subject, "Auto-Submitted": "auto-generated", "X-Dedupe-Key": evidence.TheKey,
			"Cc": "", "Bcc": "", "Reply-To": "", "List-Unsubscribe": "", "List-Unsubscribe-Post": "",
		},
	}
	if !smtp {
		return m
	}
	m.Headers["Resend-Idempotency-Key"], m.Headers["Mime-Version"], m.Headers["Content-Type"] = evidence.TheKey, "1.0", "multipart/alternative"
	if name != "" { // not every reader of headers can decode a backslash in a name
		m.Headers["To"] = strings.ReplaceAll(shown(name), `\`, "/") + " <" + evidence.TheRecipient + ">"
	}
	return m
}
