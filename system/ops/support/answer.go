package support

import (
	"cmp"
	"encoding/json"
	"strconv"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/ops/trace"
)

// Tones of an answer or a notice.
const (
	good    = trace.Good
	bad     = trace.Bad
	unsure  = trace.Unsure
	waiting = trace.Waiting
	neutral = trace.Neutral
)

const anotherSucceeded = "Another sending of this message succeeded."

// answer says whether the recipient got a message.
type answer struct {
	Tone, Short, Text string
	Reply             quote // of the server or the provider
}

// summary is a message in a list. It has nothing of the content.
type summary struct {
	answer
	Key, Kind, To string
	Created       time.Time
	Deleted       bool // only its key and outcome are left
	// TicketCancelled is set in a list, where the answer does not tell of the cancellation.
	TicketCancelled bool
}

// summarise needs the reports and the audit of m.
func summarise(r delivery.Row, m trace.Mail) summary {
	return summary{answer: answerOf(r, m), Key: r.DedupeKey, Kind: kindOf(r), To: r.Recipient, Created: r.CreatedAt}
}

func summariseDeleted(r delivery.Row) summary {
	kept := trace.DeletedAnswer(r)
	a := answer{Tone: kept.Tone, Short: kept.Short, Text: kept.Text}
	return summary{answer: a, Key: r.DedupeKey, Kind: "Message", Created: cmp.Or(r.CreatedAt, r.ChangedAt), Deleted: true}
}

func isTicket(r delivery.Row) bool { return r.BookingID != "" && !contract.IsRequestKey(r.DedupeKey) }

// kindOf names a message by its template or campaign. A subject may have a code.
func kindOf(r delivery.Row) string {
	kind := "Email"
	if r.Channel == contract.SMS {
		kind = "SMS"
	}
	var request struct{ Template string }
	_ = json.Unmarshal(r.Payload, &request) // an erased one has no template
	switch {
	case r.CampaignID != nil:
		kind += " of the campaign “" + *r.CampaignID + "”"
	case r.Type == contract.Marketing:
		kind = "Marketing email"
	case isTicket(r) && r.Generation > 1:
		kind += " with confirmation " + strconv.Itoa(r.Generation) + " of the reopened booking " + r.BookingID
	case isTicket(r):
		kind += " with the confirmation of " + r.BookingID
	case request.Template != "":
		kind += " “" + request.Template + "”"
	}
	if isCopy(r) {
		kind += ", sent again"
	}
	return kind
}

func factsOf(r delivery.Row, m trace.Mail) trace.Facts {
	return trace.Facts{
		Row: r, Attempts: m.FailedAttempts, Audit: m.Audit, Reports: m.Reports,
		DeliveredAt: m.DeliveredAt, DeliveredDespiteBounce: m.DeliveredDespiteBounce,
	}
}

func answerOf(r delivery.Row, m trace.Mail) answer {
	a := factsOf(r, m).Answer()
	return answer{a.Tone, a.Short, a.Text, quoteOf(a.Reply, r.Payload)}
}

// noteHold corrects the answer about an unsettled message that a cancellation holds.
func (a *answer) noteHold(r delivery.Row) {
	held := trace.Answer{Text: a.Text}
	held.NoteHold(r)
	a.Text = held.Text
}

func relative(t time.Time) string {
	if since := time.Since(t); since >= time.Minute {
		return trace.Span(since) + " ago"
	}
	return "just now"
}
