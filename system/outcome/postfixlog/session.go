package postfixlog

import "time"

// fact is something that a line with the transaction's queue id has shown.
type fact uint8

const (
	hasMessageID      fact = 1 << iota
	lateMessageID          // it came after the disconnect, which that of an accepted email cannot
	reachedData            // the client has sent DATA
	queued                 // qmgr has the email
	dropped                // Postfix has rejected the email, or the client has aborted it
	discarded              // a filter has thrown the email away, and replied 250
	recipientRejected      // with smtpd_delay_open_until_valid_rcpt=no, it may have had no other
	discardAnnounced       // smtpd logged a DISCARD action before the queue id, which may be for an earlier MAIL command
)

// transaction is one use of a queue id.
type transaction struct {
	position  int // among all transactions of the log
	name      queueName
	session   *session // nil if the log lacks its "client=" line
	facts     fact
	messageID digest
	// namedAt is the position that the next transaction had at its last Message-ID line.
	namedAt int
	// These three times belong to its first line.
	readAt, appendedAfter time.Time
	date                  date
	// removedAt is the position that the next transaction had when qmgr removed this one, or 0.
	removedAt int
	// recipient is that of its DISCARD action, or the first one of its delivery lines if the log lacks its arrival.
	recipient string
}

// queueName is a queue id at one host. The id is empty in front of a proxy filter.
type queueName struct{ host, id string }

func (t *transaction) has(f fact) bool { return t.facts&f != 0 }

func (t *transaction) learn(f fact) {
	if t.session != nil {
		t.session.seen.add(t, -1)
		defer t.session.seen.add(t, 1)
	}
	t.facts |= f
}

// isForAnother reports that a transaction without a Message-ID cannot be the services' email to a recipient.
func (t *transaction) isForAnother(recipient string) bool {
	s := t.session
	if s != nil && s.usedOnlyBDAT {
		return true
	}
	if t.recipient == "" || t.recipient == recipient {
		return false
	}
	if s == nil || t.has(discarded) {
		return true
	}
	// If each MAIL command has begun a transaction, the announced action is this transaction's.
	return s.isWhole() && s.counted.mail.total == s.seen.all
}

// totals count the transactions of a session, which may outlast their stay in the window.
type totals struct{ all, withRecipient, reachedData, queued, dropped, droppedInData int }

func (s *totals) add(t *transaction, n int) {
	s.all += n
	if t.has(reachedData) || !t.has(recipientRejected) {
		s.withRecipient += n
	}
	if t.has(reachedData) {
		s.reachedData += n
	}
	if t.has(queued) {
		s.queued += n
	}
	if t.has(dropped) {
		s.dropped += n
	}
	if t.has(dropped) && t.has(reachedData) {
		s.droppedInData += n
	}
}

// session is one connection to smtpd.
type session struct {
	client string // "name[address]", with the port if Postfix logs it
	start  int    // the position that the next transaction had at its connect
	last   *transaction
	// lastPrefix is that of its last "client=" line.
	lastPrefix string
	seen       totals

	// discard is the last DISCARD action that has no transaction yet.
	discard struct {
		isPending bool
		recipient string
	}
	// usedOnlyBDAT: it is another client's, because the services send DATA.
	usedOnlyBDAT bool
	// unreliable: its lines may be only a part of the session, or belong to two.
	unreliable bool
	// lostInData: it ended within an email's content. lostAtCommand: it ended anywhere but after a final dot.
	lostInData, lostAtCommand bool
	closed                    bool
	counted                   commands
}

// isWhole reports that the session has ended, and that the log has the "client=" line of each of its transactions.
// Each of those needs a MAIL command and a recipient.
func (s *session) isWhole() bool {
	if s == nil || !s.closed || s.unreliable {
		return false
	}
	return s.counted.rcpt.ok == s.seen.withRecipient || s.counted.mail.ok == s.seen.all
}

// countsUnseenEmails reports that Postfix may have accepted more emails in the session than its lines allow.
func (s *session) countsUnseenEmails() bool {
	if !s.closed || s.unreliable {
		return false
	}
	mayHideAnUncountedEmail := !s.isWhole() && s.lastMayBeUncounted() && s.counted.data.failed() > 0
	return mayHideAnUncountedEmail || s.counted.data.ok > s.seen.all-s.seen.dropped
}

// lastMayBeUncounted: if smtpd cannot write its 250, it ends the session without counting the accepted email.
func (s *session) lastMayBeUncounted() bool { return !s.lostAtCommand && s.counted.quit.total == 0 }

// everyDataIsSeen reports that the transactions which show no DATA command had none, like a probe that ends with RSET.
func (s *session) everyDataIsSeen() bool { return s.counted.data.total == s.seen.reachedData }

// acceptedTheRest reports that the counts need each transaction with DATA to be accepted, except the dropped ones.
func (s *session) acceptedTheRest() bool {
	candidates := s.seen.withRecipient - s.seen.dropped
	if s.everyDataIsSeen() {
		candidates = s.seen.reachedData - s.seen.droppedInData
	} else if s.seen.withRecipient != s.seen.all {
		return false // a dropped transaction may be one of those without a recipient
	}
	// With pipelining, DATA also fails after a rejected recipient.
	failuresAreExplained := s.counted.data.failed() <= s.seen.dropped+s.counted.rcpt.failed()
	return failuresAreExplained && s.counted.rcpt.ok == s.seen.withRecipient && s.counted.data.ok == candidates
}

// acceptedOnlyOthers reports that the emails which qmgr has logged use up the session's count.
func (s *session) acceptedOnlyOthers(t *transaction) bool {
	if s.lastMayBeUncounted() && (t == s.last || s.last.has(queued)) {
		return false
	}
	return s.counted.data.ok == s.seen.queued
}

// fate is what the log proves of a transaction.
type fate int

const (
	inDoubt fate = iota
	accepted
	refused // aborted or rejected
)

func (t *transaction) fate() fate {
	s := t.session
	seemsAborted := s != nil && s.lostInData && t == s.last
	switch {
	case t.has(discarded):
		return inDoubt
	case t.has(queued) && (t.has(dropped) || seemsAborted): // the queue id was used again, and lines are missing
		return inDoubt
	case t.has(queued):
		return accepted
	case s == nil || s.countsUnseenEmails():
		return inDoubt
	case t.has(dropped):
		return refused
	case !s.isWhole():
		return inDoubt
	case !t.has(reachedData) && s.everyDataIsSeen():
		return refused
	case s.acceptedOnlyOthers(t):
		return refused
	case t.has(hasMessageID) && !t.has(lateMessageID) && s.acceptedTheRest():
		return accepted
	}
	return inDoubt
}
