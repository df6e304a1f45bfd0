package verify

import (
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// providerIDIsOwn looks for the id in what the mail server said of the email: the
// reply to an attempt, or the Message-ID under which its log lists the email.
var providerIDIsOwn = Check{
	Name:      "provider-id-is-own",
	Statement: "A SENT row holds the id that the mail server gave to an accepted attempt of the same email; no other row holds one.",
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			for _, row := range m.Rows {
				r.Looked(1)
				id := row.ProviderID
				names := func(a *evidence.Attempt) bool {
					return (a.Stored || a.Deduplicated || accepted(a)) && (containsWord(a.Reply, id) || containsWord(a.MessageID, id))
				}
				switch {
				case id == "" && row.State == sent && !foundByOperator(m):
					r.Breach(m.Key, "the row is SENT and holds no id of the mail server")
				case id != "" && row.State != sent:
					r.Breach(m.Key, "the row is %s and holds the mail server's id %q", row.State, id)
				case id != "" && !slices.ContainsFunc(m.Attempts, names):
					r.Breach(m.Key, "the row holds the mail server's id %q, which no accepted attempt of this email was given", id)
				}
			}
		}
	},
}

// containsWord reports whether word stands in text and is not part of a longer
// number or name.
func containsWord(text, word string) bool {
	for from := 0; from < len(text); {
		i := strings.Index(text[from:], word)
		if i < 0 {
			return false
		}
		begin, end := from+i, from+i+len(word)
		if (begin == 0 || !isWordByte(text[begin-1])) && (end == len(text) || !isWordByte(text[end])) {
			return true
		}
		from = begin + 1
	}
	return false
}

// foundByOperator reports that an operator has, or may have, made the email SENT.
func foundByOperator(m *Mail) bool {
	return slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool { return o.Name == evidence.OpFound })
}
