package mailbox

import (
	"net/mail"
	"slices"
	"strings"
)

// Tags are those of X-Tags and of plus addresses, until [Message.SetTags] replaces them.
func (m *Message) Tags() []string {
	if tags := m.tags.Load(); tags != nil {
		return *tags
	}
	return m.Header().tags
}

// HasTag ignores case.
func (m *Message) HasTag(tag string) bool {
	return slices.ContainsFunc(m.Tags(), func(t string) bool { return strings.EqualFold(t, tag) })
}

// SetTags replaces all tags.
func (m *Message) SetTags(tags []string) { m.tags.Store(new(sortedTags(tags))) }

// CountTags returns the tags in use, in order, and the number of messages of each.
func CountTags(messages []*Message) (names []string, counts map[string]int) {
	names, counts = []string{}, map[string]int{}
	spelling := map[string]string{}
	for _, m := range messages {
		for _, tag := range m.Tags() {
			lower := strings.ToLower(tag)
			if spelling[lower] == "" {
				spelling[lower], names = tag, append(names, tag)
			}
			counts[spelling[lower]]++
		}
	}
	slices.SortFunc(names, compareTags)
	return names, counts
}

func tagsOf(h *Header, field string) []string {
	tags := strings.FieldsFunc(field, func(r rune) bool { return r == ',' })
	for _, a := range slices.Concat(h.To, h.Cc, h.Bcc, []*mail.Address{&h.From}) {
		if local, _, isAddress := strings.Cut(a.Address, "@"); isAddress && strings.Contains(local, "+") {
			tags = append(tags, strings.Split(local, "+")[1:]...)
		}
	}
	return sortedTags(tags)
}

func sortedTags(all []string) []string {
	tags := []string{}
	for _, t := range all {
		if t = CleanTag(t); t != "" {
			tags = append(tags, t)
		}
	}
	slices.SortStableFunc(tags, compareTags)
	return slices.CompactFunc(tags, strings.EqualFold)
}

func compareTags(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) }

const (
	maxTagLen     = 100
	tagCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.@"
)

// CleanTag turns each run of characters that a tag cannot have into one space.
func CleanTag(tag string) string {
	tag = strings.Join(strings.FieldsFunc(tag, func(r rune) bool { return !strings.ContainsRune(tagCharacters, r) }), " ")
	return tag[:min(len(tag), maxTagLen)]
}
