package verify

import (
	"fmt"
	"slices"

	"mailproof/harness/evidence"
)

// A saturated lane claims an email while its connection still sends another one, and may write the envelope behind that
// email's final dot. If the email cannot begin within a second, it is recalled: its claim is given back.

// recallCause says why a claim may have been recalled, or returns "". No body may have been sent under the claim, and the row
// must neither count its attempt nor wait for a delay.
func (failures *failureCauses) recallCause(c claim) string {
	if !failures.rows.isUncounted(c) || failures.rows.isPutOff(c) || slices.ContainsFunc(c.attempts, hasBody) {
		return ""
	}
	from := failures.rows.requested(c) - askedBefore // the place ahead is given before the claim is asked for
	for i := range failures.ledger.attempts {
		a := &failures.ledger.attempts[i]
		if a.From <= c.end && a.To >= from && failures.ledger.holdsUpFollower(a) && c.mail.sameChannel(a) && !slices.Contains(c.mail.Attempts, a) {
			return fmt.Sprintf("attempt %d was slow or failed (%s), so an email that was claimed ahead was recalled", a.ID, replyOf(a))
		}
	}
	for i := range failures.faults {
		isSlow := func(s evidence.Span) bool { return s.From <= c.end && s.To >= from && lastsASecond(s.From, s.To) }
		if f := &failures.faults[i]; slices.ContainsFunc(f.Held, isSlow) {
			return fmt.Sprintf("%s held a session, so an email that was claimed ahead was recalled", f.Name)
		}
	}
	if name := stoppedSender(failures.processes, failures.processes.owners(c), from, c.end); name != "" {
		return name + " got SIGTERM, so an email that was claimed ahead was recalled"
	}
	if f := failures.faults.ofServer(serverBroker, overlaps(from, c.end)); f != nil {
		return fmt.Sprintf("%s may have paused the lane, so an email that was claimed ahead was recalled", f.Name)
	}
	return ""
}

func markRecalls(mails *MailIndex, failures *failureCauses) {
	for _, m := range mails.All {
		for _, c := range m.claims() {
			if !slices.ContainsFunc(c.attempts, refused) && failures.recallCause(c) != "" {
				c.Recalled = true
				c.settled.Recalled = true
			}
		}
	}
}

// stoppedSender returns one of the processes that got SIGTERM in [from, to], or "".
func stoppedSender(processes *processLog, names []string, from, to int64) string {
	for _, p := range processes.events {
		if p.Event == "terminated" && p.At >= from && p.At <= to+int64(signalDelay) && slices.Contains(names, p.Name) {
			return p.Name
		}
	}
	return ""
}

// dropAbandonedEnvelopes takes the envelopes of recalled emails and of killed senders from their emails' attempts. A server
// that was slow reads such an envelope late, perhaps after the email was sent elsewhere, and nobody reads its replies.
func dropAbandonedEnvelopes(e *Evidence) {
	before := emailsBeforeLastEnvelopes(e.Attempts)
	for _, m := range e.Mails.All {
		for _, a := range m.Attempts {
			if holder := before[a]; holder != nil && isAbandoned(e, m, a, holder) {
				m.Abandoned = append(m.Abandoned, a)
			}
		}
	}
	for _, m := range e.Mails.All {
		m.Attempts = slices.DeleteFunc(m.Attempts, func(a *evidence.Attempt) bool { return slices.Contains(m.Abandoned, a) })
	}
}

// emailsBeforeLastEnvelopes maps each attempt without a body that ends an SMTP session to the attempt before it, if that has
// reached its final dot.
func emailsBeforeLastEnvelopes(attempts []evidence.Attempt) map[*evidence.Attempt]*evidence.Attempt {
	type session struct {
		backup bool
		id     int64
	}
	lastTwo := map[session][2]*evidence.Attempt{}
	for i := range attempts {
		if a := &attempts[i]; a.Transport == "smtp" {
			s := session{a.Backup, a.Session}
			lastTwo[s] = [2]*evidence.Attempt{lastTwo[s][1], a}
		}
	}
	before := map[*evidence.Attempt]*evidence.Attempt{}
	for _, pair := range lastTwo {
		holder := pair[0]
		last := pair[1]
		if holder != nil && holder.DotAt > 0 && !hasBody(last) {
			before[last] = holder
		}
	}
	return before
}

// isAbandoned needs a claim that was committed before the holder's reply, and a cause for which its sender did not go on.
func isAbandoned(e *Evidence, m *Mail, a, holder *evidence.Attempt) bool {
	claims := m.claims()
	// A recalled email can be claimed again at once, and get the holder's connection. The envelope is then all that this claim has sent.
	own := ownClaim(claims, a)
	isOwnEnvelope := own != nil && len(own.attempts) == 1 && own.At <= a.From+sameInstant && a.To <= own.end+sameInstant
	return slices.ContainsFunc(claims, func(c claim) bool {
		if c.At > holder.To+sameInstant || c.end < holder.From || (isOwnEnvelope && c.At < own.At) {
			return false
		}
		if killed, _ := e.processes.crash(a, holder.From, a.From); killed != "" {
			return true
		}
		if e.failures.recallCause(c) == "" {
			return false
		}
		// Without a backup, a sender that has read a deferral or a rejection counts the attempt.
		isUnread := !refused(a) || (counts(a) && !e.config.hasBackup())
		return e.ledger.holdsUpFollower(holder) || isUnread
	})
}
