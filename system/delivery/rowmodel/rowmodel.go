// Package rowmodel is the state table of package delivery as pure functions, for tests.
//
// The tests of package delivery compare it with the SQL on a real Postgres, and search all
// states that it can reach. The tests of system/sim use it as their store. Time is reduced
// to the facts that the statements ask for: is the row due, is the lease over, is it past
// its expiry.
//
// It must not import package delivery, whose tests import it. Only tests may import it.
package rowmodel

// Row is what the statements see of a row.
type Row struct {
	Status       Status
	Attempts     uint8
	Limit        uint8
	Token        uint8
	Unresolved   uint8
	Deaths       uint8 // stands for version: rises when the row becomes DEAD
	Cancel       bool  // cancel_requested
	Late         bool  // late_accepted
	Due          bool  // W: next_attempt_at has passed
	Later        bool  // send_after is ahead
	Over         bool  // SENDING: the lease is over
	Old          bool  // past expires_at
	DLQPublished bool  // dlq_published_at is set
	SMS          bool  // a channel without a sender
	Stopped      bool  // its campaign was stopped
	Suppressed   bool  // marketing to a suppressed address
	Held         bool  // a cancellation of its booking or request was received
	Stored       bool  // that is stored, and may not have reached the row
}

type Status uint8

const (
	Absent Status = iota
	Pending
	Sending
	Sent
	Failed
	Unknown
	Dead
	Cancelled
	Expired
)

// Names holds the states as package delivery writes them.
var Names = map[Status]string{
	Absent: "absent", Pending: "PENDING", Sending: "SENDING", Sent: "SENT", Failed: "FAILED",
	Unknown: "UNKNOWN", Dead: "DEAD", Cancelled: "CANCELLED", Expired: "EXPIRED",
}

// Waiting reports whether a row in this state waits for a worker.
func (s Status) Waiting() bool { return s == Pending || s == Failed }

// Finished reports whether the email needs neither a worker nor the reconciler.
func (s Status) Finished() bool {
	return s == Sent || s == Dead || s == Cancelled || s == Expired
}

// Guard names one condition or effect of the table that can be taken away.
type Guard string

// Model is the table under one policy, with some guards taken away.
type Model struct {
	Policy   string // as package delivery writes it
	Attempts uint8  // the limit of a new row
	Off      map[Guard]bool
}

// on avoids the map lookup when no guard is off, because a search calls it at every step.
func (m Model) on(g Guard) bool { return m.Off == nil || !m.Off[g] }

func (m Model) Resendable() bool { return m.Policy != "at-most-once" }

const (
	InsertAbsent        Guard = "insert: absent"
	ClaimDue            Guard = "claim: due"
	ClaimLater          Guard = "claim: send_after has passed"
	ClaimLimit          Guard = "claim: attempts < limit"
	ClaimCancel         Guard = "claim: no cancel request"
	ClaimFlag           Guard = "claim: no late 250 flagged"
	ClaimOld            Guard = "claim: not past expires_at"
	ClaimStopped        Guard = "claim: campaign not stopped"
	ClaimSuppressed     Guard = "claim: address not suppressed"
	ClaimHeld           Guard = "claim: no cancellation held"
	ClaimStored         Guard = "claim: no cancellation stored"
	ClaimWaiting        Guard = "claim: W, not a settled state"
	ClaimLeaseOver      Guard = "claim: lease over"
	ClaimResendable     Guard = "claim: resendable"
	ClaimToken          Guard = "claim: token +1"
	ClaimUnresolved     Guard = "claim: unsettled +1"
	ExtendToken         Guard = "extend: own token"
	ExtendSending       Guard = "extend: SENDING"
	LateWaiting         Guard = "accepted_late: W"
	LateUnknown         Guard = "accepted_late: UNKNOWN"
	LateFlag            Guard = "accepted_late: flag"
	TransientToken      Guard = "transient: own token"
	TransientSending    Guard = "transient: SENDING"
	TransientUsedUp     Guard = "transient: used up"
	TransientCancel     Guard = "transient: cancel requested"
	TransientFlag       Guard = "transient: flagged"
	PermanentToken      Guard = "permanent: own token"
	PermanentSending    Guard = "permanent: SENDING"
	PermanentFlag       Guard = "permanent: flagged"
	AmbiguousToken      Guard = "ambiguous: own token"
	AmbiguousAtMostOnce Guard = "ambiguous: at-most-once"
	AmbiguousUsedUp     Guard = "ambiguous: used up"
	AmbiguousCancel     Guard = "ambiguous: cancel requested"
	AmbiguousFlag       Guard = "ambiguous: flagged"
	AmbiguousUnresolved Guard = "ambiguous: unsettled stays"
	EndUnresolved       Guard = "*end*: unsettled > 0"
	EndCancel           Guard = "*end*: cancel requested"
	EndUnpublished      Guard = "*end*: dead letter not published"
	LeaseOverPast       Guard = "lease_over: lease over"
	LeaseOverNobody     Guard = "lease_over: not (resendable and sendable)"
	LeaseOverCancel     Guard = "lease_over: cancel requested makes it unclaimable"
	LeaseOverFlag       Guard = "lease_over: SENT if flagged"
	CancelGeneration    Guard = "cancel: generation"
	CancelTombstone     Guard = "cancel: tombstone"
	CancelUnresolved    Guard = "cancel: unsettled 0"
	CancelSending       Guard = "cancel: SENDING only asked for"
	CancelUnknown       Guard = "cancel: UNKNOWN only asked for"
	CancelSent          Guard = "cancel: SENT unchanged"
	ExpireWaiting       Guard = "expire: W"
	ExpireUnresolved    Guard = "expire: unsettled 0"
	ReplayDead          Guard = "replay: DEAD"
	ReplayCancel        Guard = "replay: no cancel request"
	ReplayToken         Guard = "replay: token kept"
	ReplayLimit         Guard = "replay: limit = attempts + N"
	AbsentUnknown       Guard = "proven_absent: UNKNOWN"
	AbsentToken         Guard = "proven_absent: the token that the proof covers"
	AbsentCancel        Guard = "proven_absent: CANCELLED if requested"
	AbsentLimit         Guard = "proven_absent: limit ≥ attempts + 1"
	AskUnknown          Guard = "ask_again: UNKNOWN"
	AskPolicy           Guard = "ask_again: idempotent"
	AskCancel           Guard = "ask_again: no cancel request"
	AskLimit            Guard = "ask_again: limit ≥ attempts + 1"
	AskUnresolved       Guard = "ask_again: unsettled kept"
	MarkDLQVersion      Guard = "stamp_dlq: version"
)

