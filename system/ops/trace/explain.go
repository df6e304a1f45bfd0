package trace

import (
	"fmt"
	"strings"
	"time"

	"mailproof/internal/plural"
	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func explain(s Report) []string {
	if len(s.Mails) == 0 {
		return []string{"no email found for " + s.Asked + ": " + whyNotFound(s)}
	}
	out := rowsOfOneIntent(s)
	for _, m := range s.Mails {
		out = append(out, explainCopies(m, isSentAgain(s, m) || strings.Contains(m.DedupeKey, again))...)
		out = append(out, reported(m)...)
		out = append(out, cancelled(s, m)...)
	}
	return out
}

func whyNotFound(s Report) string {
	deleted := "the email was deleted after " + s.variable("RETENTION")
	switch {
	case ParseQuery(s.Asked).Address != "":
		return "the customer may have given another address, so try their booking or reference. Or " + deleted
	case s.monolith:
		return "there is no such order, key or reference, or " + deleted
	}
	return "its event has not arrived yet, was parked, or was lost and needs bookingd re-emit. Or " + deleted
}

// again is part of the keys of emails that were sent a second time on purpose.
const again = ":resend:"

// rowsOfOneIntent explains why there is one row, or more than one (CASE-1).
func rowsOfOneIntent(s Report) []string {
	byGeneration := map[int][]Mail{}
	var repeats, firsts []Mail
	for _, m := range s.Mails {
		if strings.Contains(m.DedupeKey, again) {
			repeats = append(repeats, m)
			continue
		}
		if contract.IsRequestKey(m.DedupeKey) { // an intent of its own, such as a reminder
			continue
		}
		firsts = append(firsts, m)
		byGeneration[m.Generation] = append(byGeneration[m.Generation], m)
	}
	var out []string
	switch {
	case len(s.Mails) == 1:
		out = append(out, s.Mails[0].DedupeKey+": one row, so it was requested once")
	case len(byGeneration) > 1:
		rows := fmt.Sprint(len(firsts), " rows")
		if len(firsts) < len(s.Mails) { // the others were requested, or sent again
			rows = fmt.Sprintf("%d of the %d rows are the tickets", len(firsts), len(s.Mails))
		}
		out = append(out, fmt.Sprintf("%s of %d generations: the booking was cancelled and reopened, and each generation has its own email",
			rows, len(byGeneration)))
	}
	for _, m := range repeats {
		out = append(out, fmt.Sprintf("%s was sent again on purpose%s", m.DedupeKey, byWhom(s, m)))
	}
	for g, mails := range byGeneration {
		if mails = twoOfOneType(mails); mails != nil {
			out = append(out, fmt.Sprintf("two rows of generation %d and type %s (%s and %s): two events asked for one email under different keys. "+
				"This is a defect of the service that wrote the events", g, mails[0].Type, mails[0].DedupeKey, mails[1].DedupeKey))
		}
	}
	return out
}

// twoOfOneType is nil for a ticket by email and by SMS.
func twoOfOneType(mails []Mail) []Mail {
	first := map[string]Mail{}
	for _, m := range mails {
		if other, ok := first[m.Type]; ok {
			return []Mail{other, m}
		}
		first[m.Type] = m
	}
	return nil
}

// byWhom finds the audit of a second email, which is on either row.
func byWhom(s Report, repeat Mail) string {
	for _, m := range s.Mails {
		for _, e := range m.Audit {
			if e.Action == "send-again" && (m.ID == repeat.ID || strings.HasPrefix(repeat.DedupeKey, m.DedupeKey+again)) {
				return fmt.Sprintf(" by %s: %s", e.Actor, orNone(e.Reason))
			}
		}
	}
	return ""
}

// Unresolved returns the number of attempts whose outcome is unknown.
func (m Mail) Unresolved() int {
	if m.Status == "SENT" && m.Unsettled > 0 {
		return m.Unsettled - 1 // the accepted one is known
	}
	return m.Unsettled
}

// storedCopies counts those in the provider's log.
func (m Mail) storedCopies() int {
	stored := 0
	for _, l := range m.Provider {
		if l.Event == "stored" {
			stored++
		}
	}
	return stored
}

// explainCopies says how many copies of one email there can be. With other sendings, a duplicate needs no further cause.
func explainCopies(m Mail, hasOtherSendings bool) []string {
	stored, unresolved := m.storedCopies(), m.Unresolved()
	var out []string
	switch {
	case m.Status == "SENT" && unresolved == 0 && len(m.FailedAttempts) > 0:
		out = append(out, m.DedupeKey+": only one attempt can have left a copy")
	case m.Status == "SENT" && unresolved == 0 && m.Attempts <= 1 && hasOtherSendings:
		out = append(out, m.DedupeKey+": one attempt, accepted")
	case m.Status == "SENT" && unresolved == 0 && m.Attempts <= 1 && contract.MailType(m.Type).Channel() == contract.SMS:
		out = append(out, m.DedupeKey+": one attempt, accepted. If the customer received a duplicate, Twilio or the carrier made it")
	case m.Status == "SENT" && unresolved == 0 && m.Attempts <= 1:
		out = append(out, m.DedupeKey+": one attempt, accepted. If the customer received a duplicate, it was made behind the mail server: look for forwarding or a mailing list")
	case m.Status == "SENT" && unresolved == 0:
		out = append(out, fmt.Sprintf("%s: %d attempts, all but the last rejected for certain. One copy was sent", m.DedupeKey, m.Attempts))
	case unresolved > 0 && m.Status != "SENDING":
		effect := "Each such attempt may have left a copy"
		if m.policy == delivery.Idempotent {
			effect = "Under the policy idempotent the provider keeps one copy at most"
		}
		out = append(out, fmt.Sprintf("%s: %s, and the outcome of %d is unknown. %s", m.DedupeKey, plural.Count(m.Attempts, "attempt"), unresolved, effect))
	}
	switch {
	case stored > 1:
		out = append(out, fmt.Sprintf("%s: the provider's log has %d copies", m.DedupeKey, stored))
	case stored == 1:
		out = append(out, m.DedupeKey+": the provider's log has one copy")
	case m.Status == "SENT" && m.ProviderNote != "":
		out = append(out, m.DedupeKey+": provider: "+m.ProviderNote)
	}
	return out
}

// reported explains what the provider reported after it had accepted the email.
func reported(m Mail) []string {
	var out []string
	if m.DeliveredDespiteBounce || m.DeliveredAt != nil && len(m.Reports) == 0 { // a mail server may accept an email and then return it
		out = append(out, m.DedupeKey+": delivered, reported by the provider: it arrived at the recipient's mail server")
	}
	for _, r := range m.Reports {
		what := "the recipient does not have it. If the address is right, remove it from the provider's list of suppressed addresses if there is one, then send the email again"
		if r.Event == "complained" {
			what = "it arrived, and the recipient marked it as spam"
		} else if m.DeliveredDespiteBounce {
			what = "that was another copy, so do not send the email again"
		} else if contract.MailType(m.Type).Channel() == contract.SMS {
			what = "the phone does not have it. Look the error up at https://www.twilio.com/docs/api/errors before you send the SMS again"
		}
		out = append(out, fmt.Sprintf("%s: %s, reported by the provider (%s): %s", m.DedupeKey, r.Event, orNone(r.Reason), what))
	}
	return out
}

// cancelled explains why a cancelled booking got its email, or did not (CASE-6).
func cancelled(s Report, m Mail) []string {
	if s.Cancel == nil || s.Cancel.Generation < m.Generation {
		return nil
	}
	at := s.Cancel.CancelledAt
	switch {
	case m.Status == "CANCELLED" && m.EventID == "" && s.monolith:
		return []string{m.DedupeKey + ": cancelled after its row was deleted (MONOLITHD_RETENTION): it may have been sent"}
	case m.Status == "CANCELLED" && m.EventID == "": // a tombstone
		return []string{m.DedupeKey + ": cancelled before its booking event arrived, no copy was sent. But if the booking event is older than " +
			"NOTIFYD_RETENTION, the email's row was deleted, and it may have been sent: the booking service knows (too-late)"}
	case m.Status == "CANCELLED":
		return []string{m.DedupeKey + ": cancelled in time, no copy was sent"}
	case m.Status == "UNKNOWN" && !m.discarded:
		return []string{m.DedupeKey + ": cancelled while the outcome of an attempt was unknown; " + s.program() + " is finding out whether it arrived (runbook reconcile-unknown)"}
	case m.Status != "SENT":
		return []string{fmt.Sprintf("%s: cancelled, and %s: it will not be sent", m.DedupeKey, m.Status)}
	case before(m.SentAt, at):
		return []string{fmt.Sprintf("%s: cancelled too late: it was SENT %s before the cancellation was received", m.DedupeKey, gap(*m.SentAt, at))}
	case before(m.FirstClaimed, at) && m.CancelAsked:
		return []string{fmt.Sprintf("%s: cancelled too late: an attempt had started before the cancellation was received, and was accepted %s after it", m.DedupeKey, gap(at, *m.SentAt))}
	case m.Created.After(at):
		return []string{m.DedupeKey + ": DEFECT: its row was created after the cancellation, and no tombstone stopped it"}
	default:
		return []string{m.DedupeKey + ": DEFECT: an attempt started after the cancellation was received"}
	}
}

func before(t *time.Time, than time.Time) bool { return t != nil && t.Before(than) }

func gap(from, to time.Time) string { return to.Sub(from).Round(time.Millisecond).String() }
