package trace

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/internal/plural"
	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/sendagain"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/sms"
	"mailproof/system/provider"
)

// Tones of an answer, as the page's style.css names them.
const (
	Good    = "good"
	Bad     = "bad"
	Unsure  = "unsure"
	Waiting = "waiting"
	Neutral = "neutral"
)

// AskRecipient ends the answer about an UNKNOWN message.
const AskRecipient = " Ask the recipient to look for it."

// Answer says whether the recipient got a message.
type Answer struct {
	Tone, Short, Text string
	Reply             string // of the server or the provider
	Notes             []Note
}

// Answer says whether the recipient got the message, and what has become of its booking or its request.
func (m Facts) Answer() Answer {
	a := m.ofStatus()
	a.Notes = m.notes()
	return a
}

func (m Facts) ofStatus() Answer {
	r, reply := m.Row, m.LastError()
	switch r.Status {
	case delivery.Sent:
		return m.sentAnswer()
	case delivery.Dead:
		a := Answer{Tone: Bad, Short: "No", Text: m.whyGivenUp() + " " + m.remedy(), Reply: reply}
		if name := sms.CapOf(r); name != "" {
			a.Text, a.Reply = "It was not sent, because of a limit on SMS: "+name+".", ""
		}
		if m.IsDiscarded() {
			a.Text = "It could not be delivered, and an operator discarded it."
		}
		return a
	case delivery.Unknown:
		a := Answer{Tone: Unsure, Short: "Perhaps", Text: "It was handed over, but no reply confirmed it." + AskRecipient, Reply: reply}
		if m.IsDiscarded() {
			a.Text += " An operator discarded it, so it is not tried again."
		} else if r.DiscardedAt != nil {
			a.Text += " An operator sent a copy instead, so it is not tried again."
		}
		return a
	case delivery.Expired:
		return Answer{Tone: Bad, Short: "No", Text: "It expired before it could be sent.", Reply: reply}
	case delivery.Cancelled:
		return m.cancelledAnswer()
	}
	return m.waitingAnswer()
}

// reportAnswers are the provider's reports that decide the answer, the strongest first. The timeline shows all.
var reportAnswers = []struct{ event, tone, short, text string }{
	{"complained", Good, "Yes", "It arrived, and the recipient marked it as spam."},
	{"bounced", Bad, "No", "It was sent, but it bounced."},
	{"suppressed", Bad, "No", "The provider accepted it, but dropped it: the address is on the provider's own suppression list. Lift it there before you send it again."},
	{"failed", Bad, "No", "The provider accepted it, but could not deliver it."},
}

func (m Facts) sentAnswer() Answer {
	r := m.Row
	for _, a := range reportAnswers {
		for _, report := range m.Reports {
			ofOtherCopy := m.DeliveredDespiteBounce && sendagain.IsBounce(report.Event)
			if report.Event == a.event && !ofOtherCopy {
				return Answer{Tone: a.tone, Short: a.short, Text: a.text, Reply: report.Reason}
			}
		}
	}
	if m.DeliveredDespiteBounce {
		return Answer{Tone: Good, Short: "Yes", Text: "One copy arrived at the recipient's mail server, as the provider reported. Another copy bounced."}
	}
	if m.DeliveredAt != nil {
		return Answer{Tone: Good, Short: "Yes", Text: "It arrived at the recipient's mail server, as the provider reported on " + Clock(*m.DeliveredAt) + "."}
	}
	if slices.ContainsFunc(m.Audit, func(e dlq.Entry) bool { return e.Action == "found" }) {
		return Answer{Tone: Good, Short: "Yes", Text: "An operator recorded that it arrived."}
	}
	if m.isSettledLater() {
		return Answer{Tone: Good, Short: "Sent", Text: "No reply confirmed it at first. On " + Clock(*r.SentAt) + " it was found to be accepted, and no bounce has been reported."}
	}
	text := "The mail server accepted it on %s, and no bounce has been reported."
	if r.Channel == contract.SMS {
		text = "The SMS provider accepted it on %s, and no failure has been reported."
	}
	return Answer{Tone: Good, Short: "Sent", Text: fmt.Sprintf(text, Clock(*r.SentAt))}
}

