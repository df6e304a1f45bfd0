package control

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"mailproof/fakes/decode"
)

// maxPictures bounds the bytes of pictures in one HTML, which may name a picture any number of times.
const maxPictures = 64 << 20

// connecting are the tags for which a browser connects to a host before it asks the content security policy.
var connecting = regexp.MustCompile(`(?i)<(?:link|i?frame)([\s/>])`)

// previewPolicy is the content security policy of an email's HTML: no scripts, no forms, an origin
// of its own, and links that open in an ordinary tab. Images load from the reader's own machine,
// where the application under test runs, and from other hosts only with ?images=all.
func previewPolicy(r *http.Request) string {
	const policy = "sandbox allow-popups allow-popups-to-escape-sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data: "
	if r.URL.Query().Get("images") == "all" {
		return policy + "http: https:"
	}
	return policy + "http://localhost:* http://*.localhost:* http://127.0.0.1:* https://localhost:* https://*.localhost:* https://127.0.0.1:*"
}

// inNewTabs makes the links of an HTML document open in a new tab that knows nothing of its opener.
// All other bytes stay as they are.
func inNewTabs(source string) string {
	var out strings.Builder
	z := html.NewTokenizer(strings.NewReader(source))
	for {
		kind := z.Next()
		raw := string(z.Raw()) // Token changes the buffer
		if kind == html.StartTagToken || kind == html.SelfClosingTagToken {
			switch tag := z.Token(); tag.Data {
			case "a", "area":
				raw = linkInNewTab(tag).String()
			case "noscript":
				z.NextIsNotRawText() // without scripts, a browser shows its content
			}
		}
		out.WriteString(raw)
		if kind == html.ErrorToken {
			return out.String()
		}
	}
}

// scriptURL is a URL that carries its own code or document.
var scriptURL = regexp.MustCompile(`(?i)^(javascript|vbscript|data|blob):`)

func linkInNewTab(tag html.Token) html.Token {
	href := ""
	tag.Attr = slices.DeleteFunc(tag.Attr, func(a html.Attribute) bool {
		if a.Key != "href" && a.Key != "xlink:href" {
			return a.Key == "target" || a.Key == "rel"
		}
		visible := strings.Join(strings.FieldsFunc(a.Val, func(r rune) bool { return r <= ' ' }), "") // browsers skip some of these
		if scriptURL.MatchString(visible) {
			return true
		}
		href = cmp.Or(href, visible)
		return false
	})
	target := "_blank"
	if href == "" || href[0] == '#' {
		target = "_self"
	}
	tag.Attr = append(tag.Attr, html.Attribute{Key: "target", Val: target}, html.Attribute{Key: "rel", Val: "noopener noreferrer"})
	return tag
}

// forFrame returns the HTML of an email with its pictures inside it and its links in new tabs, and
// the first reason why a picture is missing.
func forFrame(m decode.Message) (page, problem string) {
	source := inNewTabs(connecting.ReplaceAllString(m.HTML, "<wbr$1"))
	m.HTML = source
	var out strings.Builder
	done, room := 0, maxPictures
	for _, p := range m.Pictures() {
		from, to := p.From, p.To
		switch a := p.Part; {
		case a == nil:
			problem = cmp.Or(problem, fmt.Sprintf("The HTML names the picture %.200q, and no part has this Content-ID.", source[from:to]))
		case len(a.Data) > room:
			problem = cmp.Or(problem, fmt.Sprintf("Only %d MiB of pictures are shown in the HTML.", maxPictures>>20))
		default:
			out.WriteString(source[done:from] + "data:" + a.Type + ";base64," + base64.StdEncoding.EncodeToString(a.Data))
			done, room = to, room-len(a.Data)
		}
	}
	return out.String() + source[done:], problem
}
