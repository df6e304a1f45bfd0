package verify

import "time"

var expiryIsHonoured = Check{
	Name:      "expiry-is-honoured",
	Statement: "No worker claims an email after its expires_at, so an expired email is not sent (OB-11, CASE-2).",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		column := e.Columns.Mails.ExpiresAt
		if column == "" {
			r.skip("the system's rows do not say when an email expires")
			return
		}
		for _, m := range e.Mails.All {
			for i := range m.Transitions {
				checkNotExpired(m, &m.Transitions[i], column, r)
			}
		}
	},
}

// checkNotExpired compares a claim with the expiry that was asked for, and with the one in the row.
func checkNotExpired(m *Mail, tr *Transition, column string, r *Report) {
	if late := tr.CommitAt.Sub(m.ExpiresAt); tr.claim && !m.ExpiresAt.IsZero() && late > claimInProgress {
		what := "request"
		if m.Campaign != "" {
			what = "campaign"
		}
		r.Slowed(between(tr.At-int64(late), tr.At), m.Key, "claimed %s after its %s had expired (commit %d)", late.Round(time.Millisecond), what, tr.Order)
		return
	}
	text := tr.New[column]
	if text == "" || (tr.From != "" && !tr.claim) {
		return // a row counts once, when it comes, and with each claim
	}
	r.Looked(1)
	at, err := parsePGTime(text)
	if err != nil {
		r.Find(HarnessError, m.Key, "column %s: %v", column, err)
		return
	}
	if late := tr.CommitAt.Sub(at); tr.claim && late > claimInProgress {
		r.Slowed(between(tr.At-int64(late), tr.At), m.Key, "claimed %s after it had expired (commit %d)", late.Round(time.Millisecond), tr.Order)
	}
}
