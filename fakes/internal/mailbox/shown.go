package mailbox

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"mailproof/fakes/decode"
	"mailproof/fakes/internal/markup"
)

// Shown is what the page's list shows of the content. Mailpit's parser may read it otherwise: see [Summary].
type Shown struct {
	Snippet     string
	Attachments int // without the pictures of the HTML

	pictures int
	isWhole  bool
	digest   [sha256.Size]byte // of what the recipient sees
}

// Shown is computed once.
func (m *Message) Shown() *Shown {
	if s := m.shown.Load(); s != nil {
		return s
	}
	raw, problem := m.stored()
	email := m.box.Decode(raw)
	pictures := email.Pictures()
	inline := InlineParts(pictures)
	s := &Shown{
		Snippet:     shorten(cmp.Or(collapse(renderedText(email.HTML)), collapse(email.Text))),
		Attachments: len(email.Attachments) - len(inline), pictures: len(inline),
		isWhole: problem == "", digest: digestOf(email, pictures),
	}
	m.shown.Store(s)
	return s
}

// InlineParts returns the parts that the pictures show. All others are attachments, whatever they call themselves.
func InlineParts(pictures []decode.Picture) map[*decode.Attachment]bool {
	inline := map[*decode.Attachment]bool{}
	for _, p := range pictures {
		if p.Part != nil && !p.IsLink {
			inline[p.Part] = true
		}
	}
	return inline
}

// digestOf names a part by its position, because many libraries draw a new Content-ID each time they write an email.
// Some also use it as the picture's name.
func digestOf(email decode.Message, pictures []decode.Picture) (digest [sha256.Size]byte) {
	h := sha256.New() // it takes everything
	inline := InlineParts(pictures)
	positions := map[*decode.Attachment]int{}
	var mentions []string
	for i, a := range email.Attachments {
		positions[&email.Attachments[i]] = i
		if a.ID != "" {
			mentions = append(mentions, "cid:"+a.ID, fmt.Sprint("cid:", i))
		}
		if inline[&email.Attachments[i]] {
			a.Name = ""
		}
		_, _ = fmt.Fprintf(h, "%q %d ", a.Name, len(a.Data))
		_, _ = h.Write(a.Data)
	}
	text := strings.NewReplacer(mentions...).Replace(email.Text)
	_, _ = fmt.Fprint(h, len(text), " ", text)
	done := 0
	for _, p := range pictures {
		if p.Part != nil {
			_, _ = fmt.Fprint(h, email.HTML[done:p.From], "cid:", positions[p.Part])
			done = p.To
		}
	}
	_, _ = fmt.Fprint(h, email.HTML[done:])
	h.Sum(digest[:0])
	return digest
}

// renderedText is the text of HTML as a browser shows it: only a line break or a block separates words.
func renderedText(source string) string {
	var text strings.Builder
	z := html.NewTokenizer(strings.NewReader(source))
	hidden := false
	for kind := z.Next(); kind != html.ErrorToken; kind = z.Next() {
		token := z.Token()
		switch {
		case kind == html.TextToken && !hidden:
			text.WriteString(token.Data)
		case kind == html.TextToken, kind == html.CommentToken:
		case token.Data == "noscript":
			z.NextIsNotRawText() // the page runs no scripts, so it shows the content
			continue
		case markup.SeparatesWords(token):
			text.WriteByte(' ')
		}
		hidden = kind == html.StartTagToken && slices.Contains(hiddenElements, token.Data)
	}
	return text.String()
}
