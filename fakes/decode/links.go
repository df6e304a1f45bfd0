package decode

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// notInLink are spaces, invisible marks, quotes, and the punctuation of scripts that have no spaces.
const notInLink = `\s\pZ<>"\\` + "`" + `“”„«»‹›\x{200b}\x{200e}\x{200f}\x{202a}-\x{202e}\x{2066}-\x{2069}\x{feff}\x{3000}-\x{303f}\x{ff00}-\x{ffef}`

// linkOrAddress is a URL, or a host with a path. An address matches too, so that its domain is not taken for a host.
var linkOrAddress = regexp.MustCompile(`(?i)(?:[a-z][a-z0-9]*://|\b(?:(?:[a-z0-9-]+\.)+[a-z]{2,}|localhost|\d+(?:\.\d+){3})(?::\d+)?/)` +
	`[^` + notInLink + `]*|[\w.+-]+@[\w.-]+`)

// escapedAmpersand is how the JSON of a template writes one.
const escapedAmpersand = `\u0026`

// masks end a link at Markdown's "](", and continue it at an escaped ampersand. They change no position.
var masks = strings.NewReplacer("](", "] ", escapedAmpersand, strings.Repeat("&", len(escapedAmpersand)))

// Link is one in a plain text. Its URL may lack its scheme.
type Link struct {
	From, To int // it is written at text[From:To]
	URL      string

	end int // of the punctuation that follows it
}

// FindLinks returns the links in the first MiB of a plain text, in order of appearance.
func FindLinks(text string) (links []Link) {
	text = text[:min(len(text), maxSearched)]
	for _, at := range linkOrAddress.FindAllStringIndex(masks.Replace(text), -1) {
		from := at[0]
		end := at[1]
		if written := withoutPunctuation(text[:from], text[from:end]); strings.Contains(written, "/") {
			links = append(links, Link{From: from, To: from + len(written), URL: strings.ReplaceAll(written, escapedAmpersand, "&"), end: end})
		}
	}
	return links
}

// withoutPunctuation removes from the end of a link what belongs to its sentence, or closes a mark before it.
func withoutPunctuation(before, link string) string {
	unopened := map[rune]int{}
	for _, pair := range []string{"()", "[]", "{}"} {
		unopened[rune(pair[1])] = strings.Count(link, pair[1:]) - strings.Count(link, pair[:1])
	}
	for _, emphasis := range []string{"_", "~"} {
		unopened[rune(emphasis[0])] = len(before) - len(strings.TrimRight(before, emphasis))
	}
	for {
		last, size := utf8.DecodeLastRuneInString(link)
		if unopened[last] <= 0 && !strings.ContainsRune(".,;:!?'*‘’…", last) {
			return link
		}
		unopened[last]--
		link = link[:len(link)-size]
	}
}

// cutLinks takes the links out of a plain text.
func cutLinks(text string) (links []string, rest string) {
	var out strings.Builder
	done := 0
	for _, link := range FindLinks(text) {
		links = append(links, link.URL)
		out.WriteString(text[done:link.From] + " ")
		done = link.end
	}
	return links, out.String() + text[done:min(len(text), maxSearched)]
}
