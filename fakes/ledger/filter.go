package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"mailproof/fakes/internal/address"
	"mailproof/fakes/internal/fold"
)

// Filter selects rows; zero fields select everything.
type Filter struct {
	Key        string // exact, as MessageID, Recipient, Client, Stage
	MessageID  string
	Recipient  string
	Client     string
	Stage      string
	Session    int64
	Stored     *bool
	Breach     *bool
	Injected   *bool  // a fault was injected
	Duplicated *bool  // a duplicate
	Q          string // found anywhere in the row's texts, without regard to case or to what a reader cannot see
	Finding    string // one of the row's findings

	withSpaces string // Recipient as the query string had it, if that differs
}

// stages are those that a row of any server can have reached.
var stages = []string{"mail", "rcpt", "data", "headers", "body", "dot", "request", "reserved", "stored", "replied"}

// fields returns the fields of f under their names in a query string.
func (f *Filter) fields() (texts map[string]*string, bools map[string]**bool) {
	texts = map[string]*string{
		"key": &f.Key, "message_id": &f.MessageID, "recipient": &f.Recipient,
		"client": &f.Client, "stage": &f.Stage, "q": &f.Q, "finding": &f.Finding,
	}
	bools = map[string]**bool{"stored": &f.Stored, "breach": &f.Breach, "injected": &f.Injected, "duplicated": &f.Duplicated}
	return texts, bools
}

// FilterNames returns the names that [ParseFilter] knows.
func FilterNames() []string {
	texts, bools := new(Filter).fields()
	return slices.Concat(slices.Sorted(maps.Keys(texts)), []string{"session"}, slices.Sorted(maps.Keys(bools)))
}

// ParseFilter reads a filter from a query string. Unknown names and values are errors: a
// mistyped filter must not look like an empty ledger.
func ParseFilter(q url.Values, also ...string) (Filter, error) {
	var f Filter
	texts, bools := f.fields()
	for name, values := range q {
		v := values[0]
		switch {
		case texts[name] != nil:
			*texts[name] = v
		case bools[name] != nil:
			b, err := strconv.ParseBool(v)
			if err != nil {
				return f, fmt.Errorf("%s=%q is not true or false", name, v)
			}
			*bools[name] = &b
		case name == "session":
			n, err := strconv.ParseInt(v, 10, 64)
			if err != nil {
				return f, fmt.Errorf("session=%q is not a number", v)
			}
			f.Session = n
		case !slices.Contains(also, name):
			return f, fmt.Errorf("unknown filter %q", name)
		}
	}
	if strings.Contains(f.Recipient, " ") && !strings.Contains(f.Recipient, `"`) {
		f.withSpaces = f.Recipient
		f.Recipient = strings.ReplaceAll(f.Recipient, " ", "+") // a query string turns the + of ann+shop@x into a space
	}
	return f, cmp.Or(oneOf("stage", f.Stage, stages), oneOf("finding", f.Finding, findings))
}

func oneOf(name, value string, known []string) error {
	if value == "" || slices.Contains(known, value) {
		return nil
	}
	return fmt.Errorf("%s=%q is not one of %s", name, value, strings.Join(known, ", "))
}

func (f Filter) Match(a Attempt) bool {
	switch {
	case f.Key != "" && f.Key != a.Key,
		f.MessageID != "" && f.MessageID != a.MessageID,
		f.Recipient != "" && !f.matchRecipient(a.Recipient),
		f.Client != "" && f.Client != a.Client,
		f.Stage != "" && f.Stage != a.Stage,
		f.Session != 0 && f.Session != a.Session,
		f.Stored != nil && *f.Stored != a.Stored,
		f.Breach != nil && *f.Breach != a.Breach,
		f.Injected != nil && *f.Injected != (a.Fault != ""),
		f.Duplicated != nil && *f.Duplicated != (a.Copy > 1),
		f.Finding != "" && !slices.Contains(a.Findings, f.Finding):
		return false
	}
	text := fold.Text(f.Q)
	return text == "" || a.mentions(text) || a.mentions(address.Unquote(text))
}

func (f Filter) matchRecipient(recipient string) bool {
	return address.Same(f.Recipient, recipient) || (f.withSpaces != "" && address.Same(f.withSpaces, recipient))
}

func (a Attempt) mentions(folded string) bool {
	texts := []string{a.Key, a.MessageID, a.Recipient, a.Sender, a.Client, a.Subject, a.Fault, a.Reply}
	return slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(fold.Text(s), folded) })
}

// LogLine is the row as a provider's delivery log would show it to a customer:
// what the server knows for certain, in one word and one sentence.
type LogLine struct {
	At        int64  `json:"at"` // monotonic ns
	Event     string `json:"event"`
	Session   int64  `json:"session"`
	Client    string `json:"client"`
	Key       string `json:"key,omitempty"`
	MessageID string `json:"message_id,omitempty"`
	Recipient string `json:"recipient,omitempty"`
	Detail    string `json:"detail"`
}

// Log turns a row into its line.
func (a Attempt) Log() LogLine {
	l := LogLine{At: a.To, Session: a.Session, Client: a.Client, Key: a.Key, MessageID: a.MessageID, Recipient: a.Recipient}
	reply := "the session ended without a response"
	if a.ReplyWritten {
		reply = "answered " + a.Reply
	}
	switch {
	case a.Open():
		l.Event, l.Detail = "running", "at stage "+a.Stage
	case a.Stored:
		l.Event, l.Detail = "stored", reply
	case a.Deduplicated:
		l.Event, l.Detail = "duplicate", "known already, no second copy; "+reply
	case a.ReplyWritten && a.HTTP() && a.Code >= 400:
		l.Event, l.Detail = httpRefusal(a.Code), reply+"; nothing stored"
	case a.ReplyWritten && a.Code/100 == 4:
		l.Event, l.Detail = "deferred", reply+"; nothing stored"
	case a.ReplyWritten && a.Code/100 == 5:
		l.Event, l.Detail = "rejected", reply+"; nothing stored"
	case a.ReplyWritten:
		l.Event, l.Detail = "discarded", reply+"; nothing stored"
	default:
		l.Event, l.Detail = "closed", "closed at stage "+a.Stage+", nothing stored"
	}
	return l
}

// httpRefusal classifies an HTTP status: 409 (another request runs), 429 and 5xx are temporary, all
// others permanent.
func httpRefusal(code int) string {
	if code == 409 || code == 429 || code >= 500 {
		return "deferred"
	}
	return "rejected"
}
