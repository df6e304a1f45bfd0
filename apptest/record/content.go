package record

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/fakes/decode"
)

// Content is what tells emails with one subject apart, and whom an email is meant for.
type Content struct {
	// Text is a hash of the text parts. What a sender makes anew for each attempt is not in it:
	// headers, boundaries, and the contents of attachments that are not text. Their names count.
	Text string `json:"text"`
	// Shape is the same without numbers, codes and dates.
	Shape string `json:"shape"`
	// To are the addresses of the headers To and Cc, Named those in the text.
	To    []string `json:"to,omitempty"`
	Named []string `json:"named,omitempty"`
	// Parts is nil in older records, for bulk emails, and beyond [MostParts].
	Parts *content.Email `json:"parts,omitempty"`
}

// MostParts is for how many emails of a run the parts are kept, and for how many failed attempts.
const MostParts = 2000

const mostAddresses = 100 // of each kind in a Content

var address = regexp.MustCompile(`[a-z0-9][a-z0-9._+-]*@[a-z0-9-]+(?:\.[a-z0-9-]+)+`)

// ContentOf reads an email, of which the end may be missing.
func ContentOf(raw []byte) Content {
	m := decode.Email(raw)
	c := outline(m)
	c.Parts = content.Of(m)
	return c
}

// OutlineOf is [ContentOf] without the parts.
func OutlineOf(raw []byte) Content { return outline(decode.Email(raw)) }

func outline(m decode.Message) Content {
	parts := []string{m.Text, m.HTML}
	for _, a := range m.Attachments {
		parts = append(parts, a.Name, a.Text())
	}
	text := strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "\n")
	return Content{
		Text: hash(text), Shape: hash(Shape(text)), Named: addresses(text),
		To: addresses(strings.Join(slices.Concat(m.Header["To"], m.Header["Cc"]), " ")),
	}
}

func addresses(text string) []string {
	found := address.FindAllString(strings.ToLower(text), mostAddresses)
	slices.Sort(found)
	return slices.Compact(found)
}

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// Shape is [content.Shape].
func Shape(text string) string { return content.Shape(text) }
