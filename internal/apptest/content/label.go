package content

import (
	"regexp"
	"strings"

	"golang.org/x/net/html"

	"mailproof/fakes/decode"
)

// lastPhrase captures what follows the last link, sentence or paragraph. It may itself end with a full stop.
var lastPhrase = regexp.MustCompile(`(?s)^.*(?:://\S+\s|[.!?]\s|。|\n\s*\n)(\PL*\pL.*)$`)

// Labels returns the words that an email has for each of its links: those that lead up to it in the text,
// and the text of its anchors in the HTML.
func Labels(m decode.Message) map[string]string {
	labels, rest := map[string]string{}, m.Text[:min(len(m.Text), maxSearched)]
	for _, link := range (decode.Message{Text: rest}).Links() {
		before, after, found := strings.Cut(rest, link)
		if !found {
			continue
		}
		if phrase := lastPhrase.FindStringSubmatch(before); phrase != nil {
			before = phrase[1]
		}
		labels[link], rest = before[max(0, len(before)-100):], after
	}
	link := ""
	for z := html.NewTokenizer(strings.NewReader(m.HTML[:min(len(m.HTML), maxSearched)])); z.Next() != html.ErrorToken; {
		switch t := z.Token(); {
		case t.Type == html.TextToken && link != "" && len(labels[link]) < 400:
			labels[link] += " " + t.Data
		case t.Type != html.TextToken && t.Data == "a":
			link = ""
			for _, a := range t.Attr {
				if a.Key == "href" {
					link = strings.TrimSpace(a.Val)
				}
			}
		}
	}
	return labels
}
