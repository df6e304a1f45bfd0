package verify

import (
	"cmp"
	"slices"

	"mailproof/harness/evidence"
)

// An SMS, a reminder and the message of another service are each a [Mail] like a ticket, so every
// check reads them. This file has what differs.

// take keeps the terms of the first request, or of the last replacement: a repeat has the same.
func (m *Mail) take(o *evidence.Op) {
	t := o.Terms
	isFirst := m.terms == (evidence.Terms{}) && m.Campaign == ""
	if isFirst || o.Replaces() {
		m.terms, m.SendAfter, m.ExpiresAt = t, t.SendAfter, t.ExpiresAt
	}
}

// ofPart is what an operation means for one more message of its booking.
func ofPart(o *evidence.Op, p evidence.Part) *evidence.Op {
	one := *o
	one.Key, one.Recipient, one.Email, one.Terms, one.Also, one.Answer = p.Key, p.Recipient, p.Email, p.Terms, nil, ""
	return &one
}

// shareEvents gives each message the events of the booking that asked for it, and each reminder the
// cancellations of its booking.
func (e *Evidence) shareEvents() {
	for _, m := range e.Mails {
		if of := e.Mails[m.terms.Event]; of != nil && of != m {
			m.Outbox, m.Topic = slices.Concat(of.Outbox, m.Outbox), slices.Concat(of.Topic, m.Topic)
		}
		if m.reminds = e.Mails[m.terms.Reminds]; m.reminds != nil {
			for _, o := range m.reminds.Ops {
				if shared := *o; o.Name == "cancel" {
					shared.Answer = "" // it was about the other message
					m.Ops = append(m.Ops, &shared)
				}
			}
		}
	}
}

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

func isSMS(a *evidence.Attempt) bool { return a.Transport == evidence.TransportSMS }

// server says whether the provider of the message removes duplicates.
func (e *Evidence) server(m *Mail) string {
	if m.SMS() {
		return "plain"
	}
	return e.Meta.Server
}

// policy returns the message's policy for an unknown outcome.
func (e *Evidence) policy(m *Mail) string {
	switch {
	case m.Campaign != "":
		return cmp.Or(e.Meta.Params[evidence.ParamMarketingPolicy], "at-most-once")
	case m.SMS():
		return cmp.Or(e.Meta.Params[evidence.ParamSMSPolicy], "at-most-once")
	}
	return e.Meta.Policy
}

// dueFrom returns the later of at and the time from which the message may be sent.
func (e *Evidence) dueFrom(m *Mail, at int64) int64 {
	if m.SendAfter.IsZero() {
		return at
	}
	return max(at, e.Monotonic(m.SendAfter))
}

// firstClaim is nil if the message was never claimed.
func (m *Mail) firstClaim() *Transition {
	if i := slices.IndexFunc(m.Transitions, func(tr Transition) bool { return tr.claim }); i >= 0 {
		return &m.Transitions[i]
	}
	return nil
}
