package content

import (
	"strings"

	"golang.org/x/net/html"

	"mailproof/fakes/decode"
)

// missingPicture looks only where a mail program loads a picture from: "(cid:12)" in a text, a comment or a link
// shows none.
func missingPicture(page string, parts []decode.Attachment) string {
	var sources strings.Builder
	inStyle := false
	for z := html.NewTokenizer(strings.NewReader(page)); z.Next() != html.ErrorToken; {
		token := z.Token()
		if inStyle && token.Type == html.TextToken {
			sources.WriteString(token.Data + "\n")
		}
		inStyle = token.Type == html.StartTagToken && token.Data == "style"
		for _, a := range token.Attr {
			isCID := strings.HasPrefix(strings.ToLower(strings.TrimSpace(a.Val)), "cid:")
			if a.Key == "style" {
				sources.WriteString(a.Val + "\n")
			} else if isCID && (a.Key == "src" || a.Key == "background") {
				sources.WriteString(`src="` + html.EscapeString(a.Val) + "\"\n")
			}
		}
	}
	m := decode.Message{HTML: sources.String(), Attachments: parts}
	for _, p := range m.Pictures() {
		if p.Part == nil {
			return excerpt(m.HTML[p.From:p.To])
		}
	}
	return ""
}

const (
	// maxTouchedLinks is how many links of a text are looked at.
	maxTouchedLinks = 100
	// maxLinkEnd is how many characters of such a link are kept.
	maxLinkEnd = 40
)

// touchedLink finds a link that the punctuation of its sentence follows without a space.
func touchedLink(text string) string {
	links := decode.Message{Text: text}.Links()
	for _, link := range links[:min(len(links), maxTouchedLinks)] {
		for _, mark := range ".,;:!?" {
			touched := link + string(mark)
			_, rest, found := strings.Cut(text, touched)
			if !found || rest != "" && strings.TrimLeft(rest, " \t\r\n") == rest {
				continue
			}
			if runes := []rune(touched); len(runes) > maxLinkEnd {
				return "…" + string(runes[len(runes)-maxLinkEnd:])
			}
			return touched
		}
	}
	return ""
}
