package verify

import "time"

// singleFlight evaluates claims and not sessions, because a paused worker's session may overlap
// that of the next worker.
var singleFlight = Check{
	Name:      "single-flight",
	Statement: "One worker at a time owns an email. Each claim raises the fencing token by one, and is committed before the email is sent. No claim is made before the previous lease has expired.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			for i := range m.Transitions {
				checkClaim(e.Columns.Mails, m, &m.Transitions[i], r)
				checkOneTransaction(m, i, r)
			}
		}
	},
}

func checkClaim(columns MailColumns, m *Mail, tr *Transition, r *Report) {
	if tr.Before == nil || tr.New == nil {
		return
	}
	before, ok1 := number(tr.Before, columns.Token)
	after, ok2 := number(tr.New, columns.Token)
	if !ok1 || !ok2 {
		return
	}
	if !tr.claim {
		if before != after {
			r.Breach(m.Key, "token went from %d to %d without a claim (%s → %s, commit %d)", before, after, tr.From, tr.To, tr.Order)
		}
		return
	}
	r.Looked(1)
	if after != before+1 {
		r.Breach(m.Key, "a claim took token %d after %d (commit %d)", after, before, tr.Order)
	}
	if tr.From != stSending {
		return
	}
	until, err := parsePGTime(tr.Before[columns.LockedUntil])
	if err != nil {
		r.Find(HarnessError, m.Key, "column %s of a row that is being sent: %v", columns.LockedUntil, err)
		return
	}
	if tr.CommitAt.Before(until) {
		r.Breach(m.Key, "claimed by another while the lease of token %d lived for another %s (commit %d)",
			before, until.Sub(tr.CommitAt).Round(time.Millisecond), tr.Order)
	}
}

// checkOneTransaction finds a claim and its outcome in one transaction. No other worker saw
// that claim, and its lock blocked a cancellation (TRAP-1-4).
func checkOneTransaction(m *Mail, i int, r *Report) {
	if i == 0 || m.Transitions[i].From != stSending {
		return
	}
	claim, end := &m.Transitions[i-1], &m.Transitions[i]
	if claim.claim && claim.XID != 0 && claim.XID == end.XID && claim.Database == end.Database {
		r.Breach(m.Key, "claimed and settled as %s in one transaction (%d): its claim was never to be seen", end.To, end.XID)
	}
}
