// Package cid finds the cid: URLs (RFC 2392) with which the HTML of an email shows its inline images.
package cid

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// idPattern needs no escaping in a header, a URL, HTML or CSS. Resend takes fewer than 128 characters.
const idPattern = `[A-Za-z0-9][A-Za-z0-9._@-]{0,126}`

var (
	validID  = regexp.MustCompile(`^` + idPattern + `$`)
	validURL = regexp.MustCompile(`^(?i:cid):` + idPattern + `$`)

	inURL    = regexp.MustCompile(`(?is)^\s*cid:(.*?)\s*$`)
	inCSS    = regexp.MustCompile(`(?i)url\(\s*["']?\s*cid:([^\s"')]*)`)
	inSrcset = regexp.MustCompile(`(?i)(?:^|,)\s*cid:([^\s,]*)`)

	conditional = regexp.MustCompile(`(?i)<!--\[if`)

	byAttribute = map[string]*regexp.Regexp{
		"src": inURL, "href": inURL, "xlink:href": inURL, "background": inURL, "poster": inURL, "style": inCSS, "srcset": inSrcset,
	}
)

// ValidID reports whether an image may have this Content-ID.
func ValidID(id string) bool { return validID.MatchString(id) }

// ValidURL reports whether s is "cid:" and a valid id.
func ValidURL(s string) bool { return validURL.MatchString(s) }

// Referenced returns the ids in the cid: URLs of a document, sorted. A "cid:" in its text is no URL.
func Referenced(markup string) (ids []string) {
	if !strings.Contains(strings.ToLower(markup), "cid:") {
		return nil
	}
	add := func(pattern *regexp.Regexp, text string) {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			id, err := url.PathUnescape(match[1])
			if err != nil {
				id = match[1]
			}
			ids = append(ids, id)
		}
	}
	// A rendered template has no comments but Outlook's conditional ones, whose content is HTML.
	z := html.NewTokenizer(strings.NewReader(conditional.ReplaceAllString(markup, "<![if")))
	for inStyle := false; z.Next() != html.ErrorToken; {
		token := z.Token()
		if inStyle && token.Type == html.TextToken {
			add(inCSS, token.Data)
		}
		inStyle = token.Type == html.StartTagToken && token.Data == "style"
		for _, a := range token.Attr {
			if pattern := byAttribute[a.Key]; pattern != nil {
				add(pattern, a.Val)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
