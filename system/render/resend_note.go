package render

import (
	"fmt"
	"strings"

	"mailproof/system/platform/plaintext"
	"mailproof/system/provider"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// noteTemplate is the {{define}} with which a .txt or .sms file words the note itself.
const noteTemplate = "resend-note"

// notes are model-written, by language. Each fits an email and an SMS.
var notes = map[string]string{
	"ar":      "نرسل هذه الرسالة مرة أخرى. إذا كانت قد وصلتك من قبل، يُرجى تجاهلها.",
	"de":      "Wir senden diese Nachricht erneut. Falls Sie sie schon erhalten haben, ignorieren Sie sie bitte.",
	"en":      "We are sending this message again. If you already have it, please ignore this one.",
	"es":      "Le enviamos este mensaje de nuevo. Si ya lo ha recibido, puede ignorarlo.",
	"fr":      "Nous vous renvoyons ce message. Si vous l'avez déjà reçu, merci de l'ignorer.",
	"id":      "Kami mengirim ulang pesan ini. Jika Anda sudah menerimanya, abaikan saja.",
	"it":      "Inviamo di nuovo questo messaggio. Se lo ha già ricevuto, può ignorarlo.",
	"ja":      "このメッセージは再送です。すでに受信されている場合は、破棄してください。",
	"ko":      "이 메시지는 다시 보내 드리는 것입니다. 이미 받으셨다면 무시해 주세요.",
	"nl":      "We sturen dit bericht opnieuw. Als u het al hebt ontvangen, kunt u het negeren.",
	"pl":      "Wysyłamy tę wiadomość ponownie. Jeśli już dotarła, prosimy ją zignorować.",
	"pt":      "Esta mensagem é um reenvio. Se já a recebeu, por favor ignore-a.",
	"ru":      "Мы отправляем это сообщение повторно. Если вы его уже получили, не обращайте на него внимания.",
	"th":      "เราส่งข้อความนี้อีกครั้ง หากคุณได้รับแล้ว โปรดละเว้นข้อความนี้",
	"tr":      "Bu mesajı yeniden gönderiyoruz. Daha önce aldıysanız lütfen dikkate almayın.",
	"vi":      "Chúng tôi gửi lại thông báo này. Nếu bạn đã nhận được, vui lòng bỏ qua.",
	"zh":      "这是重新发送的消息。如果您已收到，请忽略。",
	"zh-hant": traditionalChineseNote,
	"zh-hk":   traditionalChineseNote,
	"zh-tw":   traditionalChineseNote,
}

const traditionalChineseNote = "這是重新傳送的訊息。如果您已收到，請忽略。"

// readNote keeps the note that a file defines. It has no fields, so it cannot fail later.
func (tr *translation) readNote(f templateFile) error {
	if f.html || tr.text.Lookup(noteTemplate) == nil {
		return nil
	}
	var note boundedText
	if err := tr.text.ExecuteTemplate(&note, noteTemplate, map[string]any{}); err != nil {
		return fmt.Errorf("%w; {{define %q}} can show no field", plainError(err), noteTemplate)
	}
	tr.note = plaintext.Words(note.String())
	return nil
}

// noteIn returns the note of a translation that has this locale; in English for a language without one.
func (tr *translation) noteIn(locale string) string {
	if tr.note != "" {
		return tr.note
	}
	for more := true; more; locale, _, more = strings.CutLast(locale, "-") {
		if note, ok := notes[locale]; ok {
			return note
		}
	}
	return notes[defaultLocale]
}

// withNote puts the note before all that the reader sees. An SMS that has no room for it goes without.
func (tr *translation) withNote(p parts, locale string) parts {
	note := tr.noteIn(locale)
	text := note + "\n\n" + p.text
	if tr.sms && provider.CheckSMS(text) != nil {
		return p
	}
	p.text = text
	if p.markup != "" {
		at := startOfContent(p.markup)
		// It has both colours, because the page may have any.
		p.markup = p.markup[:at] + `<p dir="auto" style="margin:0 0 16px;padding:12px;background:#f1f1f1;color:#222;font:14px/1.5 sans-serif">` +
			html.EscapeString(note) + "</p>" + p.markup[at:]
	}
	return p
}

// startOfContent returns the offset after <body>. Without that tag, it is the one after the doctype,
// <html> and </head>, as far as they are there.
func startOfContent(markup string) (at int) {
	z := html.NewTokenizer(strings.NewReader(markup))
	for read := 0; z.Next() != html.ErrorToken; {
		read += len(z.Raw())
		switch t := z.Token(); {
		case t.Type == html.StartTagToken && t.DataAtom == atom.Body:
			return read
		case t.Type == html.DoctypeToken, t.Type == html.StartTagToken && t.DataAtom == atom.Html, t.Type == html.EndTagToken && t.DataAtom == atom.Head:
			at = read
		}
	}
	return at
}