// Insert: absent → PENDING.
func (m Model) Insert(r Row) (Row, bool) {
	if r.Status != Absent && m.on(InsertAbsent) {
		return r, false
	}
	return Row{Status: Pending, Limit: m.Attempts, Due: true, Later: r.Later, Old: r.Old, SMS: r.SMS, Stopped: r.Stopped, Suppressed: r.Suppressed, Held: r.Held, Stored: r.Stored}, true
}

func (m Model) sendable(r Row) bool {
	return m.viable(r) && (!r.Held || !m.on(ClaimHeld)) && (!r.Stored || !m.on(ClaimStored))
}

func (m Model) viable(r Row) bool {
	return (r.Attempts < r.Limit || !m.on(ClaimLimit)) &&
		(!r.Cancel || !m.on(ClaimCancel)) &&
		(!r.Late || !m.on(ClaimFlag)) &&
		!r.SMS &&
		(!r.Old || !m.on(ClaimOld)) &&
		(!r.Stopped || !m.on(ClaimStopped)) &&
		(!r.Suppressed || !m.on(ClaimSuppressed))
}

// Claim: W, due, sendable; or SENDING, takeover, sendable.
func (m Model) Claim(r Row) (Row, bool) {
	first := r.Status.Waiting() && (r.Due || !m.on(ClaimDue)) || r.Status.Finished() && !m.on(ClaimWaiting)
	takeover := r.Status == Sending && (r.Over || !m.on(ClaimLeaseOver)) && (m.Resendable() || !m.on(ClaimResendable))
	if !m.sendable(r) || !first && !takeover || r.Later && m.on(ClaimLater) {
		return r, false
	}
	r.Status = Sending
	r.Attempts++
	if m.on(ClaimToken) {
		r.Token++
	}
	if m.on(ClaimUnresolved) {
		r.Unresolved++
	}
	r.Over, r.Due = false, false
	return r, true
}

// Extend: SENDING, own token → the lease runs again.
func (m Model) Extend(r Row, token uint8) (Row, bool) {
	if r.Status != Sending && m.on(ExtendSending) || r.Token != token && m.on(ExtendToken) {
		return r, false
	}
	r.Over = false
	return r, true
}

// Accepted: SENDING, own token → SENT.
func (m Model) Accepted(r Row, token uint8) (Row, bool) {
	if r.Status != Sending || r.Token != token {
		return r, false
	}
	r.Status, r.Over = Sent, false
	return r, true
}

