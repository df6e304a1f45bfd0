package verify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// dotWithinLease finds a worker that sends without checking its lease after a pause. Under
// at-least-once, duplicates-explained must excuse that duplicate.
//
// It misses a worker that lost its lease before the attempt began, because it then uses another
// worker's claim. duplicates-explained and no-needless-send find that duplicate. It wrongly
// reports a worker that was paused in the microseconds between its lease check and the write.
var dotWithinLease = Check{
	Name:      "dot-within-lease",
	Statement: "A worker sends the final dot only while it owns the email. Its claim is committed, its lease has not expired, and no outcome is recorded yet.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses, // no attempt reaches the dot while a server rejects every recipient
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			for _, a := range m.Attempts {
				checkDot(e, m, a, r)
			}
		}
	},
}

// checkDot compares the time at which the dot was read with the lease of the attempt's claim.
//
// It skips attempts whose dot may have been written much earlier: see dotWasOnItsWay. A session
// that was held before the 354 counts, because a client must wait for that reply (RFC 5321
// 3.3). A session held at the dot counts too, because the ledger records the time first.
func checkDot(e *Evidence, m *Mail, a *evidence.Attempt, r *Report) {
	if a.DotAt == 0 || e.excuses.dotWasOnItsWay(a) {
		return
	}
	if e.Ending.duringReading(a.From) {
		return // the log may end before its claim
	}
	if len(m.Transitions) == 0 {
		return // nothing-lost and no-unrequested-email evaluate an email without a row
	}
	r.Looked(1)
	claim := claimOfAttempt(m, a)
	if claim == nil {
		r.Breach(m.Key, "the dot of attempt %d by %s was read before any claim of its row was committed: a cancellation or a second worker would not have seen it", a.ID, a.Client)
		return
	}
	lease := leaseAt(e.Columns.Mails, m, claim, a.DotAt)
	until, err := e.rows.leaseEnd(lease)
	if err != nil {
		r.Find(HarnessError, m.Key, "column %s of a row that is being sent: %v", e.Columns.Mails.LockedUntil, err)
		return
	}
	late := time.Duration(a.DotAt - until)
	if certain := wokeAfterLease(e.processes, a, until); certain || late > dotTolerance {
		text := fmt.Sprintf("the dot of attempt %d by %s was read %s after its lease was over (token %s, commit %d)",
			a.ID, a.Client, late.Round(time.Millisecond), claim.New[e.Columns.Mails.Token], lease.Order)
		if certain {
			r.Breach(m.Key, "%s", text)
		} else {
			r.Missed(until, a.DotAt, m.Key, "%s", text)
		}
		return
	}
	if end := settleOf(m, claim); end != nil && time.Duration(a.DotAt-end.At) > dotTolerance {
		r.Missed(end.At, a.DotAt, m.Key, "the dot of attempt %d by %s was read %s after its row had become %s (commit %d), and no claim came between",
			a.ID, a.Client, time.Duration(a.DotAt-end.At).Round(time.Millisecond), orNone(end.To), end.Order)
	}
}

// wokeAfterLease reports a worker that was paused while it waited for the 354, and resumed after
// its lease. It wrote the dot after that, however busy the machine was.
func wokeAfterLease(processes *processLog, a *evidence.Attempt, until int64) bool {
	makers := processes.makers(a)
	return strings.Contains(a.Fault, "data:hold") && len(makers) == 1 &&
		slices.ContainsFunc(processes.lives[makers[0]].pauses, func(s span) bool {
			return s.from < until && until < s.to-sameInstant && s.to-sameInstant <= a.DotAt
		})
}

// settleOf is the change by which the row of a claim left SENDING, nil if it has
// not.
func settleOf(m *Mail, claim *Transition) *Transition {
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.Order > claim.Order && tr.From == stSending && tr.To != stSending {
			return tr
		}
	}
	return nil
}

// claimOfAttempt is the newest claim that was committed when the attempt began.
func claimOfAttempt(m *Mail, a *evidence.Attempt) *Transition {
	var newest *Transition
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.claim && tr.At <= a.From+sameInstant && (newest == nil || tr.At >= newest.At) {
			newest = tr
		}
	}
	return newest
}

// leaseAt returns the claim, or the newest extension of its lease that was committed by then. Only the claim's owner
// extends it, and that renews the row's time of change. The log reader also moves the lease's end, but only to put off
// the retry: it leaves that time as it is, and gives the worker no right to send.
func leaseAt(columns MailColumns, m *Mail, claim *Transition, at int64) *Transition {
	lease := claim
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		isUnderClaim := tr.Order > claim.Order && tr.To == stSending && tr.New[columns.Token] == claim.New[columns.Token]
		isExtension := tr.New[columns.LockedUntil] != tr.Before[columns.LockedUntil] && tr.New[columnChangedAt] != tr.Before[columnChangedAt]
		if isUnderClaim && isExtension && tr.At <= at+sameInstant {
			lease = tr
		}
	}
	return lease
}
