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
		owed, delivered := countOwed(e.Mails, e.Ending)
		r.Looked(owed)
		const text = "%d emails were confirmed and not cancelled, %d must be delivered, and %d were"
		due := mustBeDelivered(e)
		if delivered >= due {
			return
		}
		if late := givenUpAfterTimeout(e.Mails, e.failures); delivered+len(late) >= due {
			r.Missed(late[0].At, late[0].end, "", text+"; attempts of %d others timed out", owed, due, delivered, len(late))
			return
		}
		if n := awaitingReplay(e.Mails, e.faults, e.Ending); n > 0 && delivered+n+len(givenUpAfterTimeout(e.Mails, e.failures)) >= due {
			r.Find(Invalid, "", text+"; the scenario did not finish its steps, and left %d DEAD without a replay", owed, due, delivered, n)
			return
		}
		if delivered+owedAndGivenUp(e.Mails, e.Ending) >= due {
			r.Slowed(e.Mails.Lifetime(""), "", text, owed, due, delivered)
			return
		}
		r.Breach("", text, owed, due, delivered)
	},
}

func owedAndGivenUp(mails *MailIndex, ending *Ending) (n int) {
	for _, m := range mails.All {
		if !isMarketing(m) && ending.undelivered(m) && m.givenUp() {
			n++
		}
	}
	return n
}

// givenUpAfterTimeout returns the claim that timed out, for each owed ticket that is DEAD or UNKNOWN
// and not delivered. nothing-lost evaluates whether an operator sees it.
func givenUpAfterTimeout(mails *MailIndex, failures *failureCauses) (late []claim) {
	for _, m := range mails.All {
		if m.Campaign != "" || !m.Confirmed() || m.MayBeCancelled() || m.Delivered() || m.State() != dead && m.State() != unknown {
			continue
		}
		if c, ok := failures.timedOut(m); ok {
			late = append(late, c)
		}
	}
	return late
}

// countOwed counts the confirmed emails of bookings that nobody cancelled, and those of
// them that were delivered.
func countOwed(mails *MailIndex, ending *Ending) (owed, delivered int) {
	for _, m := range mails.All {
		stillWaits := !m.Delivered() && ending.waiting(m)
		if m.Campaign != "" || !m.Confirmed() || m.MayBeCancelled() || stillWaits {
			continue // quiesced evaluates what still waits
		}
		owed++
		if m.Delivered() || m.discarded() {
			delivered++
		}
	}
	return owed, delivered
}

// mustBeDelivered is how many of them must be delivered.
func mustBeDelivered(e *Evidence) int {
	owed, _ := countOwed(e.Mails, e.Ending)
	held := heldAtKills(e, func(m *Mail) bool { return !isMarketing(m) })
	return max(0, owed-held-e.config.Minimums.Undelivered)
}

// awaitingReplay counts the owed tickets that a missing step may have left undelivered: the mail server rejected
// them until they were DEAD, and no replay of them was acknowledged. nothing-lost evaluates whether an operator sees them.
func awaitingReplay(mails *MailIndex, faults faultLog, ending *Ending) (n int) {
	isMissing := func(f evidence.Fault) bool { return f.Outcome != evidence.Skipped && f.Witness == "" }
	if !slices.ContainsFunc(faults, isMissing) {
		return 0
	}
	isReplay := func(o *evidence.Op) bool { return o.Name == "replay" && o.Outcome == evidence.OpOK }
	for _, m := range mails.All {
		isOwed := m.Campaign == "" && m.Confirmed() && !m.MayBeCancelled() && !m.Delivered() && !ending.waiting(m)
		wasRejected := m.State() == dead && slices.ContainsFunc(m.Attempts, refused)
		if isOwed && wasRejected && !slices.ContainsFunc(m.Ops, isReplay) {
			n++
		}
	}
	return n
}
