package verify

import (
	"fmt"
	"math"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// lossRules decide whether an email that was not delivered is lost, or still visible to an operator.
type lossRules struct {
	clock    runClock
	config   *systemConfig
	columns  MailColumns
	faults   faultLog
	mails    *MailIndex
	ending   *Ending
	slowness *slownessRules
}

// lost reports an email that is owed and neither delivered nor visible, with
// what is missing.
func (losses *lossRules) lost(m *Mail) (bool, string) {
	asked := m.Asked()
	if asked != evidence.OpOK && (asked != evidence.OpUnknown || len(m.Rows)+len(m.Outbox) == 0) {
		return false, ""
	}
	if m.Delivered() || m.discarded() {
		return false, "" // provider-breach evaluates what was thrown away
	}
	if losses.ending.waiting(m) {
		left := losses.ending.unfinished(m)
		return left.stalled, left.why // one that still moves is quiesced's
	}
	if state := m.State(); (state == dead || state == unknown) && losses.ending.stillWorking() {
		return false, "" // its alert may wait in a queue; quiesced keeps the run from passing
	}
	switch m.State() {
	case dead:
		if m.DeadLetters == 0 {
			return true, "it is DEAD, and the dead-letter queue holds no message of it"
		}
		return !m.Alerted(alertDead), "it is DEAD, and no alert was raised"
	case unknown:
		return !m.Alerted(alertUnknown), "it is UNKNOWN, and no alert was raised"
	case expired:
		if why := losses.expiredEarly(m); why != "" {
			return true, why
		}
		return !losses.alertedWithCampaign(m, alertExpired, alertStale), "it is EXPIRED, and no alert was raised"
	case cancelled:
		if !m.MayBeCancelled() && m.firstCancel() == math.MaxInt64 {
			return true, "it is CANCELLED, and nobody cancelled it"
		}
		return cancelledUnasked(m), "it was CANCELLED before anybody asked for that"
	case sent:
		return true, "it is SENT, and the ledger holds no copy"
	case "":
		return losses.lostWithoutRow(m)
	default:
		return true, "its state is " + m.State()
	}
}

// alertedWithCampaign reports an alert of the email, or one for all the emails of
// its campaign.
func (losses *lossRules) alertedWithCampaign(m *Mail, kinds ...string) bool {
	if m.Alerted(kinds...) {
		return true
	}
	all := losses.mails.ByKey[campaignName(m.Campaign)]
	return m.Campaign != "" && all != nil && all.Alerted(kinds...)
}

// stillOnItsWay returns the span in which slowness can explain an email that [lossRules.lost] reports: the evidence shows
// it in the outbox, in Kafka or in a row that is not final, or only its alert is missing. It is zero for one that is gone.
func (losses *lossRules) stillOnItsWay(m *Mail) evidence.Span {
	waits := losses.ending.waiting(m) && !losses.consumedWithoutRow(m)
	lacksAlert := m.givenUp() && (m.State() != expired || losses.expiredEarly(m) == "")
	if !waits && !lacksAlert {
		return evidence.Span{}
	}
	return between(lastSign(m), losses.clock.end)
}

// consumedWithoutRow reports an email without a row, whose events have all left the outbox and will not be read again.
func (losses *lossRules) consumedWithoutRow(m *Mail) bool {
	inOutbox := slices.ContainsFunc(m.Outbox, func(o *evidence.OutboxLeft) bool { return !o.Published })
	unread := slices.ContainsFunc(m.Topic, func(rec *evidence.TopicRecord) bool {
		return rec.Offset >= losses.ending.final.Committed[rec.Partition]
	})
	return len(m.Rows)+len(m.Transitions) == 0 && len(m.Outbox) > 0 && losses.ending.final.Topic != nil && !inOutbox && !unread
}

// isOnlyLate reports that the machine was too slow for such an email to count as lost.
func (losses *lossRules) isOnlyLate(m *Mail) bool {
	return losses.slowness.excuses(Finding{Key: m.Key}, losses.stillOnItsWay(m))
}

// cancelledUnasked reports an email that became CANCELLED before the first cancel of
// it, or of its campaign, was called.
func cancelledUnasked(m *Mail) bool {
	asked := m.firstCancel()
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.To == stCancelled && tr.From != stCancelled {
			return tr.At+sameInstant < asked
		}
	}
	return false
}

// refusedFrom is the smallest event, in bytes, that Kafka may reject for its size. It is the
// default message.max.bytes (1 MiB + 12) less a record's overhead. A relay that gives up a
// smaller event, as during an outage, has lost it.
const refusedFrom = 1000 << 10

