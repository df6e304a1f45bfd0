package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// Every undelivered email may have a valid cause, and there may still be too many. So the
// scenario states how many its faults can explain.
var enoughDelivered = Check{
	Name:      "enough-delivered",
	Statement: "As many emails are delivered as the scenario states. These are all that were confirmed and not cancelled, except the number that its faults may leave undelivered. Under at-most-once, a kill also excuses each email that was SENDING then and whose claim recorded no outcome, up to its lane's maximum plus SLOW_SENDS.",
	Run: func(e *Evidence, r *Report) {
		owed, delivered := e.owed()
		r.Looked(owed)
		const text = "%d emails were confirmed and not cancelled, %d must be delivered, and %d were"
		due := e.due()
		if delivered >= due {
			return
		}
		if late := e.givenUpAfterTimeout(); delivered+len(late) >= due {
			r.Missed(late[0].At, late[0].end, "", text+"; attempts of %d others timed out", owed, due, delivered, len(late))
			return
		}
		if n := e.awaitingReplay(); n > 0 && delivered+n+len(e.givenUpAfterTimeout()) >= due {
			r.Find(Invalid, "", text+"; the scenario did not finish its steps, and left %d DEAD without a replay", owed, due, delivered, n)
			return
		}
		if delivered+e.owedAndGivenUp() >= due {
			r.Slowed(e.Lifetime(""), "", text, owed, due, delivered)
			return
		}
		r.Breach("", text, owed, due, delivered)
	},
}

func (e *Evidence) owedAndGivenUp() (n int) {
	e.mails(func(m *Mail) {
		if !isMarketing(m) && e.missed(m) && m.givenUp() {
			n++
		}
	})
	return n
}

// givenUpAfterTimeout returns the claim that timed out, for each owed ticket that is DEAD or UNKNOWN
// and not delivered. nothing-lost evaluates whether an operator sees it.
func (e *Evidence) givenUpAfterTimeout() (late []claim) {
	e.mails(func(m *Mail) {
		if m.Campaign != "" || !m.Confirmed() || m.MayBeCancelled() || m.Delivered() || m.State() != dead && m.State() != unknown {
			return
		}
		if c, ok := e.timedOut(m); ok {
			late = append(late, c)
		}
	})
	return late
}

// owed counts the confirmed emails of bookings that nobody cancelled, and those of
// them that were delivered.
func (e *Evidence) owed() (owed, delivered int) {
	e.mails(func(m *Mail) {
		if m.Campaign != "" || !m.Confirmed() || m.MayBeCancelled() || !m.Delivered() && e.waiting(m) {
			return // quiesced evaluates what still waits
		}
		owed++
		if m.Delivered() || m.discarded() {
			delivered++
		}
	})
	return owed, delivered
}

// due is how many of them must be delivered.
func (e *Evidence) due() int {
	owed, _ := e.owed()
	held := e.heldAtKills(func(m *Mail) bool { return !isMarketing(m) })
	return max(0, owed-held-e.Meta.Minimums.Undelivered)
}

// awaitingReplay counts the owed tickets that a missing step may have left undelivered: the mail server rejected
// them until they were DEAD, and no replay of them was acknowledged. nothing-lost evaluates whether an operator sees them.
func (e *Evidence) awaitingReplay() (n int) {
	isMissing := func(f evidence.Fault) bool { return f.Outcome != evidence.Skipped && f.Witness == "" }
	if !slices.ContainsFunc(e.Faults, isMissing) {
		return 0
	}
	isReplay := func(o *evidence.Op) bool { return o.Name == "replay" && o.Outcome == evidence.OpOK }
	e.mails(func(m *Mail) {
		isOwed := m.Campaign == "" && m.Confirmed() && !m.MayBeCancelled() && !m.Delivered() && !e.waiting(m)
		wasRejected := m.State() == dead && slices.ContainsFunc(m.Attempts, refused)
		if isOwed && wasRejected && !slices.ContainsFunc(m.Ops, isReplay) {
			n++
		}
	})
	return n
}
