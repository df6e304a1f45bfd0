package render

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// contentIDPattern needs no escaping in a header, a URL, HTML or CSS. Resend takes fewer than 128 characters.
const contentIDPattern = `[A-Za-z0-9][A-Za-z0-9._@-]{0,126}`

var (
	contentID = regexp.MustCompile(`^` + contentIDPattern + `$`)
	cidURL    = regexp.MustCompile(`^(?i:cid):` + contentIDPattern + `$`)

	cidInURL    = regexp.MustCompile(`(?is)^\s*cid:(.*?)\s*$`)
	cidInCSS    = regexp.MustCompile(`(?i)url\(\s*["']?\s*cid:([^\s"')]*)`)
	cidInSrcset = regexp.MustCompile(`(?i)(?:^|,)\s*cid:([^\s,]*)`)

	conditionalComment = regexp.MustCompile(`(?i)<!--\[if`)

	cidByAttribute = map[string]*regexp.Regexp{
		"src": cidInURL, "href": cidInURL, "xlink:href": cidInURL, "background": cidInURL, "poster": cidInURL, "style": cidInCSS, "srcset": cidInSrcset,
	}
)

// isContentID reports whether an image may have this Content-ID.
func isContentID(id string) bool { return contentID.MatchString(id) }

// isCIDURL reports whether s is "cid:" and a valid id.
func isCIDURL(s string) bool { return cidURL.MatchString(s) }

// mentionsCID looks for "cid:" in any case, without a copy of the HTML in lower case.
func mentionsCID(markup string) bool {
	const scheme = "cid"
	for {
		before, after, found := strings.Cut(markup, ":")
		if !found {
			return false
		}
		if strings.EqualFold(before[max(0, len(before)-len(scheme)):], scheme) {
			return true
		}
		markup = after
	}
}

// referencedIDs returns the ids in the cid: URLs (RFC 2392) with which the HTML of an email shows its inline images,
// sorted. A "cid:" in its text is no URL.
func referencedIDs(markup string) (ids []string) {
	if !mentionsCID(markup) {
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
	z := html.NewTokenizer(strings.NewReader(conditionalComment.ReplaceAllString(markup, "<![if")))
	for inStyle := false; z.Next() != html.ErrorToken; {
		token := z.Token()
		if inStyle && token.Type == html.TextToken {
			add(cidInCSS, token.Data)
		}
		inStyle = token.Type == html.StartTagToken && token.Data == "style"
		for _, a := range token.Attr {
			if pattern := cidByAttribute[a.Key]; pattern != nil {
				add(pattern, a.Val)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
