package verify

import "slices"

var deadJustified = Check{
	Name:      "dead-justified",
	Statement: "An email becomes DEAD only after a permanent failure, for a malformed address, or after all its attempts have failed. A limit of the account makes no email DEAD. The dead-letter queue holds the dead emails and nothing else.",
	IfEmpty:   EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			// A cancellation leaves the dead letter of an email that had died where it is.
			buried := m.State() == dead || m.State() == cancelled && m.deaths() > 0
			if m.DeadLetters > 0 && !buried && !e.Ending.waiting(m) {
				r.Behind(m.Key, "the dead-letter queue holds %d messages of it, and its state is %q", m.DeadLetters, m.State())
			}
			if m.State() == dead {
				r.Looked(1)
				checkDeath(e, m, r)
			}
			checkDeadAlerts(e.clock, e.Mails, e.delays, m, r)
		}
	},
}

func checkDeath(e *Evidence, m *Mail, r *Report) {
	for _, a := range m.Attempts {
		// A rejection before a replay does not explain a second death.
		if failedPermanently(a) && !overLimit(a) && !slices.ContainsFunc(m.Transitions, func(tr Transition) bool { return revives(&tr) && tr.At > a.From }) {
			return
		}
	}
	if noAddress(m) || isRefusedAfterCommit(e.config, m) { // content-and-recipient reports the latter
		return
	}
	made := m.Rows[0].Attempts
	if limit := e.rows.attemptLimit(m); made < limit {
		r.Slowed(e.rows.overruns(m), m.Key, "DEAD after %d of %d attempts, and the mail server never rejected it permanently", made, limit)
		return
	}
	claims := m.claims()
	if len(claims) == 0 { // no log: the ledger has to show each attempt
		life := e.Mails.Lifetime(m.Key)
		if len(m.Attempts) < m.Rows[0].Attempts && !e.delays.workerAffected(life.From, life.To) {
			r.Slowed(life, m.Key, "DEAD with %d attempts claimed, but the mail server saw only %d", m.Rows[0].Attempts, len(m.Attempts))
		}
		return
	}
	// The attempts before the last one are evaluated by failures-have-a-cause.
	last := claims[len(claims)-1]
	if last.next != stDead {
		return
	}
	if a := e.failures.limitCharged(m, last); a != nil {
		r.Slowed(e.rows.overrun(last), m.Key, "DEAD: attempt %d was %s; a limit of the account is not the fault of the email", a.ID, replyOf(a))
	} else if e.failures.cause(m, last) == "" {
		r.Slowed(last.held(), m.Key, "DEAD: %s, and nothing from outside made it fail", e.rows.describe(last))
	} else if f := e.failures.connectionRefused(last); f != nil {
		r.Slowed(e.rows.overrun(last), m.Key, "DEAD: %s, because %s refused every connection; an outage of the server is not the fault of the email", e.rows.describe(last), f.Name)
	}
}

// checkDeadAlerts finds alerts of an email that never was dead, and a second
// alert of the same death that no fault explains.
func checkDeadAlerts(clock runClock, mails *MailIndex, delays *delayCauses, m *Mail, r *Report) {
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
	if alerts > deaths && !delays.workerAffected(firstDeath(clock, m), clock.end) {
		r.Slowed(mails.Lifetime(m.Key), m.Key, "%d alerts for %d deaths, and no fault explains a repeat", alerts, deaths)
	}
}

// firstDeath is when the email first became DEAD; without a log, the start.
func firstDeath(clock runClock, m *Mail) int64 {
	for i := range m.Transitions {
		if m.Transitions[i].To == stDead {
			return m.Transitions[i].At
		}
	}
	return clock.start
}
