package verify

import (
	"cmp"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// Mail is what is known of one dedupe key. An SMS, a reminder and the message of another service are each a Mail
// like a ticket, so every check reads them.
type Mail struct {
	Key string
	// SendAfter and ExpiresAt are the earliest and latest time that its request allows; zero: any.
	SendAfter, ExpiresAt time.Time
	// Campaign is the id of the campaign that asked for it, "" for an email of a
	// booking.
	Campaign    string
	Ops         []*evidence.Op
	Attempts    []*evidence.Attempt // by first byte
	Abandoned   []*evidence.Attempt // envelopes whose replies nobody has read; they are not among Attempts
	Transitions []Transition        // of its rows, in commit order
	Rows        []*evidence.MailState
	Outbox      []*evidence.OutboxLeft
	Topic       []*evidence.TopicRecord
	DeadLetters int // in the dead-letter queue
	Alerts      []*evidence.Alert

	terms   evidence.Terms
	reminds *Mail // the ticket, if this is its reminder
	runEnd  int64 // which ends a claim that is still open
}

// Words of an email's state in evidence.MailState, and as a row's status in the
// log of mailproof's own system.
const (
	pending   = "pending"
	sending   = "sending"
	sent      = "sent"
	failed    = "failed"
	unknown   = "unknown"
	dead      = "dead"
	cancelled = "cancelled"
	expired   = "expired"

	stPending   = "PENDING"
	stSending   = "SENDING"
	stSent      = "SENT"
	stFailed    = "FAILED"
	stUnknown   = "UNKNOWN"
	stDead      = "DEAD"
	stCancelled = "CANCELLED"
	stExpired   = "EXPIRED"
)

// State is the email's final state, "" without a row. With several rows
// (one-row-per-key reports that) it is the first one's.
func (m *Mail) State() string {
	if len(m.Rows) == 0 {
		return ""
	}
	return m.Rows[0].State
}

// IsUnfinished reports the state of an email that has no row yet, or waits for a worker.
func IsUnfinished(state string) bool {
	return state == "" || state == "pending" || state == "sending" || state == "failed"
}

func isMarketing(m *Mail) bool { return m.Campaign != "" }

// SMS reports that the request was for an SMS.
func (m *Mail) SMS() bool { return m.terms.SMS }

// direct reports a message that another service asked for. It has no booking and no outbox row.
func (m *Mail) direct() bool { return m.terms.Way != "" }

// provider is the server that the message goes to. A fault of the other one excuses nothing.
func (m *Mail) provider() evidence.Server {
	if m.SMS() {
		return evidence.SMSProvider
	}
	return serverMail
}

// sameChannel reports an attempt at the provider of the message.
func (m *Mail) sameChannel(a *evidence.Attempt) bool { return isSMS(a) == m.SMS() }

// refusal is the operation of a customer whose request cannot be carried out.
const refusal = "refusal"

// asks says whether an operation asks for an email; a cancellation does not.
func asks(o *evidence.Op) bool {
	return !withdraws(o) && o.Name != "replay" && o.Name != "ask" && o.Name != refusal && o.Name != evidence.OpCommand && o.Name != evidence.OpFound &&
		o.Name != evidence.OpCancelFailed
}

// withdraws reports an operation after which the email is not to be sent.
func withdraws(o *evidence.Op) bool {
	return o.Name == "cancel" || o.Name == "stop" || o.Name == evidence.OpUnsubscribe
}

func isSQL(o *evidence.Op) bool { return o.Terms.Way == evidence.BySQL }

// Asked is the best known outcome of the operations that asked for this email,
// "" if none did. One acknowledged request is enough; an unknown one outweighs
// a failed one, since it may have happened.
func (m *Mail) Asked() evidence.OpOutcome {
	var best evidence.OpOutcome
	for _, o := range m.Ops {
		if !asks(o) {
			continue
		}
		switch {
		case o.Outcome == evidence.OpOK:
			return evidence.OpOK
		case o.Outcome == evidence.OpUnknown, best == "":
			best = o.Outcome
		}
	}
	return best
}

// Confirmed reports an acknowledged request for this email.
func (m *Mail) Confirmed() bool { return m.Asked() == evidence.OpOK }

// MayBeCancelled reports a cancellation that happened or may have, of the email or of
// its whole campaign. An unsubscribe is one too.
func (m *Mail) MayBeCancelled() bool {
	return slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool {
		return withdraws(o) && o.Outcome != evidence.OpFail
	})
}

