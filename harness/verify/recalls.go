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
func recallCause(e *Evidence, c claim) string {
	if !isUncounted(e, c) || isPutOff(e, c) || slices.ContainsFunc(c.attempts, hasBody) {
		return ""
	}
	from := e.requested(c) - askedBefore // the place ahead is given before the claim is asked for
	for i := range e.Attempts {
		a := &e.Attempts[i]
		if a.From <= c.end && a.To >= from && holdsUpFollower(e, a) && c.mail.sameChannel(a) && !slices.Contains(c.mail.Attempts, a) {
			return fmt.Sprintf("attempt %d was slow or failed (%s), so an email that was claimed ahead was recalled", a.ID, replyOf(a))
		}
	}
	for i := range e.Faults {
		isSlow := func(s evidence.Span) bool { return s.From <= c.end && s.To >= from && lastsASecond(s.From, s.To) }
		if f := &e.Faults[i]; slices.ContainsFunc(f.Held, isSlow) {
			return fmt.Sprintf("%s held a session, so an email that was claimed ahead was recalled", f.Name)
		}
	}
	if name := stoppedSender(e, e.owners(c), from, c.end); name != "" {
		return name + " got SIGTERM, so an email that was claimed ahead was recalled"
	}
	if f := e.faultOf(serverBroker, overlaps(from, c.end)); f != nil {
		return fmt.Sprintf("%s may have paused the lane, so an email that was claimed ahead was recalled", f.Name)
	}
	return ""
}

func markRecalls(e *Evidence) {
	e.mails(func(m *Mail) {
		for _, c := range e.claims(m) {
			if !slices.ContainsFunc(c.attempts, refused) && recallCause(e, c) != "" {
				c.Recalled = true
				c.settled.Recalled = true
			}
		}
	})
}

// isPutOff reports a claim after whose end the row is not due at once. Both times are the database's.
func isPutOff(e *Evidence, c claim) bool {
	due, err := parsePGTime(c.settled.New[e.Columns.Mails.NextAttemptAt])
	return err == nil && due.Sub(c.settled.CommitAt) > retrySlack
}

func hasBody(a *evidence.Attempt) bool { return a.DotAt > 0 || a.Stage == "body" }

// holdsUpFollower reports an attempt behind which no email may begin. A bad address is none. The sender's second
// counts from the claim, so it includes a new login, which the attempt does not show.
func holdsUpFollower(e *Evidence, a *evidence.Attempt) bool {
	began := a.From
	if m := e.Mails[a.Key]; m != nil {
		began = e.leaseStart(m, a)
	}
	isBadAddress := a.DotAt == 0 && failedPermanently(a) && !aboutSender(a)
	hasFailed := (refused(a) && !isBadAddress) || (!answered(a) && (hasBody(a) || madeToFail(a)))
	return hasFailed || lastsASecond(began, a.To)
}

func lastsASecond(from, to int64) bool { return to-from+sameInstant >= slowAttempt }

// stoppedSender returns one of the processes that got SIGTERM in [from, to], or "".
func stoppedSender(e *Evidence, names []string, from, to int64) string {
	for _, p := range e.Processes {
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
	abandoned := map[*evidence.Attempt]bool{}
	e.mails(func(m *Mail) {
		for _, a := range m.Attempts {
			if holder := before[a]; holder != nil && isAbandoned(e, m, a, holder) {
				abandoned[a] = true
			}
		}
	})
	e.mails(func(m *Mail) {
		m.Attempts = slices.DeleteFunc(m.Attempts, func(a *evidence.Attempt) bool { return abandoned[a] })
	})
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
	return slices.ContainsFunc(e.claims(m), func(c claim) bool {
		if c.At > holder.To+sameInstant || c.end < holder.From {
			return false
		}
		if killed, _ := e.crash(a, holder.From, a.From); killed != "" {
			return true
		}
		if recallCause(e, c) == "" {
			return false
		}
		// Without a backup, a sender that has read a deferral or a rejection counts the attempt.
		isUnread := !refused(a) || (counts(a) && !e.hasBackup())
		return holdsUpFollower(e, holder) || isUnread
	})
}
