// Package markup knows where a browser separates the texts of HTML, and which it hides.
package markup

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

var (
	// blocks are those of the HTML standard's default style sheet.
	blocks = strings.Fields("address article aside blockquote br caption center dd details dialog dir div dl dt fieldset " +
		"figcaption figure footer form h1 h2 h3 h4 h5 h6 header hgroup hr legend li listing main menu nav ol option p " +
		"plaintext pre search section summary table tbody tfoot thead tr ul xmp")
	boxes = strings.Fields("button img input select td textarea th video")

	blockStyle = regexp.MustCompile(`(?i)(?:^|[\s;])display\s*:\s*(?:block|flex|grid|list-item)`)
)

// IsBlock reports whether a tag begins a new line.
func IsBlock(t html.Token) bool {
	if t.Type == html.TextToken || t.Type == html.CommentToken {
		return false
	}
	if t.Data == "td" || t.Data == "th" { // whatever their style, they may hold the groups of one code
		return false
	}
	return slices.Contains(blocks, t.Data) ||
		slices.ContainsFunc(t.Attr, func(a html.Attribute) bool { return a.Key == "style" && blockStyle.MatchString(a.Val) })
}

// SeparatesWords reports whether a tag begins a new line, or a box of its own within the line, such as a cell.
func SeparatesWords(t html.Token) bool { return IsBlock(t) || slices.Contains(boxes, t.Data) }
