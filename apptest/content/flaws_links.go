package content

import (
	"strings"

	"mailproof/fakes/decode"
)

// missingPicture returns the first cid: URL that would show a picture, and names no part.
func missingPicture(page string, parts []decode.Attachment) string {
	for _, p := range (decode.Message{HTML: page, Attachments: parts}).Pictures() {
		if p.Part == nil && !p.IsLink {
			return excerpt(page[p.From:p.To])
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