// request is the operation that the email is due to: its last replacement, else the first acknowledged
// one, else the first.
func (m *Mail) request() *evidence.Op {
	if o := replacement(m); o != nil {
		return o
	}
	var first *evidence.Op
	for _, o := range m.Ops {
		if !asks(o) {
			continue
		}
		if o.Outcome == evidence.OpOK {
			return o
		}
		if first == nil {
			first = o
		}
	}
	return first
}

// replacement returns the last operation that gave the email its values by replacing them, or nil.
func replacement(m *Mail) *evidence.Op {
	for _, o := range slices.Backward(m.Ops) {
		if o.Replaces() {
			return o
		}
	}
	return nil
}

// FirstAcknowledged returns the first acknowledged operation that asked for the email, or nil.
func FirstAcknowledged(m *Mail) *evidence.Op {
	for _, o := range m.Ops {
		if (o.Name == "confirm" || o.Name == "reopen" || o.Name == "campaign" || o.Name == evidence.OpNotify) && o.Outcome == evidence.OpOK {
			return o
		}
	}
	return nil
}

func (m *Mail) wasReplayed() bool {
	for _, o := range m.Ops {
		if o.Name == "replay" && o.Outcome != evidence.OpFail {
			return true
		}
	}
	return false
}

// DelayedBy reports whether the fault may delay the email: see [evidence.Fault.Delays].
func (m *Mail) DelayedBy(f *evidence.Fault) bool {
	o := m.request()
	return f.Delays == nil || o == nil || slices.ContainsFunc(f.Delays, func(pattern string) bool {
		fits, err := path.Match(pattern, strings.ToLower(o.Recipient))
		return fits || err != nil
	})
}

// Copies are the attempts that left a copy with the customer, by the time of
// the dot. Those that the server kept in breach of its protocol are not
// counted: see provider-breach.
func (m *Mail) Copies() []*evidence.Attempt {
	var copies []*evidence.Attempt
	for _, a := range m.Attempts {
		if a.Stored && !a.Breach {
			copies = append(copies, a)
		}
	}
	slices.SortStableFunc(copies, byDot)
	return copies
}

func byDot(a, b *evidence.Attempt) int { return cmp.Compare(a.DotAt, b.DotAt) }

func (m *Mail) storedAll() []*evidence.Attempt {
	var all []*evidence.Attempt
	for _, a := range m.Attempts {
		if a.Stored {
			all = append(all, a)
		}
	}
	return all
}

// Delivered reports whether the mail server stored the email, even in breach of its protocol.
func (m *Mail) Delivered() bool {
	return slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.Stored })
}

// discarded reports an attempt that was accepted and thrown away, in breach of
// RFC 5321 section 4.2.5.
func (m *Mail) discarded() bool {
	return slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.Breach && !a.Stored && accepted(a) })
}

// firstTaken returns the first attempt that named the email and was not refused for now, or nil.
func (m *Mail) firstTaken() *evidence.Attempt {
	var first *evidence.Attempt
	for _, a := range m.Attempts {
		isTaken := !refused(a) || failedPermanently(a)
		if isTaken && (first == nil || a.From < first.From) {
			first = a
		}
	}
	return first
}

// givenUp reports an undelivered email that timeouts can have ended, and that has not vanished.
func (m *Mail) givenUp() bool {
	return slices.Contains([]string{dead, unknown, expired}, m.State())
}

// isDueAtOnce reports an email, other than marketing, that is due when its row is stored.
func (m *Mail) isDueAtOnce() bool {
	return m.Campaign == "" && !m.SMS() && m.SendAfter.IsZero() && len(m.Transitions) > 0 && !m.wasReplayed()
}

// firstClaim is nil if the message was never claimed.
func (m *Mail) firstClaim() *Transition {
	if i := slices.IndexFunc(m.Transitions, func(tr Transition) bool { return tr.claim }); i >= 0 {
		return &m.Transitions[i]
	}
	return nil
}

