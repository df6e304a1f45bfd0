package targets

import (
	"encoding/json"
	"fmt"
	"strings"

	"mailproof/harness/evidence"
)

// entered is what a customer enters. An empty field is left out of the request.
type entered struct {
	name, locale, event, amount, currency string
	seats                                 []string
}

// locales are spelt as clients spell them. Only English and Vietnamese have emails of their own.
func locales() []string {
	return []string{"en", "vi", "", "en", "vi-VN", "en-GB", "vi", "VI", "vi_VN", "fr", "en", "../vi"}
}

// reshapedTexts do not arrive as they are: an email shows one line, and a subject 200 characters.
func reshapedTexts() []string {
	return []string{
		"  two  spaces,\u00a0no\u2028line \u202eturned ",
		strings.Repeat("Mary Ann ", 20),
		strings.Repeat("é", 170),
	}
}

// enteredFor draws each field by itself, from the booking's id. The texts differ from booking to
// booking, so that an email with another's ticket, or with half of it, is seen.
func enteredFor(booking string) entered {
	pick := func(purpose string, from ...string) string { return from[drawOf(booking, purpose)%len(from)] }
	present := func(field string) bool { return drawOf(booking, "no "+field)%8 != 0 }
	n, text := drawOf(booking, "")%9000, "Zoë Nguyễn"
	switch u := drawOf(booking, "text"); u % oneIn {
	case 0:
		text = pick("unusual", UnusualTexts()...)
	case 1:
		text = pick("reshaped", reshapedTexts()...)
	case 2, 3, 4, 5:
		text = "Ann O'Neil, Jr. &lt;3" // ASCII is not encoded in a header
	}
	e := entered{locale: pick("locale", locales()...)}
	if text == "" { // only what a booking needs
		return entered{}
	}
	if present("name") {
		e.name = withinLimit(booking + " " + text)
	}
	if present("event") {
		e.event = withinLimit("Final of " + booking + " " + text)
	}
	if present("amount") {
		e.amount = fmt.Sprint(n) + pick("cents", ".50", ".00", "0", "", ".5", ".0125")
	}
	if e.amount != "" || !present("currency alone") {
		e.currency = pick("currency", "EUR", "VND", "USD")
	}
	seats := []int{0, 1, 1, 2, 2, 3, 4}[drawOf(booking, "seats")%7]
	if drawOf(booking, "all seats")%100 == 0 {
		e.seats = wholeRow(n)
		return e
	}
	for i := range seats {
		e.seats = append(e.seats, fmt.Sprintf("R%d-%d%s", n, seats-i, pick("seat", "", "", "", " <box>  É")))
	}
	return e
}

// withinLimit shortens a text as its customer must: the services refuse more than 200 characters.
func withinLimit(text string) string {
	if shown(text) != inOneLine(text) {
		return shown(text)
	}
	return text
}

// wholeRow has as many seats as a booking may have, with names so short that they fit into an SMS.
func wholeRow(n int) []string {
	seats := make([]string, 100)
	for i := range seats {
		seats[i] = fmt.Sprintf("R%d-%d", n%10, len(seats)-i)
	}
	return seats
}

// futureField is one that no release knows.
const futureField = "a field of the future"

// requestOf is the request of a booking's customer.
func requestOf(booking, recipient string) map[string]any {
	e := enteredFor(booking)
	request := map[string]any{"id": booking, "recipient": recipient, futureField: map[string]any{"n": json.Number("1e999")}}
	for field, value := range map[string]string{"name": e.name, "locale": e.locale, "event": e.event, "amount": e.amount, "currency": e.currency} {
		if value != "" {
			request[field] = value
		}
	}
	if len(e.seats) > 0 {
		request["seats"] = e.seats
	}
	return request
}

// offers are the versions of a campaign's email: see [evidence.Version].
func offers(campaign string) (all []offerData) {
	names := []string{"", "Zoë Nguyễn", `Ann "&" <b>Söhne</b>`, "Bob", ""}
	texts := []string{
		"Two seats for the price of one.\n\nUntil midnight.",
		"One paragraph\non two lines, for " + evidence.TheRecipient + ".",
		"Hai ghế, <i>một</i> giá &lt;3\r\n\r\n.\r\n\r\n \r\n\r\n..and a line that is " + strings.Repeat("longer ", 12) + "= than a line.",
	}
	links := []string{"https://shop.example.test/" + campaign, "", "http://shop.example.test/a%20b?c=" + campaign + "&d=1+2#top"}
	for i, locale := range locales() {
		all = append(all, offerData{
			Headline: []string{"Half price tonight for ", "Giảm giá <50 %> & more for "}[i/3%2] + evidence.TheRecipient,
			Text:     texts[i%len(texts)], Name: names[i%len(names)], Locale: locale, Link: links[i/2%len(links)],
		})
	}
	return all
}

// offerTo returns what one reader is offered.
func offerTo(all []offerData, recipient string) offerData {
	d := all[evidence.Version(recipient, len(all))]
	d.Headline = strings.ReplaceAll(d.Headline, evidence.TheRecipient, recipient)
	d.Text = strings.ReplaceAll(d.Text, evidence.TheRecipient, recipient)
	return d
}
