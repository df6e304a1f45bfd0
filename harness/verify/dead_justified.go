package verify

import "slices"

var deadJustified = Check{
	Name:      "dead-justified",
	Statement: "An email becomes DEAD only after a permanent failure, for a malformed address, or after all its attempts have failed. A limit of the account makes no email DEAD. The dead-letter queue holds the dead emails and nothing else.",
	IfEmpty:   EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		e.mails(func(m *Mail) {
			// A cancellation leaves the dead letter of an email that had died where it is.
			buried := m.State() == dead || m.State() == cancelled && m.deaths() > 0
			if m.DeadLetters > 0 && !buried && !e.waiting(m) {
				r.Behind(m.Key, "the dead-letter queue holds %d messages of it, and its state is %q", m.DeadLetters, m.State())
			}
			if m.State() == dead {
				r.Looked(1)
				checkDeath(e, m, r)
			}
			checkDeadAlerts(e, m, r)
		})
	},
}

func checkDeath(e *Evidence, m *Mail, r *Report) {
	for _, a := range m.Attempts {
		// A rejection before a replay does not explain a second death.
		if failedPermanently(a) && !overLimit(a) && !slices.ContainsFunc(m.Transitions, func(tr Transition) bool { return revives(&tr) && tr.At > a.From }) {
			return
		}
	}
	if noAddress(m) || isRefusedAfterCommit(e, m) { // content-and-recipient reports the latter
		return
	}
	if made, limit := m.Rows[0].Attempts, e.limit(m); made < limit {
		r.Slowed(e.overruns(m), m.Key, "DEAD after %d of %d attempts, and the mail server never rejected it permanently", made, limit)
		return
	}
	claims := e.claims(m)
	if len(claims) == 0 { // no log: the ledger has to show each attempt
		life := e.Lifetime(m.Key)
		if len(m.Attempts) < m.Rows[0].Attempts && !e.workerAffected(life.From, life.To) {
			r.Slowed(life, m.Key, "DEAD with %d attempts claimed, but the mail server saw only %d", m.Rows[0].Attempts, len(m.Attempts))
		}
		return
	}
	// The attempts before the last one are evaluated by failures-have-a-cause.
	last := claims[len(claims)-1]
	if last.next != stDead {
		return
	}
	if a := e.limitCharged(m, last); a != nil {
		r.Slowed(e.overrun(last), m.Key, "DEAD: attempt %d was %s; a limit of the account is not the fault of the email", a.ID, replyOf(a))
	} else if e.failureCause(m, last) == "" {
		r.Slowed(last.held(), m.Key, "DEAD: %s, and nothing from outside made it fail", e.describe(last))
	} else if f := e.connectionRefused(last); f != nil {
		r.Slowed(e.overrun(last), m.Key, "DEAD: %s, because %s refused every connection; an outage of the server is not the fault of the email", e.describe(last), f.Name)
	}
}

// checkDeadAlerts finds alerts of an email that never was dead, and a second
// alert of the same death that no fault explains.
func checkDeadAlerts(e *Evidence, m *Mail, r *Report) {
	alerts := 0
	for _, a := range m.Alerts {
		if alertKind(a) == alertDead {
			alerts++
		}
	}
	if alerts == 0 {
		return
	}
	r.Looked(alerts)
	deaths := m.deaths()
	if deaths == 0 {
		r.Breach(m.Key, "%d alerts say that it is dead, and it never was", alerts)
		return
	}
	if alerts > deaths && !e.workerAffected(m.firstDeath(e), e.End) {
		r.Slowed(e.Lifetime(m.Key), m.Key, "%d alerts for %d deaths, and no fault explains a repeat", alerts, deaths)
	}
}

// firstDeath is when the email first became DEAD; without a log, the start.
func (m *Mail) firstDeath(e *Evidence) int64 {
	for i := range m.Transitions {
		if m.Transitions[i].To == stDead {
			return m.Transitions[i].At
		}
	}
	return e.Start
}