// cancelledAnswer does not say no for a tombstone that may stand in the place of a deleted row.
// That of a request never does, because its key outlives the retention.
func (m Facts) cancelledAnswer() Answer {
	r := m.Row
	const perhapsSent = " If it was first requested so long ago that its record is deleted, it may have been sent then."
	isTombstone := r.EventID == nil && r.CampaignID == nil && !contract.IsRequestKey(r.DedupeKey)
	mayBeRequest := func(e ParkedEvent) bool { return e.Hold == nil }
	switch {
	case isTombstone && r.LateRequest == delivery.StaleRequest:
		return Answer{Tone: Neutral, Short: "Cancelled", Text: "It was cancelled, and an old request for it arrived afterwards." + perhapsSent}
	case isTombstone && r.LateRequest != delivery.FreshRequest && slices.ContainsFunc(m.parked, mayBeRequest):
		return Answer{Tone: Neutral, Short: "Cancelled", Text: "It was cancelled, and the event that asked for it may be among the parked ones." + perhapsSent}
	case isTombstone && r.LateRequest != delivery.FreshRequest:
		return Answer{Tone: Neutral, Short: "Cancelled", Text: "It was cancelled, and no request for it is on record." + perhapsSent}
	}
	return Answer{Tone: Neutral, Short: "No", Text: whyCancelled(r)}
}

func whyCancelled(r delivery.Row) string {
	switch {
	case r.LastError != nil && *r.LastError == delivery.SuppressedError:
		return "It was not sent, because this address gets no marketing."
	case r.CampaignID != nil && r.Recipient != "":
		return "Its campaign was stopped before it was sent."
	}
	return "It was cancelled before it was sent."
}

func (m Facts) waitingAnswer() Answer {
	r := m.Row
	a := Answer{Tone: Waiting, Short: "Not yet", Reply: m.LastError()}
	switch {
	case r.Status == delivery.Sending && r.LockedUntil != nil && r.LockedUntil.Before(time.Now()):
		a.Tone, a.Short = Unsure, "Perhaps"
		a.Text = "An attempt began, and its process has not reported back, so it may have arrived. A running process will take it over."
	case r.Status == delivery.Sending:
		a.Text = "It is being sent now."
	case r.Unresolved > 0:
		a.Tone, a.Short = Unsure, "Perhaps"
		a.Text = "An attempt got no reply, so it may have arrived. " + m.unlessHeld("It will be tried again."+m.due("That")+m.lanePause())
	default:
		a.Text = m.unlessHeld(m.whyWaiting())
	}
	return a
}

// unlessHeld replaces what would come next, if a cancellation holds the message.
func (m Facts) unlessHeld(next string) string {
	if len(m.Holds) > 0 {
		return "It is on hold."
	}
	return next
}

func (m Facts) whyWaiting() string {
	r := m.Row
	switch {
	case r.AttemptLimit == 0 && r.UnrenderableSince != nil:
		return "Its template is missing, or its data does not fit. Unless a process with other templates accepts it, it will fail for good."
	case r.SendAfter != nil && r.SendAfter.After(time.Now()):
		return "It is scheduled for " + Clock(*r.SendAfter) + "."
	case isPostponed(r):
		return "It is postponed, and keeps its attempts." + m.due("It") + m.lanePause()
	case r.Status == delivery.Failed:
		return "An attempt failed." + m.due("The next one") + m.lanePause()
	}
	return "It is in the queue." + m.lanePause()
}

// due is a further sentence on the time of the next attempt, or "".
func (m Facts) due(subject string) string {
	switch at := m.Row.NextAttemptAt; {
	case at == nil:
		return ""
	case at.Before(time.Now()):
		return " " + subject + " has been due since " + Clock(*at) + "."
	default:
		return " " + subject + " is due on " + Clock(*at) + "."
	}
}