// claims are those of an email, oldest first, each with the attempts that were made
// under it.
func (m *Mail) claims() []claim {
	var all []claim
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if n := len(all); n > 0 && all[n-1].next == "" && tr.From == stSending && (tr.claim || tr.To != stSending) {
			all[n-1].end, all[n-1].next, all[n-1].settled = tr.At, tr.To, tr
		}
		if tr.claim {
			all = append(all, claim{Transition: tr, mail: m, end: m.runEnd})
		}
	}
	for _, a := range m.Attempts {
		if c := ownClaim(all, a); c != nil {
			c.attempts = append(c.attempts, a)
		}
	}
	return all
}

// leaseStart is when the lease under which an attempt was made began: the
// commit of the latest claim before it, or the attempt's first byte.
func (m *Mail) leaseStart(a *evidence.Attempt) int64 {
	start := a.From
	for i := range m.Transitions {
		if m.Transitions[i].claim && m.Transitions[i].At <= a.From+sameInstant {
			start = min(m.Transitions[i].At, a.From)
		}
	}
	return start
}

// deaths counts how often the email became DEAD; without a log, whether it is.
func (m *Mail) deaths() int {
	n := 0
	for i := range m.Transitions {
		if m.Transitions[i].To == stDead && m.Transitions[i].From != stDead {
			n++
		}
	}
	if n == 0 && (m.State() == dead || m.wasReplayed()) {
		n = 1
	}
	return n
}

// rowsMade counts the rows of the email that the log saw made.
func (m *Mail) rowsMade() int {
	ids := map[string]bool{}
	for i := range m.Transitions {
		if m.Transitions[i].Op == "INSERT" {
			ids[m.Transitions[i].ID] = true
		}
	}
	return len(ids)
}

// Alerted reports an alert of one of these kinds.
func (m *Mail) Alerted(kinds ...string) bool {
	return slices.ContainsFunc(m.Alerts, func(a *evidence.Alert) bool { return slices.Contains(kinds, alertKind(a)) })
}

// cancelAcknowledged returns the first cancel that was acknowledged, nil if none was.
func (m *Mail) cancelAcknowledged() *evidence.Op {
	for _, o := range m.Ops {
		if o.Name == "cancel" && o.Outcome == evidence.OpOK {
			return o
		}
	}
	return nil
}

// firstCancel is when the email, or its campaign, was first cancelled: by a call, or by a record
// that the harness put on the topic. It is math.MaxInt64 if it never was.
func (m *Mail) firstCancel() int64 {
	first := int64(math.MaxInt64)
	if m.reminds != nil {
		first = m.reminds.firstCancel()
	}
	for _, o := range m.Ops {
		if withdraws(o) {
			first = min(first, o.Call)
		}
	}
	for _, rec := range m.Topic {
		if cancelRecord(rec) && rec.Producer != "" {
			first = min(first, rec.At)
		}
	}
	return first
}

// cancelRecords returns the records of the topic that cancel the email: its own, and those of its booking.
func (m *Mail) cancelRecords() []*evidence.TopicRecord {
	records := slices.Clone(m.Topic)
	if m.reminds != nil {
		records = append(records, m.reminds.Topic...)
	}
	return slices.DeleteFunc(records, func(rec *evidence.TopicRecord) bool { return !cancelRecord(rec) })
}

// Overtaken reports whether the email's first record on the topic is its cancellation.
func (m *Mail) Overtaken() bool {
	first := m.firstRecord()
	byHTTP := slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool { return asks(o) && o.Terms.Way == evidence.ByHTTP })
	return first != nil && cancelRecord(first) && !byHTTP
}

// firstRecord is nil if the email has no record on the topic, or records in different partitions:
// those have no order.
func (m *Mail) firstRecord() (first *evidence.TopicRecord) {
	for _, rec := range m.Topic {
		if first != nil && rec.Partition != first.Partition {
			return nil
		}
		if first == nil || rec.Offset < first.Offset {
			first = rec
		}
	}
	return first
}

func cancelRecord(rec *evidence.TopicRecord) bool { return strings.HasSuffix(rec.Type, "Cancelled") }
