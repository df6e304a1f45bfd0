package people

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// reader is what a line of a list means, however it is written.
type reader struct {
	address, first, last         string
	locale, headline, text, link string
	greeted, code                string // the fields of the template coupon
}

func (r reader) name() string { return strings.TrimSpace(r.first + " " + r.last) }

// list is a file of readers, and what docs/system/campaigns.md says about it.
type list struct {
	body []byte
	// query has the template, the common fields, and what else the file needs to be read.
	query url.Values
	// valid are the readers of the valid lines.
	valid    []reader
	skipped  int      // lines without consent
	invalid  []int    // lines
	warnings []string // words of some of them
}

// accepted are the readers who get the email. One invalid line refuses the whole list.
func (l list) accepted() []reader {
	if len(l.invalid) > 0 {
		return nil
	}
	return l.valid
}

// charset is how a list is saved.
type charset struct {
	encoding.Encoding
	names [][2]string // that it can hold
	named string      // if the system must be told
}

func drawCharset(r *rand.Rand) charset {
	western := [][2]string{{"Zoë", "Müller"}, {"José", "O'Neil"}, {"Ann", "Smith"}}
	all := append([][2]string{{"Thị Hoa", "Nguyễn"}, {"Анна", "Иванова"}, {"花子", "山田"}}, western...)
	sets := []charset{
		{unicode.UTF8, all, ""},
		{unicode.UTF8, all, ""},
		{unicode.UTF8, all, "utf-8"},
		{unicode.UTF8BOM, all, ""},
		{unicode.UTF8BOM, all, "windows-1250"}, // the mark counts for more
		{unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), all, ""},
		{unicode.UTF16(unicode.BigEndian, unicode.UseBOM), all, ""},
		{unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), all, "utf-16le"},
		{unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), all, "utf-16be"},
		{utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), all, ""},
		{charmap.Windows1250, [][2]string{{"Łukasz", "Żółć"}, {"Jiří", "Dvořák"}}, "windows-1250"},
		{charmap.Windows1252, western, "windows-1252"},
	}
	return pick(r, sets...)
}

// holdsAll is false for an encoding of one byte.
func (c charset) holdsAll() bool { return len(c.names) > 3 }

// writer writes one list.
type writer struct {
	list
	r       *rand.Rand
	id      string
	charset charset
	text    strings.Builder
	readers int
	// unshown are the common fields that no email has so far. The system refuses those.
	unshown map[string]bool
}

func newWriter(r *rand.Rand, id string) *writer {
	w := &writer{r: r, id: id, charset: drawCharset(r), list: list{query: url.Values{"template": {"offer"}}}}
	w.unshown = map[string]bool{}
	if w.charset.named != "" {
		w.query.Set("encoding", w.charset.named)
	}
	return w
}

// drawList returns a list in one of the formats. id is part of its addresses.
func drawList(r *rand.Rand, id string) list {
	switch r.IntN(6) {
	case 0:
		return newWriter(r, id).addresses()
	case 1, 2:
		return newWriter(r, id).json()
	}
	return newWriter(r, id).table()
}

// reader draws one who differs from all others in each field.
func (w *writer) reader() reader {
	w.readers++
	who, name := fmt.Sprintf("%s-%d", w.id, w.readers), pick(w.r, w.charset.names...)
	return reader{
		address: pick(w.r, who, who, who+"+news", "O'"+who) + "@readers.test", first: name[0], last: name[1],
		locale:   pick(w.r, "en", "vi", "vi_VN", "", "fr", "Deutsch"),
		headline: pick(w.r, "Half price for ", `Two "free" seats, for `) + who,
		text:     pick(w.r, "Tonight only, ", "Two seats; one price | today.\n\nUntil midnight,\n") + who + ".",
		link:     pick(w.r, "", "https://shop.example.test/"+who+"?a=1,2"),
		code:     "SAVE-" + who,
	}
}

// common gives a field once for all, and returns its value.
func (w *writer) common(field string) string {
	value := map[string]string{
		"headline": "Half price for all of " + w.id, "text": "Tonight only.\n\nFor " + w.id + ".", "link": "https://shop.example.test/" + w.id,
		"locale": "vi", "name": "Dear reader", "fields": `{"code":"ALL-` + w.id + `"}`,
	}[field]
	w.query.Set(field, value)
	w.unshown[field] = true
	return value
}

// line is the number of the next one.
func (w *writer) line() int { return 1 + strings.Count(w.text.String(), "\n") }

