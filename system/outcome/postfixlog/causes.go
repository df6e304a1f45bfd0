package postfixlog

import (
	"fmt"
	"slices"

	"mailproof/system/contract/address"
)

// whyUnproven says why the log does not prove how a transaction with the email's own Message-ID ended.
func (w *window) whyUnproven(own *transaction) string {
	if own.has(discarded) {
		return "a filter of Postfix discarded it as " + own.name.id
	}
	doubt := fmt.Sprintf("queue id %s has its Message-ID, and the log does not prove how that transaction ended", own.name.id)
	if own.session == nil {
		return doubt + ": " + w.whyNoClient(own)
	}
	for _, i := range w.interruptions {
		if i.position > own.position && !own.session.closed {
			return doubt + ": " + i.reason
		}
	}
	return doubt
}

// whyNoClient says why a transaction has no "client=" line.
func (w *window) whyNoClient(t *transaction) string {
	for _, other := range w.withQueueID(t.name.id) {
		if other.session != nil && other.name.host != t.name.host {
			return fmt.Sprintf("smtpd logs as the host %q, and cleanup as %q; give both the same myhostname in master.cf, or set enable_long_queue_ids",
				other.name.host, t.name.host)
		}
	}
	return "the log has no \"client=\" line of smtpd for queue id " + t.name.id
}

// lacks says that the log does not have the arrival of a sent email, and what the log has instead.
func (w *window) lacks(sent email, role string) string {
	doubt := fmt.Sprintf("the log lacks %s, %s", sent.key, role)
	if cause := w.whyNoArrival(sent); cause != "" {
		return doubt + ": " + cause
	}
	if w.first > 0 {
		return fmt.Sprintf("the part of the log that the reader still holds lacks %s, %s", sent.key, role)
	}
	return doubt
}

// whyNoArrival returns "" if the log has no trace of a sent email.
func (w *window) whyNoArrival(sent email) string {
	named := w.withQueueID(sent.queueID)
	for _, t := range named {
		if t.messageID == digestOf(sent.reference) && t.session == nil {
			return w.whyNoClient(t)
		}
	}
	for _, t := range named {
		switch {
		case t.has(discarded | discardAnnounced):
			return "a DISCARD action threw its queue id " + t.name.id + " away"
		case t.has(hasMessageID) && t.messageID != digestOf(sent.reference):
			return "its queue id " + t.name.id + " has another Message-ID, so header_checks or a proxy may remove or replace the Message-ID"
		}
	}
	if t := w.firstCopy(sent); t != nil {
		return "queue id " + t.name.id + " has its Message-ID, but may be a content filter's copy, a requeued email or an older email"
	}
	return ""
}

// withQueueID returns the transactions of all hosts that have used a queue id. It reads the whole window.
func (w *window) withQueueID(id string) []*transaction {
	var named []*transaction
	for _, t := range w.transactions {
		if t.name.id == id && id != "" {
			named = append(named, t)
		}
	}
	return named
}

// doubtWithin says why the email may have arrived within a span, although the span has no Message-ID of the email.
func (w *window) doubtWithin(within span, e email) string {
	if within.from < w.forgottenUntil {
		return "the part of the log that the reader still holds lacks a transaction whose Message-ID was logged at that time"
	}
	for _, i := range w.interruptions {
		isWithin := i.position > within.from && i.position <= within.to
		wasOver := !i.overAt.IsZero() && i.overAt.Before(e.clock.earliest(e.firstClaimed))
		if isWithin && !wasOver {
			return "lines may be missing: " + i.reason
		}
	}
	recipient := address.Canonical(e.recipient)
	for _, t := range w.transactions[within.from-w.first : within.to-w.first] {
		switch {
		case t.has(hasMessageID) || t.isForAnother(recipient):
		case t.name.id == "":
			return "a transaction went to a proxy filter, and has no queue id"
		case t.fate() != refused:
			return w.whyAnonymous(t)
		}
	}
	overlaps := func(gap span) bool { return gap.from <= within.to && gap.to > within.from }
	if slices.ContainsFunc(w.gaps, overlaps) {
		return "lines are missing: a session of that time counts more emails than the log shows"
	}
	return ""
}

// whyAnonymous names a transaction that has no Message-ID.
func (w *window) whyAnonymous(t *transaction) string {
	const lack = "the log has neither its Message-ID nor proof that it was aborted"
	switch {
	case t.has(discarded | discardAnnounced):
		return fmt.Sprintf("queue id %s may be this email: a DISCARD action threw it away before Postfix logged a Message-ID", t.name.id)
	case t.session == nil:
		return fmt.Sprintf("queue id %s may be this email, or one that was queued before the log begins: %s", t.name.id, lack)
	}
	return fmt.Sprintf("queue id %s may be this email, or another client's transaction: it came from %s, and %s", t.name.id, t.session.client, lack)
}