// lanePause is a further sentence, or "".
func (m Facts) lanePause() string {
	if m.pause == "" {
		return ""
	}
	return " Its lane is " + m.pause + "."
}

// isPostponed reports that a worker put the message back without an attempt. Only its last error records that.
func isPostponed(r delivery.Row) bool {
	return r.Status == delivery.Failed && r.LastError != nil && strings.HasPrefix(*r.LastError, "postponed: ")
}

// LastError is "" if there is none.
func (m Facts) LastError() string {
	if m.Row.LastError == nil {
		return ""
	}
	return *m.Row.LastError
}

// IsDiscarded reports that an operator has given the message up.
func (m Facts) IsDiscarded() bool {
	return slices.ContainsFunc(m.Audit, func(e dlq.Entry) bool {
		if m.Row.DiscardedAt != nil { // send-again sets it too
			return e.Action == "discard" && !e.At.Before(*m.Row.DiscardedAt)
		}
		return e.Action == "discard" && e.Version == m.Row.Version
	})
}

// Clock formats a time for people.
func Clock(t time.Time) string { return t.UTC().Format("2 Jan 2006, 15:04:05 UTC") }

// whyGivenUp is for a DEAD message.
func (m Facts) whyGivenUp() string {
	n := len(m.Attempts)
	switch {
	case m.HasMalformedRecipient() && m.Row.Channel == contract.SMS:
		return "Its phone number is malformed, so no provider was asked."
	case m.HasMalformedRecipient():
		return "Its address is malformed, so no server was asked."
	case stageOf(m.LastError()) == provider.StageRender:
		return "It could not be put together, so no server was asked."
	case n == 0 || m.Attempts[n-1].Number != m.Row.Attempts:
		return "It could not be delivered."
	case m.Attempts[n-1].Outcome == rejected:
		return "It was given up, because it was rejected for good."
	}
	return "It was given up, because it has used up its " + plural.Count(m.Row.Attempts, "attempt") + "."
}

// remedy is for a DEAD message.
func (m Facts) remedy() string {
	canBeCopied := !m.IsCancelled() && m.Row.Type != contract.Marketing
	if m.HasMalformedRecipient() && canBeCopied {
		return "A replay would fail again, but an operator can send a copy to the right recipient with the command “send-again --to”."
	}
	return "It waits for an operator."
}

// HasMalformedRecipient reports that the message has failed for its address or number, and would fail again.
func (m Facts) HasMalformedRecipient() bool {
	r := m.Row
	if r.Recipient == "" || stageOf(m.LastError()) != provider.StageRender {
		return false
	}
	_, err := provider.ParseAddress(address.Trim(r.Recipient))
	if r.Channel == contract.SMS {
		_, err = provider.ParseNumber(r.Recipient)
	}
	return err != nil
}

// copiesNote says whether the recipient may have a sent message twice. It is "" if there is no cause to ask.
func copiesNote(r delivery.Row, policy delivery.Policy) string {
	unconfirmed := r.Unresolved - 1 // the accepted one is known
	if r.Status != delivery.Sent || unconfirmed < 1 || r.Attempts <= 1 {
		return ""
	}
	cause := "no reply was recorded for " + plural.Count(unconfirmed, "earlier attempt")
	if policy == delivery.Idempotent {
		return "They should have it only once: " + cause + ", but under the policy idempotent the provider drops a second copy."
	}
	return "They may have it more than once: " + cause + ", which may have arrived too."
}

// Span is a duration in whole units.
func Span(d time.Duration) string {
	switch {
	case d < time.Minute:
		return plural.Count(int(d.Seconds()), "second")
	case d < 2*time.Hour:
		return plural.Count(int(d.Minutes()), "minute")
	case d < 48*time.Hour:
		return plural.Count(int(d.Hours()), "hour")
	}
	return plural.Count(int(d.Hours()/24), "day")
}
