package decode

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// escapedQuote is how an attribute writes a quote.
const escapedQuote = `&(?:quot|apos|#3[49]|#x2[27]);`

// In each of these patterns, one of the groups is what it looks for.
var (
	attributeValue = regexp.MustCompile(`[^\s"'</=]+\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s>]*))`)

	cidAsValue  = regexp.MustCompile(`(?is)^\s*(cid:.*?)\s*$`)
	cidInSrcset = regexp.MustCompile(`(?i)(?:^|,)\s*(cid:\S*[^\s,])`)
	cidInStyle  = regexp.MustCompile(`(?i)url\(\s*(?:"\s*(cid:[^"]+)"|'\s*(cid:[^']+)'|` +
		escapedQuote + `(cid:.+?)` + escapedQuote + `\s*\)|(cid:[^\s)]+))`)
)

// cidPatterns find the cid: URLs in the attributes that can have any.
var cidPatterns = map[string]*regexp.Regexp{
	"src": cidAsValue, "background": cidAsValue, "poster": cidAsValue, "href": cidAsValue, "xlink:href": cidAsValue,
	"srcset": cidInSrcset, "style": cidInStyle,
}

// Picture is a cid: URL (RFC 2392) in the HTML of a message.
type Picture struct {
	From, To int         // the URL is HTML[From:To]
	Part     *Attachment // nil if no part has its Content-ID
	IsLink   bool        // it is the target of a link, which shows nothing
}

// Pictures returns the cid: URLs of the HTML, in order of appearance. A "cid:" in a text or a comment is none.
func (m Message) Pictures() (all []Picture) {
	find := partsByID(m.Attachments)
	add := func(pattern *regexp.Regexp, offset int, text string, isLink bool) {
		for _, match := range pattern.FindAllStringSubmatchIndex(text, -1) {
			from, to := matchedGroup(match)
			part := find(strings.TrimSpace(text[from+len("cid:") : to]))
			all = append(all, Picture{From: offset + from, To: offset + to, Part: part, IsLink: isLink})
		}
	}
	offset := 0
	inStyle := false
	z := html.NewTokenizer(strings.NewReader(m.HTML))
	for kind := z.Next(); kind != html.ErrorToken; kind = z.Next() {
		raw := m.HTML[offset : offset+len(z.Raw())]
		tag, _ := z.TagName()
		isTag := kind == html.StartTagToken || kind == html.SelfClosingTagToken
		switch {
		case isTag && string(tag) == "noscript":
			z.NextIsNotRawText() // a mail program runs no scripts
		case !strings.Contains(strings.ToLower(raw), "cid:"):
		case kind == html.TextToken && inStyle:
			add(cidInStyle, offset, raw, false)
		case isTag:
			for _, match := range attributeValue.FindAllStringSubmatchIndex(raw, -1) {
				name, _, _ := strings.Cut(raw[match[0]:], "=")
				from, to := matchedGroup(match)
				name = strings.ToLower(strings.TrimSpace(name))
				if pattern := cidPatterns[name]; pattern != nil {
					add(pattern, offset+from, raw[from:to], name == "href" && string(tag) != "image")
				}
			}
		}
		inStyle = isTag && string(tag) == "style"
		offset += len(raw)
	}
	return all
}

// matchedGroup returns the bounds of the only group that took part in a match.
func matchedGroup(match []int) (from, to int) {
	i := 2 + slices.IndexFunc(match[2:], func(at int) bool { return at >= 0 })
	return match[i], match[i+1]
}

// partsByID returns a function that finds the part which a cid: URL names. The exact spelling wins.
func partsByID(all []Attachment) func(id string) *Attachment {
	exact := map[string]*Attachment{}
	loose := map[string]*Attachment{}
	for i, a := range all {
		exact[a.ID] = cmp.Or(exact[a.ID], &all[i])
		for _, id := range looseSpellings(a.ID) {
			loose[id] = cmp.Or(loose[id], &all[i])
		}
	}
	delete(exact, "")
	delete(loose, "")
	return func(id string) *Attachment {
		id = html.UnescapeString(id)
		plain, _ := url.PathUnescape(id) // "" names no part
		return cmp.Or(exact[plain], exact[id], loose[strings.ToLower(plain)], loose[strings.ToLower(id)])
	}
}

// looseSpellings returns what a Content-ID may mean, in lower case. Libraries write it as encoded words if it is long
// or not ASCII, or escape it like a path or like a query. A comment may follow it.
func looseSpellings(id string) []string {
	id, _, _ = strings.Cut(strings.TrimLeft(Header(id), "< "), ">")
	asPath, _ := url.PathUnescape(id)
	asQuery, _ := url.QueryUnescape(id)
	return []string{strings.ToLower(id), strings.ToLower(asPath), strings.ToLower(asQuery)}
}
