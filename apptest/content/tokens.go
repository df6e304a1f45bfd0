package content

import "slices"

// TokenHolders says who got which token of a link. It needs no template.
func TokenHolders(messages []*Message) Holders {
	var linksOnly []*Message
	for _, s := range messages {
		own := &Message{Email: &Email{Links: s.Links}, Recipient: s.Recipient}
		own.Read(nil)
		linksOnly = append(linksOnly, own)
	}
	return HoldersOf(linksOnly, func(p Part) bool { return slices.Contains(Tokens(p.Link), p.Value) })
}

// Stray finds a token in a message that somebody else got first, with whom its recipient shares none in the usual runs.
// Unlike other leaks, it needs no samples of the message's kind.
func (h Holders) Stray(s *Message, usual []Holders) (owner Holder, found bool) {
	for _, link := range s.Links {
		for _, token := range Tokens(link) {
			if len(h[token]) == 0 || h[token][0].Recipient == s.Recipient {
				continue
			}
			owner = h[token][0]
			explains := func(u Holders) bool { return u[token] != nil || u.share(s.Recipient, owner.Recipient) }
			if !slices.ContainsFunc(usual, explains) {
				return owner, true
			}
		}
	}
	return Holder{}, false
}

func (h Holders) share(a, b string) bool {
	for value := range h {
		if h.Has(value, a) && h.Has(value, b) {
			return true
		}
	}
	return false
}
