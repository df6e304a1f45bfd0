package decode

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"mailproof/fakes/internal/markup"
)

var (
	// Following one of these would change what the application sends, or revoke the token.
	optOut = regexp.MustCompile(`(?i)unsub|opt[-_ ]?out|\b(preferences|cancel|decline|revoke)\b|no more of|stop (receiving|these)|` +
		`abmeld|abbestell|austragen|d[ée]sabonn|d[ée]sinscri|de baja|cancelar|descadastr|disiscri|afmeld|uitschrijv|avregistrera|wypisz|отпис|配信停止|配信解除|退订|수신 ?거부`)
	mainAction  = regexp.MustCompile(`(?i)confirm|v[eé]rif|a[ck]tiv(?:at|ar|er|ier)|reset|passwor[dt]|magic|invit|accept\b|bestätig|zurücksetz|initialis|restablec`)
	otherAction = regexp.MustCompile(`(?i)log[-_ ]?in|sign[-_ ]?in|download|\b(?:join|continue|pay|get started|(?:view|track) (?:your|my|order|invoice))\b`)
	boilerplate = regexp.MustCompile(`(?i)\b(?:in (?:your |a )?browser|web version|privacy|terms|help|support|faq|contact|app store|google play|` +
		`(?:did ?n.?t|did not) (?:request|ask)|(?:was ?n.?t|not) (?:you|me))\b`)
	socialProfile = regexp.MustCompile(`(?i)^https?://(?:www\.)?(?:facebook|instagram|linkedin|pinterest|tiktok|twitter|x|youtube)\.com/`)
	buttonStyle   = regexp.MustCompile(`(?i)btn|button|\bcta\b|background`)
	origin        = regexp.MustCompile(`^\w+://[^/?#]*`)
	campaign      = regexp.MustCompile(`\butm_\w+=[^&#]*`)
	token         = regexp.MustCompile(`(?i:token|code|key|signature)=|[\dA-Z]\w{15}|\w{15}[\dA-Z]|[\da-f]{8}-[\da-f]{4}-`)
	// lastPhrase captures what follows the last link, sentence or paragraph. It may itself end with a full stop.
	lastPhrase = regexp.MustCompile(`(?s)^.*(?:://\S+\s|[.!?]\s|。|\n\s*\n)(\PL*\pL.*)$`)
)

// label is how an email presents a link.
type label struct {
	text, alt string // the words before it and in its anchors; those of its images
	isButton  bool
}

// ActionLinks returns the links that may carry the email's action, such as a password reset, the most likely
// first. It leaves out unsubscribe links, social profiles, an image that leads to a home page, and the links of hidden
// elements.
func (m Message) ActionLinks() []string {
	m.HTML, _ = markup.SplitHidden(m.HTML[:min(len(m.HTML), maxSearched)])
	labels, scores := m.labels(), map[string]int{}
	links := slices.DeleteFunc(m.Links(), func(link string) bool {
		l, path := labels[link], campaign.ReplaceAllString(origin.ReplaceAllString(link, ""), "")
		isHome, isImage := strings.Trim(path, "/?&#") == "", l.alt != "" && strings.TrimSpace(l.text) == ""
		scores[link] = l.score(path, isHome || isImage)
		hasAction := mainAction.MatchString(path) || otherAction.MatchString(path)
		optsOut := optOut.MatchString(path) || !hasAction && optOut.MatchString(l.text+l.alt)
		isDecoration := isHome && isImage || !hasAction && socialProfile.MatchString(link)
		return optsOut || isDecoration || strings.Contains(m.Header.Get("List-Unsubscribe"), "<"+link+">")
	})
	slices.SortStableFunc(links, func(a, b string) int { return scores[b] - scores[a] })
	return links
}

// score weighs the evidence. A token with a "Sign in" outweighs a "Reset password" without one.
func (l label) score(path string, isDecoration bool) (score int) {
	add := func(points int, applies bool) {
		if applies {
			score += points
		}
	}
	words := path + " " + l.text + l.alt
	add(4, mainAction.MatchString(words))
	add(2, otherAction.MatchString(words) && score == 0)
	add(1, mainAction.MatchString(path) || otherAction.MatchString(path))
	add(4, token.MatchString(path))
	add(3, l.isButton)
	add(-3, boilerplate.MatchString(words))
	add(-2, isDecoration)
	return score
}

func (m Message) labels() map[string]label {
	labels, rest := map[string]label{}, m.Text[:min(len(m.Text), maxSearched)]
	for _, link := range (Message{Text: rest}).Links() {
		before, after, found := strings.Cut(rest, link)
		if !found {
			continue
		}
		if phrase := lastPhrase.FindStringSubmatch(before); phrase != nil {
			before = phrase[1]
		}
		labels[link], rest = label{text: before[max(0, len(before)-100):]}, after
	}
	link := ""
	for z := html.NewTokenizer(strings.NewReader(m.HTML[:min(len(m.HTML), maxSearched)])); z.Next() != html.ErrorToken; {
		t := z.Token()
		if t.Type != html.TextToken && t.Data == "a" {
			link = href(t)
		}
		switch l := labels[link]; {
		case link == "" || len(l.text)+len(l.alt) > 400:
		case t.Type == html.TextToken:
			labels[link] = label{l.text + " " + strings.TrimSpace(t.Data), l.alt, l.isButton}
		case t.Data == "img":
			labels[link] = label{l.text, l.alt + " " + attribute(t, "alt"), l.isButton}
		case buttonStyle.MatchString(attribute(t, "class") + attribute(t, "style")):
			labels[link] = label{l.text, l.alt, true}
		}
	}
	return labels
}

// ignoredInURL are the characters that a browser drops from a URL.
var ignoredInURL = strings.NewReplacer("\t", "", "\r", "", "\n", "")

func href(t html.Token) string { return ignoredInURL.Replace(strings.TrimSpace(attribute(t, "href"))) }

func attribute(t html.Token, name string) string {
	if i := slices.IndexFunc(t.Attr, func(a html.Attribute) bool { return a.Key == name }); i >= 0 {
		return t.Attr[i].Val
	}
	return ""
}