// AcceptedLate: W, UNKNOWN → SENT; SENDING by another → flag.
func (m Model) AcceptedLate(r Row, token uint8) (Row, bool) {
	switch {
	case r.Status.Waiting() && r.Token >= token && m.on(LateWaiting),
		r.Status == Unknown && r.Token >= token && m.on(LateUnknown):
		r.Status, r.Late, r.Due = Sent, false, false
		return r, true
	case r.Status == Sending && r.Token > token && !r.Late && m.on(LateFlag):
		r.Late = true
		return r, true
	}
	return r, false
}

// end is the row's state after its last attempt.
func (m Model) end(r Row) Row {
	switch {
	case r.Unresolved > 0 && m.on(EndUnresolved):
		r.Status = Unknown
	case r.Cancel && m.on(EndCancel):
		r.Status = Cancelled
	default:
		r.Status = Dead
		r.Deaths++
	}
	return r
}

// ends reports whether the outcome of an attempt may be recorded. It returns the row,
// which is held no longer.
func (m Model) ends(r Row, token uint8, own, sending Guard) (Row, bool) {
	inState := r.Status == Sending || sending != "" && !m.on(sending) && (r.Status.Waiting() || r.Status == Unknown)
	if !inState || r.Token != token && m.on(own) {
		return r, false
	}
	r.Over, r.Due = false, false
	return r, true
}

// Transient: unsettled −1; tries again: FAILED; else *end*.
func (m Model) Transient(r Row, token uint8, free bool) (Row, bool) {
	r, ok := m.ends(r, token, TransientToken, TransientSending)
	if !ok {
		return r, false
	}
	usedUp := r.Attempts >= r.Limit && !free && m.on(TransientUsedUp)
	if r.Unresolved > 0 {
		r.Unresolved--
	}
	if free {
		r.Attempts--
	}
	if m.on(EndUnpublished) {
		r.DLQPublished = false
	}
	switch {
	case r.Late && m.on(TransientFlag):
		r.Status = Sent
	case !usedUp && (!r.Cancel || !m.on(TransientCancel)):
		r.Status = Failed
	default:
		r = m.end(r)
	}
	return r, true
}

// Permanent: unsettled −1; *end*.
func (m Model) Permanent(r Row, token uint8) (Row, bool) {
	r, ok := m.ends(r, token, PermanentToken, PermanentSending)
	if !ok {
		return r, false
	}
	if r.Unresolved > 0 {
		r.Unresolved--
	}
	if m.on(EndUnpublished) {
		r.DLQPublished = false
	}
	if r.Late && m.on(PermanentFlag) {
		r.Status = Sent
		return r, true
	}
	return m.end(r), true
}

// Ambiguous: at-most-once, used up or cancel requested → UNKNOWN; else FAILED.
func (m Model) Ambiguous(r Row, token uint8) (Row, bool) {
	r, ok := m.ends(r, token, AmbiguousToken, "")
	if !ok {
		return r, false
	}
	if !m.on(AmbiguousUnresolved) && r.Unresolved > 0 {
		r.Unresolved--
	}
	switch {
	case r.Late && m.on(AmbiguousFlag):
		r.Status = Sent
	case !m.Resendable() && m.on(AmbiguousAtMostOnce),
		r.Attempts >= r.Limit && m.on(AmbiguousUsedUp),
		r.Cancel && m.on(AmbiguousCancel):
		r.Status = Unknown
	default:
		r.Status = Failed
	}
	return r, true
}

// LeaseOver: SENDING, lease over, nobody may claim → UNKNOWN (SENT if flagged).
func (m Model) LeaseOver(r Row) (Row, bool) {
	if r.Status != Sending || !r.Over && m.on(LeaseOverPast) {
		return r, false
	}
	claimable := m.Resendable() && m.viable(r)
	if r.Cancel && !m.on(LeaseOverCancel) {
		// The defect: lease_over and claim disagree about a cancelled row.
		asked := r
		asked.Cancel = false
		claimable = m.Resendable() && m.viable(asked)
	}
	if claimable && m.on(LeaseOverNobody) {
		return r, false
	}
	r.Status, r.Over = Unknown, false
	if r.Late && m.on(LeaseOverFlag) {
		r.Status = Sent
	}
	return r, true
}

// Cancel by an event whose generation is the key's.
func (m Model) Cancel(r Row) (Row, bool) {
	if r.Status == Absent {
		if !m.on(CancelTombstone) {
			return r, false
		}
		return Row{Status: Cancelled, Limit: m.Attempts, Cancel: true, Later: r.Later, Old: r.Old, SMS: r.SMS, Stopped: r.Stopped, Suppressed: r.Suppressed, Held: r.Held, Stored: r.Stored}, true
	}
	return m.CancelRow(r)
}

