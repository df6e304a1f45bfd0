package verify

import (
	"fmt"
	"slices"
	"time"
)

// legal is the state table: status before → statuses that may follow. ""
// stands for no row. Transitions out of a final state are terminal-is-final's. The log reader has two more: see
// [rowLog.isEarlyAbsence].
var legal = map[string][]string{
	"": {stPending, stCancelled, stExpired},
	// A waiting email becomes DEAD without an attempt if its channel has no sender.
	stPending: {stSending, stSent, stUnknown, stCancelled, stExpired, stDead},
	stFailed:  {stSending, stSent, stUnknown, stCancelled, stExpired, stDead},
	stSending: {stSent, stFailed, stUnknown, stDead, stCancelled},
	stUnknown: {stSent, stCancelled, stPending},
}

var legalTransitions = Check{
	Name:      "legal-transitions",
	Statement: "Every committed transition of a row is in the state table.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			for i := range m.Transitions {
				tr := &m.Transitions[i]
				if tr.From == tr.To || tr.Op == "DELETE" {
					continue
				}
				r.Looked(1)
				if tr.From == stSending && tr.To == stPending && isRefusedAfterCommit(e.config, m) {
					continue // content-and-recipient reports it
				}
				if e.rows.isEarlyAbsence(tr) {
					if why := whyNotAbsent(e.Columns.Mails, m, tr); why != "" {
						r.Breach(m.Key, "%s → %s needs a proof that the email is absent, but %s (commit %d)", tr.From, tr.To, why, tr.Order)
					}
					continue
				}
				if next, ok := legal[tr.From]; ok && !slices.Contains(next, tr.To) {
					r.Breach(m.Key, "%s → %s is no transition of the state table (commit %d)", orNone(tr.From), tr.To, tr.Order)
				}
			}
		}
	},
}

var terminalIsFinal = Check{
	Name:      "terminal-is-final",
	Statement: "SENT, CANCELLED and EXPIRED are final. A row leaves DEAD only by a cancellation or a replay. A replay never undoes a cancellation. No unfinished row is deleted.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			for i := range m.Transitions {
				checkFinal(e.Columns.Mails, m, &m.Transitions[i], r)
			}
		}
	},
}

func checkFinal(columns MailColumns, m *Mail, tr *Transition, r *Report) {
	r.Looked(1)
	if tr.Op == "DELETE" {
		switch tr.From {
		case stPending, stFailed, stSending, stUnknown:
			r.Breach(m.Key, "the row was deleted while it was %s (commit %d)", tr.From, tr.Order)
		}
		return
	}
	if tr.From == tr.To {
		return
	}
	switch tr.From {
	case stSent, stCancelled, stExpired:
		r.Breach(m.Key, "%s is final, and the row went on to %s (commit %d)", tr.From, tr.To, tr.Order)
	case stDead:
		if tr.To == stPending && isTrue(tr.Before[columns.CancelAsked]) {
			r.Breach(m.Key, "a replay of an email whose cancellation was asked for (commit %d)", tr.Order)
		} else if tr.To != stPending && tr.To != stCancelled {
			r.Breach(m.Key, "DEAD → %s, only a replay or a cancellation leaves DEAD (commit %d)", tr.To, tr.Order)
		}
	}
}

// dotWindow is how long after its row's last change a worker may write the final dot without extending its lease.
const dotWindow = 3 * time.Second

// whyNotAbsent says why the log reader must not have made that transition, or returns "". The mail server's ledger
// decides whether the proof was true.
func whyNotAbsent(columns MailColumns, m *Mail, tr *Transition) string {
	for _, a := range m.Attempts {
		if a.Stored && a.From < tr.At-sameInstant {
			return fmt.Sprintf("the mail server stored attempt %d", a.ID)
		}
	}
	if tr.New[columns.Limit] != tr.Before[columns.Limit] {
		return "it changed the limit of attempts"
	}
	if tr.From == stFailed {
		return ""
	}
	if tr.Before[columnDotToken] != tr.Before[columns.Token] {
		return "the claim was made by an earlier release, whose worker may write its dot until the lease is over"
	}
	changed, err := parsePGTime(tr.Before[columnChangedAt])
	if err != nil {
		return fmt.Sprintf("column %s: %v", columnChangedAt, err)
	}
	if age := tr.CommitAt.Sub(changed); age < dotWindow {
		return fmt.Sprintf("the row had changed only %s before, so its worker could still write the dot", age.Round(time.Millisecond))
	}
	return ""
}
