package support

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mailproof/system/ops/trace"
)

// A reply may quote any part of a message, cut short, encoded or spaced out, so nobody can list what to
// hide. The page lists what to show: status codes, and the words of which errors are made.

//go:embed words.txt
var wordList string

var vocabulary = func() map[string]bool {
	words := map[string]bool{}
	for _, w := range strings.Fields(wordList) {
		words[w] = true
	}
	return words
}()

const (
	hidden = "[…]"
	// minSecret is the length of the shortest code.
	minSecret = 4
)

var (
	enhancedStatus = regexp.MustCompile(`^([245]\d\d-)?#?[245]\.(\d\.\d{1,3})$`)
	basicStatus    = regexp.MustCompile(`^[245]\d\d$`)
	twilioError    = regexp.MustCompile(`^error [1-6]\d{4}$`)
	version        = regexp.MustCompile(`(\bversion|\bknown (is|are)|\d, and) \d{1,2},?$`)
	link           = regexp.MustCompile(`(?i)\S*(://|www\.|\.[a-z]{2,}/)\S*`)
	plainID        = regexp.MustCompile(`^<?[\w.:@+=~-]{1,200}>?$`)
)

// meanings of enhanced status codes without their class (RFC 3463, RFC 7505). Servers use the others loosely.
var meanings = map[string]string{
	"1.1": "the address does not exist", "1.2": "the domain does not exist", "1.3": "the address is malformed",
	"1.10": "the address or its domain takes no email", "2.1": "the mailbox is disabled or gets too much email", "2.2": "the mailbox is full",
	"3.4": "the email is too large", "7.1": "a policy or a spam filter refused it",
}

// quote is a redacted reply.
type quote struct{ Text, Meaning string }

func quoteOf(reply string, payload []byte) quote {
	q := quote{Text: redact(reply, payload)}
	for _, word := range strings.Fields(q.Text) {
		if m := enhancedStatus.FindStringSubmatch(bare(word)); m != nil {
			q.Meaning = meanings[m[2]]
			break
		}
	}
	return q
}

// redact returns what is safe to show of a text by a server, a provider or a parser. payload may be nil.
func redact(text string, payload []byte) string {
	text = trace.WithoutStage(text)
	for _, value := range valuesOf(payload) { // a passphrase may consist of known words
		text = strings.ReplaceAll(text, value, hidden)
	}
	var shown []string
	words := strings.Fields(text)
	for i, word := range words {
		switch {
		case bare(word) == "" || isKnown(bare(word)) || isStatus(words, i) || isVersion(words, i):
			shown = append(shown, word)
		case len(shown) == 0 || shown[len(shown)-1] != hidden:
			shown = append(shown, hidden)
		}
	}
	return strings.Join(shown, " ")
}

func bare(word string) string { return strings.ToLower(strings.Trim(word, `.,:;!?()'"`)) }

func isKnown(word string) bool {
	for part := range strings.SplitSeq(word, "-") {
		if !vocabulary[strings.TrimSuffix(part, "'s")] {
			return false
		}
	}
	return true
}

// isStatus takes three digits for a status only at the start of a reply: elsewhere they may be half of a code.
func isStatus(words []string, i int) bool {
	at := func(i int) string {
		if i < 0 || i >= len(words) {
			return ""
		}
		return bare(words[i])
	}
	startsReply := i == 0 || slices.Contains([]string{"smtp", "said", "bounce"}, at(i-1)) || enhancedStatus.MatchString(at(i+1))
	return enhancedStatus.MatchString(at(i)) || startsReply && basicStatus.MatchString(at(i)) || twilioError.MatchString(at(i-1)+" "+at(i))
}

// isVersion reports a version of an event in the error that refuses it. It is too short for a code.
func isVersion(words []string, i int) bool {
	return version.MatchString(strings.Join(words[max(0, i-2):i+1], " "))
}

// withoutSecrets is for what operators wrote, which stays readable: it hides links, and the message's values that have a digit.
func withoutSecrets(text string, payload []byte) string {
	for _, value := range valuesOf(payload) {
		if strings.ContainsAny(value, "0123456789") {
			text = strings.ReplaceAll(text, value, hidden)
		}
	}
	return link.ReplaceAllString(text, hidden)
}

// identifier hides what stands in the place of an id, and is something else.
func identifier(id string, payload []byte) string {
	if id != "" && !plainID.MatchString(id) {
		return hidden
	}
	return withoutSecrets(id, payload)
}

// valuesOf returns the strings and numbers of a JSON document that are long enough to be a code.
func valuesOf(payload []byte) (values []string) {
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if err != nil { // the end, also of a malformed one
			return values
		}
		isName := bytes.HasPrefix(bytes.TrimLeft(payload[decoder.InputOffset():], " \t\r\n"), []byte(":"))
		if value := fmt.Sprint(token); !isName && len(value) >= minSecret {
			values = append(values, value)
		}
	}
}
