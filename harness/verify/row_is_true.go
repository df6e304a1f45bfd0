package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// rowIsTrue compares a row's attempts and time of sending with the log and the ledger.
var rowIsTrue = Check{
	Name:      "row-is-true",
	Statement: "Each claim adds one to the attempts of a row. An attempt is subtracted again only if the mail server never evaluated the email, and always if the connection was refused or a limit of the account was reached. A row becomes SENT after the mail server has read the email, and records that time.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			for i := range m.Transitions {
				checkAttemptCount(e.config, e.rows, e.ledger, m, i, r)
				checkSentTime(e.clock, e.Columns.Mails, m, &m.Transitions[i], r)
			}
			for _, c := range m.claims() {
				checkOutageIsFree(e.rows, e.failures, m, c, r)
				// throttle-is-honoured has the replies with Retry-After.
				if a := e.failures.limitCharged(m, c); a != nil && (a.RetryAfter <= 0 || !throttled(a)) {
					r.Slowed(e.rows.overrun(c), m.Key, "attempt %d met a limit of the account (%s), and the row counts it (commit %d)", a.ID, replyOf(a), c.settled.Order)
				}
			}
		}
	},
}

func checkAttemptCount(config *systemConfig, rows *rowLog, ledger *providerLedger, m *Mail, i int, r *Report) {
	tr := &m.Transitions[i]
	before, ok1 := number(tr.Before, rows.columns.Attempts)
	after, ok2 := number(tr.New, rows.columns.Attempts)
	if !ok1 || !ok2 {
		return
	}
	r.Looked(1)
	switch diff := after - before; {
	case tr.claim && diff != 1:
		r.Breach(m.Key, "a claim changed the number of attempts from %d to %d (commit %d)", before, after, tr.Order)
	case tr.claim || diff == 0:
	case diff == -1 && tr.From == stSending && i > 0:
		began := m.Transitions[i-1].At
		evaluated := slices.IndexFunc(m.Attempts, func(a *evidence.Attempt) bool {
			return a.From >= began-sameInstant && a.To <= tr.At && a.DotAt > 0 && !aboutSender(a) && !ledger.inRun(a) && !causesFailover(config, a)
		})
		if evaluated >= 0 {
			r.Slowed(rows.overruns(m), m.Key, "attempt %d got %q, and the row does not count it (commit %d)", m.Attempts[evaluated].ID, m.Attempts[evaluated].Reply, tr.Order)
		}
	default:
		r.Breach(m.Key, "%s → %s changed the number of attempts from %d to %d (commit %d)", orNone(tr.From), tr.To, before, after, tr.Order)
	}
}

// checkOutageIsFree finds an attempt that the row counts although its worker could not connect.
// A long outage would then make every email DEAD.
func checkOutageIsFree(rows *rowLog, failures *failureCauses, m *Mail, c claim, r *Report) {
	f := failures.connectionRefused(c)
	if f == nil || c.next != stFailed && c.next != stDead {
		return
	}
	r.Looked(1)
	claimed, _ := number(c.New, rows.columns.Attempts)
	if after, ok := number(c.settled.New, rows.columns.Attempts); ok && after >= claimed {
		r.Slowed(rows.overrun(c), m.Key, "%s refused the connection of attempt %d, and the row counts it (%s)", f.Name, claimed, c.next)
	}
}

// checkSentTime looks at the transition to SENT.
func checkSentTime(clock runClock, columns MailColumns, m *Mail, tr *Transition, r *Report) {
	if tr.To != stSent || tr.From == stSent {
		return
	}
	r.Looked(1)
	var first *evidence.Attempt // that the server read to its end
	for _, a := range m.Attempts {
		if a.DotAt > 0 && (first == nil || a.DotAt < first.DotAt) {
			first = a
		}
	}
	if first == nil || first.DotAt > tr.At+sameInstant {
		r.Breach(m.Key, "SENT before the mail server had read the email (commit %d)", tr.Order)
		return
	}
	column := columns.SentAt
	if column == "" {
		return
	}
	at, err := parsePGTime(tr.New[column])
	if err != nil {
		r.Breach(m.Key, "SENT, and column %s: %v (commit %d)", column, err, tr.Order)
		return
	}
	if t := clock.monotonic(at); t < first.From-sameInstant || t > tr.At+sameInstant {
		r.Breach(m.Key, "SENT since %s, and it was sent between %s and %s (commit %d)", clock.ms(t), clock.ms(first.From), clock.ms(tr.At), tr.Order)
	}
}
