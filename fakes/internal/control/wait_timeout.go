package control

import (
	"fmt"
	"strings"
	"time"

	"mailproof/fakes/ledger"
)

const (
	// recently is how long before a wait an attempt may have ended that is mentioned although it names no
	// recipient of the search.
	recently                  = time.Minute
	maxExplained, maxOutcomes = 20, 8
)

// explain says what happened to the recipients of a request, and returns their latest attempts.
func (h *handler) explain(req waitRequest, began int64) (string, []ledger.Attempt) {
	named := req.recipient != "" || len(req.query.Recipients) > 0
	since := began - int64(recently)
	held := map[int64]bool{}
	for _, hold := range h.Holds.List() {
		held[hold.Session] = true
	}
	messages := map[int64]int64{} // by row
	for _, m := range h.inbox.Box.All() {
		for _, row := range m.Rows {
			messages[row] = m.ID
		}
	}
	var own, others history
	for _, a := range h.Ledger.Snapshot() {
		switch recent := a.Open() || a.To >= since; {
		case a.Recipient != "" && (req.concerns(a.Recipient) || !named && recent):
			own.add(a, a.Recipient, held[a.Session], req.whyNot(messages[a.ID]))
		case a.Recipient == "" && recent:
			others.add(a, "before a recipient was named", held[a.Session], "")
		}
	}
	if len(own.attempts) > 0 {
		return own.String() + h.describeTLSFailures(since), own.attempts
	}
	for _, s := range h.Ledger.Sessions() {
		switch {
		case s.To < since:
		case s.Fault != "":
			others.count(outcome{"a connection", "hit by " + s.Fault, byRules(s.Rules)})
		case s.Refusal != "":
			others.count(outcome{"a connection", "refused", " (" + s.Refusal + ")"})
		}
	}
	text := "nothing was sent lately"
	if named {
		text = "nothing was sent to that recipient"
	}
	if len(others.outcomes) > 0 {
		text += "; " + others.String()
	}
	return text + h.describeTLSFailures(since), append([]ledger.Attempt{}, others.attempts...)
}

// whyNot says why the stored message with this number was not returned. A message that is gone has 0.
func (req waitRequest) whyNot(message int64) string {
	switch {
	case message == 0:
		return "deleted"
	case message <= req.after:
		return "not after the cursor"
	case message > req.searched:
		return "too late"
	}
	return "the search does not match"
}

// history counts equal outcomes, and keeps the latest attempts.
type history struct {
	outcomes []outcome // in the order of their first occurrence
	counts   map[outcome]int
	attempts []ledger.Attempt
}

// outcome reads "who: what twice, cause".
type outcome struct{ who, what, cause string }

func (h *history) add(a ledger.Attempt, who string, held bool, whyNot string) {
	h.attempts = append(h.attempts[max(len(h.attempts)+1-maxExplained, 0):], a)
	o := outcome{who: who, cause: byRules(a.Rules)}
	switch {
	case a.Stored:
		o.what = "stored"
		o.cause = fmt.Sprintf(", with the subject %q, but %s", a.Subject, whyNot)
	case a.Open() && held:
		o.what = "held at stage " + a.Stage
	case a.Open() && !a.ReplyWritten: // a client can read the reply before its row has ended
		o.what = "still at stage " + a.Stage
	case a.Deduplicated:
		o.what = "deduplicated"
	case a.ReplyWritten && a.Code >= 300:
		o.what = fmt.Sprintf("refused with %d", a.Code)
		if o.cause == "" {
			o.cause = " (" + a.Reply + ")"
		}
	case a.ReplyWritten:
		o.what = fmt.Sprintf("accepted with %d but not stored", a.Code)
	default:
		o.what = "closed at stage " + a.Stage
	}
	h.count(o)
}

func (h *history) count(o outcome) {
	if h.counts == nil {
		h.counts = map[outcome]int{}
	}
	if h.counts[o]++; h.counts[o] == 1 {
		h.outcomes = append(h.outcomes, o)
	}
}

func (h *history) String() string {
	var parts []string
	skipped := max(len(h.outcomes)-maxOutcomes, 0)
	if skipped > 0 {
		parts = append(parts, fmt.Sprintf("earlier outcomes left out: %d", skipped))
	}
	for _, o := range h.outcomes[skipped:] {
		parts = append(parts, o.who+": "+o.what+" "+times(h.counts[o])+o.cause)
	}
	return strings.Join(parts, "; ")
}

func byRules(ids []string) string {
	if len(ids) == 0 {
		return ""
	}
	return ", by rule " + strings.Join(ids, " and ")
}

func times(n int) string {
	switch n {
	case 1:
		return "once"
	case 2:
		return "twice"
	}
	return fmt.Sprintf("%d times", n)
}