func (losses *lossRules) lostWithoutRow(m *Mail) (bool, string) {
	wasCancelled := m.Campaign == "" && m.MayBeCancelled()
	wasStopped := m.Campaign != "" && stoppedFirst(m)
	if wasCancelled || wasStopped {
		return false, ""
	}
	if m.Alerted(alertParked) && templateRefusal(losses.config, m) != "" {
		return false, "" // content-and-recipient reports it
	}
	if m.Alerted(alertParked) && !m.direct() {
		return losses.parkedUnread(m)
	}
	for _, o := range m.Outbox {
		if o.Dead && o.Bytes > 0 && o.Bytes < refusedFrom {
			return true, fmt.Sprintf("its outbox row was given up, and no broker refuses an event of %d bytes", o.Bytes)
		}
		if o.Dead {
			return !m.Alerted(alertDeadOutbox, "outbox-dead"), "its outbox row is dead, and no alert was raised"
		}
	}
	if m.Campaign != "" {
		return true, "its campaign was accepted, and the mail service holds no row of it"
	}
	if m.direct() {
		return true, "its request was accepted, and the mail service holds no row of it"
	}
	if len(m.Outbox) == 0 {
		return true, "no row of it exists anywhere"
	}
	return true, "its event left the outbox, and the mail service holds no row of it"
}

// parkedUnread reports an email whose event was parked although it is well-formed. An alert is
// no excuse, or a bridge could park every event and pass.
func (losses *lossRules) parkedUnread(m *Mail) (bool, string) {
	for i := range losses.faults {
		if f := &losses.faults[i]; f.Outcome == evidence.Installed && slices.Contains(f.Keys, m.Key) {
			return false, "" // its record was tampered with
		}
	}
	for _, rec := range m.Topic {
		own := func(o *evidence.OutboxLeft) bool { return o.EventID == rec.EventID }
		if rec.EventID != "" && slices.ContainsFunc(m.Outbox, own) {
			return true, fmt.Sprintf("its event %s was parked, and anybody can read it (partition %d, offset %d)", rec.EventID, rec.Partition, rec.Offset)
		}
	}
	return false, ""
}

// stoppedFirst reports whether the campaign may have been stopped, or the reader may have left, before it was accepted. Only
// then may its email have no row.
func stoppedFirst(m *Mail) bool {
	taken, stop := int64(math.MaxInt64), int64(math.MaxInt64)
	for _, o := range m.Ops {
		switch {
		case (o.Name == "stop" || o.Name == evidence.OpUnsubscribe) && o.Outcome != evidence.OpFail:
			stop = min(stop, o.Call)
		case asks(o) && o.Outcome == evidence.OpOK:
			taken = min(taken, o.Return)
		}
	}
	return stop < taken
}

// expiredEarly says why an email became EXPIRED too early. It returns "" if it did not, or if
// the time is unknown. An alert is no excuse, or a system could expire every email and pass.
func (losses *lossRules) expiredEarly(m *Mail) string {
	var end *Transition
	for i := range m.Transitions {
		if m.Transitions[i].To == stExpired {
			end = &m.Transitions[i]
		}
	}
	if end == nil {
		return ""
	}
	if m.direct() && !m.ExpiresAt.IsZero() {
		if early := m.ExpiresAt.Sub(end.CommitAt); early > 0 {
			return fmt.Sprintf("it became EXPIRED %s before the expires_at of its request", early.Round(time.Millisecond))
		}
		return ""
	}
	if end.From == "" { // its event came too late
		asked := m.request()
		if asked == nil || losses.config.staleAfter == 0 {
			return ""
		}
		if age := time.Duration(end.At - asked.Call); age < losses.config.staleAfter {
			return fmt.Sprintf("it is EXPIRED since %s after it was asked for, and is too old after %s", age.Round(time.Millisecond), losses.config.staleAfter)
		}
		return ""
	}
	column := losses.columns.ExpiresAt
	if column == "" {
		return ""
	}
	// Both are times of the database's own clock.
	text := end.New[column]
	if text == "" {
		return "it is EXPIRED, and has no expiry time"
	}
	at, err := parsePGTime(text)
	switch {
	case err != nil:
		return fmt.Sprintf("it is EXPIRED, and its time cannot be read: %v", err)
	case end.CommitAt.Before(at):
		return fmt.Sprintf("it became EXPIRED at %s, but expires only at %s", end.CommitAt.UTC().Format(time.RFC3339Nano), at.UTC().Format(time.RFC3339Nano))
	}
	return ""
}
