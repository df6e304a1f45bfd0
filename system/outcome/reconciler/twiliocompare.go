package reconciler

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"mailproof/system/delivery"
)

type twilioMessage struct {
	SID       string `json:"sid"`
	To        string `json:"to"`
	Body      string `json:"body"`
	Status    string `json:"status"`
	Direction string `json:"direction"`
	Created   string `json:"date_created"`
}

// compare says what the messages to a number show about a row. others are the other rows of that number. An empty
// page means that no message can be the row's.
//
// A message whose sid another row has is that row's. Of the rest, one with the same text is this row's only if there
// are more of them than the other rows with that text have attempts without a known end.
func compare(row delivery.Row, others []delivery.Row, listed []twilioMessage) Page {
	text := string(row.Rendered)
	if text == "" {
		return Page{} // a text is stored before it is sent
	}
	rivals := 0
	for _, other := range others {
		sids := sidsOf(other)
		listed = slices.DeleteFunc(listed, func(m twilioMessage) bool { return slices.Contains(sids, m.SID) })
		if string(other.Rendered) == text {
			rivals += max(0, other.Unresolved-len(sids))
		}
	}
	listed = slices.DeleteFunc(listed, func(m twilioMessage) bool { return !m.mayBe(text) })
	if len(listed) == 0 {
		return Page{}
	}
	equal := slices.DeleteFunc(slices.Clone(listed), func(m twilioMessage) bool { return !m.is(text) })
	good := slices.DeleteFunc(slices.Clone(equal), func(m twilioMessage) bool { return m.returned() != "" })
	line := Line{Key: row.DedupeKey, Event: Stored}
	switch {
	case rivals == 0 && len(equal) > 0:
		m := append(good, equal...)[0]
		line.ProviderID, line.Returned = m.SID, m.returned()
	case len(good) > rivals: // one of them is this row's; with a wrong sid, another row could be proven absent
	case len(equal) > 0:
		return Page{Doubt: fmt.Sprintf("message %s has its text, but may be that of another SMS to the number", equal[0].SID)}
	default:
		return Page{Doubt: fmt.Sprintf("message %s may be this one, with a changed or hidden text", listed[0].SID)}
	}
	return Page{Lines: []Line{line}}
}

func sidsOf(row delivery.Row) (sids []string) {
	for _, id := range []*string{row.ProviderMsgID, row.LateProviderID} {
		if id != nil && *id != "" && !slices.Contains(sids, *id) {
			sids = append(sids, *id)
		}
	}
	return sids
}

func (m twilioMessage) is(text string) bool {
	return m.Body == text || m.Body == "Sent from your Twilio trial account - "+text
}

// mayBe allows for what Twilio does to a text: it replaces punctuation (Smart Encoding), adds words, or hides it.
func (m twilioMessage) mayBe(text string) bool {
	return m.Body == "" || strings.Contains(m.Body, "**") || strings.Contains(letters(m.Body), "redacted") ||
		strings.Contains(letters(m.Body), letters(text))
}

// letters returns the letters and digits of a text, in their plainest form.
func letters(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Lu, unicode.Ll, unicode.Lo, unicode.Nd) {
			return unicode.ToLower(r)
		}
		return -1
	}, norm.NFKD.String(text))
}

// returned is the name of the report, if the message did not reach the phone.
func (m twilioMessage) returned() string {
	return map[string]string{"undelivered": "bounced", "failed": "failed", "canceled": "failed"}[m.Status]
}
