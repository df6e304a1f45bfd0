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
	Notes         []trace.Note
}

func summarise(facts trace.Facts) summary {
	r := facts.Row
	a := facts.Answer()
	return summary{
		answer: answer{a.Tone, a.Short, a.Text, quoteOf(a.Reply, r.Payload)}, Notes: a.Notes,
		Key: r.DedupeKey, Kind: kindOf(r), To: r.Recipient, Created: r.CreatedAt,
	}
}

func summariseDeleted(r delivery.Row) summary {
	kept := trace.DeletedAnswer(r)
	a := answer{Tone: kept.Tone, Short: kept.Short, Text: kept.Text}
	return summary{answer: a, Key: r.DedupeKey, Kind: "Message", Created: cmp.Or(r.CreatedAt, r.ChangedAt), Deleted: true}
}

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
	case trace.IsTicket(r) && r.Generation > 1:
		kind += " with confirmation " + strconv.Itoa(r.Generation) + " of the reopened booking " + r.BookingID
	case trace.IsTicket(r):
		kind += " with the confirmation of " + r.BookingID
	case request.Template != "":
		kind += " “" + request.Template + "”"
	}
	if isCopy(r) {
		kind += ", sent again"
	}
	return kind
}

func relative(t time.Time) string {
	if since := time.Since(t); since >= time.Minute {
		return trace.Span(since) + " ago"
	}
	return "just now"
}
