package verify

import (
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// dotWindow is how long after its row's last change a worker may write the final dot without extending its lease.
const dotWindow = 3 * time.Second

// The columns that an early proof of absence depends on. A release without dot_token makes no such proof.
const (
	columnDotToken  = "dot_token"
	columnChangedAt = "changed_at"
)

// isEarlyAbsence reports the transition by which the log reader ends an email's wait for its retry delay or its lease.
func (e *Evidence) isEarlyAbsence(tr *Transition) bool {
	_, isKnown := tr.New[columnDotToken]
	isWaiting := tr.From == stFailed || tr.From == stSending
	return isWaiting && tr.To == stPending && isKnown && e.Meta.Params[evidence.ParamPostfixLog] != ""
}

// whyNotAbsent says why the log reader must not have made that transition, or returns "". The mail server's ledger
// decides whether the proof was true.
func (e *Evidence) whyNotAbsent(m *Mail, tr *Transition) string {
	for _, a := range m.Attempts {
		if a.Stored && a.From < tr.At-sameInstant {
			return fmt.Sprintf("the mail server stored attempt %d", a.ID)
		}
	}
	columns := e.Columns.Mails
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

// provenAbsentBetween reports that the log reader has ended the wait between two attempts. No proof ends the wait
// after a refusal.
func (e *Evidence) provenAbsentBetween(m *Mail, a, next *evidence.Attempt) bool {
	isProof := func(tr Transition) bool {
		return e.isEarlyAbsence(&tr) && tr.At >= a.From && tr.At <= next.From+sameInstant
	}
	mayBeUnknown := !answered(a) || e.unresolved(m, a, next.From) != ""
	return mayBeUnknown && slices.ContainsFunc(m.Transitions, isProof)
}