func (w *writer) write(line string) { w.text.WriteString(line + "\n") }

// takes notes that the next line is valid, and means this reader where the common fields say nothing else.
func (w *writer) takes(r reader) {
	if r.name() == "" {
		r.first = w.query.Get("name")
		delete(w.unshown, "name")
	}
	if r.code == "" && w.query.Has("fields") {
		r.code = "ALL-" + w.id
		delete(w.unshown, "fields")
	}
	for field, value := range map[string]*string{"headline": &r.headline, "text": &r.text, "link": &r.link, "locale": &r.locale} {
		if *value == "" {
			*value = w.query.Get(field)
		}
		if *value == w.query.Get(field) {
			delete(w.unshown, field)
		}
	}
	w.valid = append(w.valid, r)
	if r.locale == "fr" {
		w.warns(`locale "fr" has no template`)
	}
}

// skips notes that the next line is valid, and that its reader gets no email.
func (w *writer) skips() { w.skipped++ }

// refuses notes that the next line is invalid.
func (w *writer) refuses() { w.invalid = append(w.invalid, w.line()) }

func (w *writer) warns(words string) {
	if !slices.Contains(w.warnings, words) {
		w.warnings = append(w.warnings, words)
	}
}

// rows calls one for three to five lines. The first is valid, so that the list can be recognised.
func (w *writer) rows(one func(r reader, wrong bool)) {
	for i := range 3 + w.r.IntN(3) {
		one(w.reader(), i > 0 && sometimes(w.r, 4))
	}
}

func (w *writer) end(lineEnds ...string) list {
	for field := range w.unshown {
		w.query.Del(field)
	}
	text := strings.ReplaceAll(w.text.String(), "\n", pick(w.r, lineEnds...))
	if sometimes(w.r, 3) {
		text = strings.TrimRight(text, "\r\n")
	}
	body, err := w.charset.NewEncoder().Bytes([]byte(text))
	if err != nil {
		panic(err) // each charset holds its names
	}
	w.body = body
	return w.list
}

// copied is an address as it comes from a page or a chat.
func (w *writer) copied(address string) string {
	forms := []string{address, address, address, " " + address + " ", "mailto:" + address, "<" + address + ">", address + "\u00a0"}
	if w.charset.holdsAll() {
		forms = append(forms, "\u200b"+address+"\u200e")
	}
	return pick(w.r, forms...)
}

// misspelt is no address, although it is like one.
func (w *writer) misspelt(address string) string {
	local, domain, _ := strings.Cut(address, "@")
	forms := []string{
		local, local + "@", "@" + domain, local + " x@" + domain, local + "..x@" + domain, local + "@." + domain, local + "@-" + domain,
		"'" + address + "'", "=" + address, address + "/x", address + " " + address, strings.Repeat("x", 65) + "@" + domain,
		"Ann <" + address, address + " <" + "x" + address + ">", "=?x-unknown?q?Ann?= <" + address + ">",
	}
	if w.charset.holdsAll() {
		forms = append(forms, local+"\u200b@"+domain, local+"\u2019@"+domain)
	}
	return pick(w.r, forms...)
}

// addresses has one in each line.
func (w *writer) addresses() list {
	w.common("headline")
	w.common("text")
	w.common(pick(w.r, "name", "link", "locale"))
	switch w.r.IntN(4) {
	case 0:
		w.write("Email")
	case 1:
		w.write("Spring 2026")
		w.warns("skipped as a title")
	}
	w.rows(func(r reader, wrong bool) {
		if wrong {
			w.refuses()
			w.write(pick(w.r, w.misspelt(r.address), r.address+",Ann,x"))
			return
		}
		meant := reader{address: r.address, first: r.first, last: r.last}
		line := pick(w.r, r.name(), `"`+r.name()+`"`, "=?utf-8?q?Zo=C3=AB?=", "", "", "")
		if strings.HasPrefix(line, "=?") {
			meant.first, meant.last = "Zoë", ""
		}
		if line += " <" + r.address + ">"; line[0] == ' ' {
			meant, line = reader{address: r.address}, w.copied(r.address)+pick(w.r, "", "", ",")
		}
		w.takes(meant)
		w.write(line)
		if sometimes(w.r, 5) {
			w.write(pick(w.r, "", " ", "# the rest is new"))
		}
	})
	return w.end("\n", "\r\n", "\r")
}