func (m Model) CancelRow(r Row) (Row, bool) {
	switch {
	case r.Status == Dead, r.Status.Waiting() && (r.Unresolved == 0 || !m.on(CancelUnresolved)):
		r.Status = Cancelled
	case r.Status.Waiting():
		r.Status = Unknown
	case r.Status == Sending && !m.on(CancelSending),
		r.Status == Unknown && !m.on(CancelUnknown),
		r.Status == Sent && !m.on(CancelSent):
		r.Status, r.Over = Cancelled, false
	case (r.Status == Sending || r.Status == Unknown) && !r.Cancel:
	default:
		return r, false
	}
	r.Cancel, r.Due = true, false
	return r, true
}

// CancelOld: a cancellation whose generation is below the key's.
func (m Model) CancelOld(r Row) (Row, bool) {
	if r.Status == Absent || m.on(CancelGeneration) {
		return r, false
	}
	return m.CancelRow(r)
}

// CancelCampaign: a refused claim finds the campaign's flag, a suppression, or a stored cancellation.
func (m Model) CancelCampaign(r Row) (Row, bool) {
	if !r.Stopped && !r.Suppressed && !r.Stored || !r.Status.Waiting() && (r.Status != Sending || !r.Over || r.Cancel) {
		return r, false
	}
	return m.CancelRow(r)
}

// Expire: W past expires_at → EXPIRED (UNKNOWN with unsettled > 0).
func (m Model) Expire(r Row) (Row, bool) {
	if !r.Old || !r.Status.Waiting() && (m.on(ExpireWaiting) || r.Status != Sending) {
		return r, false
	}
	r.Status, r.Due, r.Over = Expired, false, false
	if r.Unresolved > 0 && m.on(ExpireUnresolved) {
		r.Status = Unknown
	}
	return r, true
}

// GiveUp: W, a channel without a sender → *end*.
func (m Model) GiveUp(r Row) (Row, bool) {
	if !r.Status.Waiting() {
		return r, false
	}
	r.Due, r.DLQPublished = false, false
	return m.end(r), true
}

// Replay: DEAD, no cancel request → PENDING.
func (m Model) Replay(r Row, extra uint8) (Row, bool) {
	dead := r.Status == Dead || r.Status.Finished() && !m.on(ReplayDead)
	if !dead || r.Cancel && m.on(ReplayCancel) {
		return r, false
	}
	r.Status, r.Due = Pending, true
	if m.on(ReplayLimit) {
		r.Limit = r.Attempts + extra
	}
	if !m.on(ReplayToken) {
		r.Token = 0
	}
	return r, true
}

// Found: UNKNOWN → SENT.
func (m Model) Found(r Row) (Row, bool) {
	if r.Status != Unknown {
		return r, false
	}
	r.Status = Sent
	return r, true
}

// ProvenAbsent: UNKNOWN under the proof's token → CANCELLED or PENDING.
func (m Model) ProvenAbsent(r Row, token uint8) (Row, bool) {
	inState := r.Status == Unknown || r.Status != Absent && !m.on(AbsentUnknown)
	if !inState || r.Token != token && m.on(AbsentToken) {
		return r, false
	}
	r.Unresolved, r.Over = 0, false
	if m.on(AbsentLimit) {
		r.Limit = max(r.Limit, r.Attempts+1)
	}
	if r.Cancel && m.on(AbsentCancel) {
		r.Status = Cancelled
		return r, true
	}
	r.Status, r.Due = Pending, true
	return r, true
}

// AskAgain: UNKNOWN, idempotent, no cancel request → PENDING. The age of the key is not part of the
// model; store_test.go tests it.
func (m Model) AskAgain(r Row, token uint8) (Row, bool) {
	if r.Status != Unknown && m.on(AskUnknown) || r.Status == Absent || r.Token != token {
		return r, false
	}
	if m.Policy != "idempotent" && m.on(AskPolicy) || r.Cancel && m.on(AskCancel) || r.SMS || r.Old || r.Stopped || r.Suppressed || r.Stored {
		return r, false
	}
	if m.on(AskLimit) {
		r.Limit = max(r.Limit, r.Attempts+1)
	}
	if !m.on(AskUnresolved) {
		r.Unresolved = 0
	}
	r.Status, r.Due, r.Over = Pending, true, false
	return r, true
}

// MarkDLQPublished: DEAD, the version of the confirmed dead letter.
func (m Model) MarkDLQPublished(r Row, death uint8) (Row, bool) {
	if r.Status != Dead || r.DLQPublished || r.Deaths != death && m.on(MarkDLQVersion) {
		return r, false
	}
	r.DLQPublished = true
	return r, true
}
