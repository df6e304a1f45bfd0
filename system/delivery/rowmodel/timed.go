package rowmodel

// Timed is a row with what the log reader's statements ask for. It is a type of its own, as [Routed] is.
type Timed struct {
	Row
	DotToken uint8 // of the last claim by a worker that keeps to the dot window
	Quiet    bool  // the dot window has passed since the last transition
	Changed  bool  // there was a transition since the proof of absence read the row
}

const (
	EarlyUnchanged Guard = "absent_failed, absent_sending: no transition since the proof"
	EarlyLimit     Guard = "absent_failed, absent_sending: attempts < limit"
	EarlyCancel    Guard = "absent_failed, absent_sending: no cancel request"
	EarlyDotToken  Guard = "absent_sending: this claim keeps to the dot window"
	EarlyQuiet     Guard = "absent_sending: the dot window is over"
)

// ClaimTimed is [Model.Claim]. The claim of an earlier release leaves DotToken behind.
func (m Model) ClaimTimed(r Timed, isEarlierRelease bool) (Timed, bool) {
	claimed, ok := m.Claim(r.Row)
	if !ok {
		return r, false
	}
	next := Timed{Row: claimed, DotToken: claimed.Token, Changed: true}
	if isEarlierRelease {
		next.DotToken = r.DotToken
	}
	return next, true
}

// AbsentFailed: FAILED, covered by the proof → PENDING.
func (m Model) AbsentFailed(r Timed) (Timed, bool) {
	if r.Status != Failed {
		return r, false
	}
	return m.absentEarly(r)
}

// AbsentSending: SENDING, covered by the proof, dot window over → PENDING.
func (m Model) AbsentSending(r Timed) (Timed, bool) {
	keepsToWindow := r.DotToken == r.Token || !m.on(EarlyDotToken)
	isWindowOver := r.Quiet || !m.on(EarlyQuiet)
	if r.Status != Sending || !keepsToWindow || !isWindowOver {
		return r, false
	}
	return m.absentEarly(r)
}

func (m Model) absentEarly(r Timed) (Timed, bool) {
	isUnchanged := !r.Changed || !m.on(EarlyUnchanged)
	hasAttemptLeft := r.Attempts < r.Limit || !m.on(EarlyLimit)
	isWanted := !r.Cancel || !m.on(EarlyCancel)
	isUnresolvedEmail := r.Unresolved > 0 && !r.Late && !r.SMS
	if !isUnchanged || !hasAttemptLeft || !isWanted || !isUnresolvedEmail {
		return r, false
	}
	r.Status = Pending
	r.Unresolved = 0
	r.Due = true
	r.Over = false
	r.Quiet = false
	r.Changed = true
	return r, true
}

// AwaitEvidence: a retry that could cause a duplicate, and is near or due, is put off. The limit of five minutes,
// urgency and the margin before an expiry are not part of the model; evidence_test.go tests them.
func (m Model) AwaitEvidence(r Row) (Row, bool) {
	awaitsRetry := r.Status == Failed || r.Status == Sending
	if !awaitsRetry || r.Unresolved == 0 || m.Policy != "at-least-once" || !m.viable(r) {
		return r, false
	}
	r.Due = false
	r.Over = false
	return r, true
}
