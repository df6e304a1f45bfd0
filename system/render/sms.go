package render

import (
	"fmt"
	"strings"
	"unicode/utf16"

	"mailproof/system/provider"
)

// SMS returns the templates of the .sms files, or the built-in ones.
func (t *Templates) SMS() *Templates {
	if t == nil {
		if t, _ = builtIn(); t == nil {
			return &Templates{}
		}
	}
	if t.sms == nil {
		return t
	}
	return t.sms
}

// executeSMS renders the whole file. Twilio removes the space around a text, and the reconciler compares texts.
func (tr *translation) executeSMS(fields map[string]any) (parts, error) {
	var out boundedText
	if err := tr.text.Execute(&out, fields); err != nil {
		return parts{}, plainError(err)
	}
	text := strings.TrimSpace(out.String())
	if err := provider.CheckSMS(text); err != nil {
		return parts{}, fmt.Errorf("%s: %w", tr.text.Name(), err)
	}
	return parts{text: text}, nil
}

// executeShortened renders a ticket that is too long for an SMS, so that a large booking from Kafka does not lose it.
func (r *Renderer) executeShortened(tr *translation, in Rendering, tooLong error) (parts, error) {
	v := newView(in)
	v.Name = oneLine(v.Name)
	v.Event = oneLine(v.Event)
	v.Price = oneLine(v.Price)
	v.Seats = fewSeats(v.Seats)
	p, err := r.execute(tr, v.ofTicket(), in.DedupeKey)
	if err == nil {
		r.log.Warn("message rendered with a flaw", "dedupe_key", in.DedupeKey, "error", fmt.Errorf("shortened: %w", tooLong))
	}
	return p, err
}

// fewSeats ends a long list with "...".
func fewSeats(seats []string) []string {
	room := 300 // bytes
	for i, seat := range seats {
		if room -= len(seat) + len(", "); room < 0 {
			return append(seats[:i], "...")
		}
	}
	return seats
}

// The alphabet of GSM 03.38. A character of its extension takes two places.
const (
	gsmBasic     = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà"
	gsmExtension = "\f^{}\\[~]|€"
)

// Segments counts the parts in which a text travels; each is paid for. outside is the first character that
// the GSM alphabet lacks, or 0. With one such character, a part holds 70 characters instead of 160.
func Segments(text string) (n int, outside rune) {
	alone, part := 160, 153
	width := func(c rune) int { return 1 + strings.Count(gsmExtension, string(c)) }
	if i := strings.IndexFunc(text, func(c rune) bool { return !strings.ContainsRune(gsmBasic+gsmExtension, c) }); i >= 0 {
		alone, part, width, outside = 70, 67, utf16.RuneLen, []rune(text[i:])[0]
	}
	n = 1
	var used, total int
	for _, c := range text {
		total += width(c)
		if used += width(c); used > part { // no character is split
			n, used = n+1, width(c)
		}
	}
	if total <= alone {
		n = 1
	}
	return n, outside
}
