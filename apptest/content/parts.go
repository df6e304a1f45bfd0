package content

import (
	"cmp"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Type says where in an email a part is.
type Type int

// The types of parts.
const (
	InFile     Type = iota
	InFileName      // which stays when a file is rendered again
	InLink
	InText
)

// Slot is the place of a part. It is the same in all emails that one template makes.
type Slot struct {
	Type Type
	// Name is ".pdf" for a file, "/join/…" or "/join/?token" in a link, and the words around a value in a text.
	Name string
}

// Part is one value of an email.
type Part struct {
	Slot
	Value string // of a file, its digest
	// Label is what the email calls it: the words or the path before it, or the name of the file.
	Label string
	Link  string // in which it is
	Code  bool
}

// Any stands for a value in the name of a slot.
const Any = "…"

var (
	placeholder = regexp.MustCompile(`^(?:None|undefined|null|NULL|nil|<nil>|NaN|\$?\{.*|\[object.*|<no.value>)$`)
	route       = regexp.MustCompile(`^[a-z][a-z_.-]{0,23}$`)
	origin      = regexp.MustCompile(`^(?:\w+://)?([^/?#:]*)[^/?#]*`)
)

// Blank reports whether a value is empty, or what a language prints for a missing one.
func Blank(value string) bool { return value == "" || placeholder.MatchString(value) }

// Covers reports whether a part in another slot also fills this one: a token may look like a word by chance.
func (s Slot) Covers(other Slot) bool {
	return s == other || s.Type == InLink && other.Type == InLink && strings.Count(s.Name, "/") == strings.Count(other.Name, "/") &&
		slices.EqualFunc(strings.Split(s.Name, "/"), strings.Split(other.Name, "/"), func(a, b string) bool {
			return a == b || a == Any && !strings.HasPrefix(b, "?")
		})
}

// Slot is the same for the files of one format.
func (f File) Slot() Slot {
	if ext := strings.ToLower(path.Ext(f.Name)); ext != "" && route.MatchString(ext[1:]) {
		return Slot{InFile, ext}
	}
	return Slot{InFile, f.Type}
}

// FilesIn are those of a slot, the largest first.
func (e *Email) FilesIn(slot Slot) []File {
	files := slices.DeleteFunc(slices.Clone(e.Files), func(f File) bool { return f.Slot() != slot })
	slices.SortStableFunc(files, func(a, b File) int { return b.Size - a.Size })
	return files
}

// Words lists those of the subject and both bodies.
func (e *Email) Words() []string { return strings.Fields(e.Subject + " " + e.Text + " " + e.HTML) }

// Parts takes an email apart. Whatever stands between two words of the template is a value, also nothing.
func (e *Email) Parts(template map[string]bool) (parts []Part) {
	for _, f := range e.Files {
		parts = append(parts, Part{Slot: f.Slot(), Value: f.Digest, Label: cmp.Or(f.Name, f.Type)},
			Part{Slot: Slot{InFileName, f.Slot().Name}, Value: f.Name, Label: f.Name})
	}
	for _, link := range e.Links {
		parts = append(parts, linkParts(link)...)
	}
	for _, text := range []string{e.Subject, e.Text, e.HTML} {
		words, from := slices.Concat([]string{""}, strings.Fields(text), []string{""}), 0
		for to := 1; to < len(words) && text != ""; to++ {
			if words[to] != "" && !template[words[to]] {
				continue
			}
			slot := Slot{InText, strings.TrimSpace(words[from] + " " + Any + " " + words[to])}
			if to == from+1 {
				parts = append(parts, Part{Slot: slot})
			}
			for i := from + 1; i < to; i++ {
				parts = append(parts, Part{Slot: slot, Value: words[i], Label: strings.Join(words[max(1, i-3):i], " "), Code: slices.Contains(e.Codes, words[i])})
			}
			from = to
		}
	}
	return parts
}

// Tokens are the values of a link that look random.
func Tokens(link string) (tokens []string) {
	for _, p := range linkParts(link) {
		if p.Name != "" && !route.MatchString(p.Value) && IsToken(p.Value) {
			tokens = append(tokens, p.Value)
		}
	}
	return tokens
}

// linkParts are the host, the segments of the path, and the parameters. Host and port may differ in each run,
// so they are in no slot's name.
func linkParts(link string) (parts []Part) {
	add := func(name, label, value string) {
		if plain, err := url.PathUnescape(value); err == nil {
			value = plain
		}
		parts = append(parts, Part{Slot: Slot{InLink, name}, Value: short(value), Label: label, Link: link})
	}
	host, name := origin.FindStringSubmatch(link), ""
	if add("", "", host[1]); host[0] != "" && Blank(host[1]) {
		return parts
	}
	for piece := range strings.SplitSeq(link[len(host[0]):], "#") {
		segments, query, found := strings.Cut(piece, "?")
		if !found && !strings.HasPrefix(piece, "/") && strings.Contains(strings.TrimRight(piece, "="), "=") {
			segments, query = "", piece
		}
		for segment := range strings.FieldsFuncSeq(segments, func(r rune) bool { return r == '/' }) {
			label := name
			if name += "/" + Any; route.MatchString(segment) && !Blank(segment) {
				name = label + "/" + segment
			}
			add(name, label, segment)
		}
		for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
			key, value, found := strings.Cut(strings.TrimPrefix(pair, "amp;"), "=")
			if !found {
				key, value = "", key
			}
			add(name+"/?"+key, name+"?"+key, value)
		}
	}
	return parts
}

// Counting cannot tell a token from the id of a batch that had one email without a fault, nor a shared
// secret from a coupon. What the email calls them can.
var (
	technical = regexp.MustCompile(`(?i)(?:\b|_)(?:utm_\w+|(?:batch|run|trace|worker|process|pid|host|server|instance|build|version|campaign|mailing|error|attempt)(?:e?s|_?id)?)(?:\b|_)`)
	access    = regexp.MustCompile(`(?i)reset|verif|confirm(?:\b|_|ation_token)|activat|magic|log-?in|sign.?in|password|one-time|\botp\b`)
	tokenKey  = regexp.MustCompile(`(?i)\?(?:\w*token|key|code|secret|t)$`)
)

// Incidental reports whether a value says when or by what an email was sent, not to whom.
func (p Part) Incidental() bool {
	label := p.Label
	if p.Type == InLink {
		label = label[strings.LastIndexAny(label, "/?")+1:]
	}
	return Blank(p.Value) || p.Type != InFile && IsTime(p.Value) || technical.MatchString(label)
}

// Technical reports whether a slot is for tracking or debugging.
func (s Slot) Technical() bool { return technical.MatchString(s.Name) }

// InPath reports whether a value is a segment of a link's path.
func (p Part) InPath() bool {
	return p.Type == InLink && p.Name != "" && !strings.Contains(p.Label, "?")
}

// Credential reports whether the email says that a value gives access to an account.
func (p Part) Credential() bool {
	return access.MatchString(p.Label) && (p.Code || p.InPath() || tokenKey.MatchString(p.Label))
}

// Describe names a part in a sentence.
func (p Part) Describe() string {
	switch {
	case p.Type == InFile, p.Type == InFileName:
		return "the attachment " + p.Label
	case p.Type == InLink && len(p.Link) > 120:
		return fmt.Sprintf("the link %.120s…", p.Link)
	case p.Type == InLink:
		return "the link " + p.Link
	case p.Code:
		return "the code " + p.Value
	}
	return fmt.Sprintf("%q", strings.TrimSpace(p.Label+" "+p.Value))
}
