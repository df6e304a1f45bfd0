package postfixlog

import (
	"crypto/sha256"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/system/contract/address"
	"mailproof/system/outcome/postfixlog/logtail"
)

// digest stands for a text of any length.
type digest [16]byte

func digestOf(text string) digest {
	sum := sha256.Sum256([]byte(text))
	return digest(sum[:])
}

// span is a range of positions, both included.
type span struct{ from, to int }

// window is the latest part of the log.
type window struct {
	capacity     int // in transactions
	first        int // the position of transactions[0]
	transactions []*transaction
	byName       map[queueName]*transaction // the latest use of each queue id, until qmgr has removed it
	byMessageID  map[digest][]*transaction  // by the part before the @, in the log's order
	sessions     map[process]*session       // the open ones
	// disconnects has the last queue id of the session that each "disconnect" line has ended.
	disconnects map[digest]string
	// gaps are the sessions whose counts show that lines are missing.
	gaps          []span
	interruptions []interruption // in the log's order
	// lastOrphan is the position of the last transaction that should have had an earlier line.
	lastOrphan int
	// forgottenUntil is the latest namedAt of the transactions that have left the window. A repeated line, or a queue id
	// whose "client=" line is missing, adds a Message-ID to a transaction that began long before.
	forgottenUntil int
	// recognized counts the lines of Postfix.
	recognized int

	calendar calendar
	input    logtail.Line // the line that is being added
	// smtpdFile is the file of smtpd's last line.
	smtpdFile int
}

// interruption is a place where lines may be missing without a trace.
type interruption struct {
	position int // of the next transaction
	reason   string
	// overAt is a time after which no line can have been lost there. It is zero if none is known.
	overAt time.Time
}

// A stop kills postlogd with the other daemons. The lines that postlogd has not written yet are lost, even all lines
// of a delivered email. So the open transactions prove nothing, and neither does the lack of a transaction.
const reasonRestart = "Postfix was restarted, which can lose its last lines"

func (w *window) interrupt(reason string, overAt time.Time) {
	next := interruption{w.end(), reason, overAt}
	last := len(w.interruptions) - 1
	if last < 0 || w.interruptions[last].position != next.position {
		w.interruptions = append(w.interruptions, next)
	} else if !w.interruptions[last].overAt.IsZero() {
		w.interruptions[last] = next
	}
}

// process is an smtpd, which serves one session at a time.
type process struct{ host, tag string }

func newWindow(capacity int) *window {
	return &window{
		capacity:    capacity,
		byName:      map[queueName]*transaction{},
		byMessageID: map[digest][]*transaction{},
		sessions:    map[process]*session{},
		disconnects: map[digest]string{},
	}
}

// end is the position of the next transaction.
func (w *window) end() int { return w.first + len(w.transactions) }

func (w *window) isFull() bool { return len(w.transactions) >= w.capacity }

// slide forgets the oldest sixth of the transactions.
func (w *window) slide() {
	n := len(w.transactions) / 6
	for _, t := range w.transactions[:n] {
		w.forgottenUntil = max(w.forgottenUntil, t.namedAt)
		if w.byName[t.name] == t {
			delete(w.byName, t.name)
		}
		if others := w.byMessageID[t.messageID]; len(others) > 1 {
			w.byMessageID[t.messageID] = others[1:]
		} else {
			delete(w.byMessageID, t.messageID)
		}
	}
	w.transactions = slices.Delete(w.transactions, 0, n)
	w.first += n
	w.gaps = slices.DeleteFunc(w.gaps, func(gap span) bool { return gap.to < w.first })
	w.interruptions = slices.DeleteFunc(w.interruptions, func(i interruption) bool { return i.position < w.first })
}

// add reads one line. Whatever is kept of it is copied, so that the line itself can be freed.
func (w *window) add(input logtail.Line) {
	if input.Gap != "" {
		w.interrupt(input.Gap, time.Time{})
		return
	}
	l, ok := parseLine(input.Text)
	if !ok {
		return
	}
	w.input = input
	w.calendar.read(l.prefix)
	switch l.daemon {
	case "smtpd":
		if input.File < w.smtpdFile {
			w.interrupt("smtpd has written to a rotated file and to the log in turn", time.Time{})
		}
		w.smtpdFile = input.File
		w.addSMTPD(l, input.Text)
	case "cleanup":
		w.addCleanup(l)
	case "qmgr", "oqmgr":
		w.addQmgr(l)
	case "smtp", "lmtp", "local", "virtual", "pipe", "error", "discard":
		w.addDelivery(l)
	case "master", "postfix-script": // all that an idle Postfix logs
		if l.startsWith("daemon started") {
			w.interrupt(reasonRestart, time.Now())
		}
	default:
		return
	}
	w.recognized++
}

func (w *window) begin(l line, s *session) *transaction {
	name := queueName{strings.Clone(l.name().host), strings.Clone(l.queueID)}
	t := &transaction{position: w.end(), name: name, session: s, readAt: time.Now(), appendedAfter: w.input.AppendedAfter, date: w.calendar.last}
	w.transactions = append(w.transactions, t)
	if name.id != "" {
		w.byName[name] = t
	}
	return t
}

// named returns the transaction of the line's queue id, or nil.
func (w *window) named(l line) *transaction { return w.byName[l.name()] }

func (w *window) learn(l line, f fact) {
	if t := w.named(l); t != nil {
		t.learn(f)
	}
}

// sessionLost has a size only if the session ended within the content. "after DATA" alone follows a refused command.
var sessionLost = regexp.MustCompile(`^(?:lost connection|timeout|too many errors) after (\S+)( \([^)]*bytes\))? from (\S+)$`)

func (w *window) addSMTPD(l line, raw string) {
	switch {
	case l.startsWith("connect from "):
		w.connect(l, l.wordAfter("connect from "))
	case l.startsWith("client="):
		s := w.sessionOf(l, l.wordAfter("client="))
		earlier := w.named(l)
		isRepeat := earlier != nil && earlier.session == s
		if isRepeat || l.queueID == "" || s.lostAtCommand {
			s.unreliable = true
		}
		s.last = w.begin(l, s)
		s.lastPrefix = strings.Clone(l.prefix)
		s.seen.add(s.last, 1)
		if s.discard.isPending {
			s.discard.isPending = false
			s.last.recipient = s.discard.recipient
			s.last.learn(discardAnnounced)
		}
	case l.startsWith("disconnect from "):
		w.disconnect(l, raw)
	case l.startsWith("reject: RCPT ", "milter-reject: RCPT "):
		w.learn(l, recipientRejected)
	case l.startsWith("reject: DATA ", "milter-reject: DATA ", "reject: END-OF-MESSAGE ", "queue file size limit exceeded"):
		w.learn(l, reachedData|dropped)
	case l.startsWith("discard: ", "milter-discard: "):
		w.addDiscard(l)
	default:
		if match := sessionLost.FindStringSubmatch(l.text); match != nil {
			s := w.sessionOf(l, match[3])
			s.lostAtCommand = match[1] != "END-OF-MESSAGE"
			s.lostInData = match[1] == "DATA" && match[2] != ""
			if l.queueID != "" && w.named(l) != s.last {
				s.unreliable = true
			}
		}
	}
}

// actionRecipient ends the line of an action.
var actionRecipient = regexp.MustCompile(` to=<([^>]{1,320})> proto=\S+(?: helo=\S+)?$`)

// addDiscard notes a DISCARD action of smtpd. Postfix logs no Message-ID for such an email.
func (w *window) addDiscard(l line) {
	recipient := ""
	if match := actionRecipient.FindStringSubmatch(l.text); match != nil {
		recipient = strings.Clone(address.Canonical(match[1]))
	}
	if t := w.named(l); t != nil {
		t.recipient = recipient
		t.learn(discarded)
	} else if s := w.sessions[process{l.host, l.tag}]; s != nil && l.queueID == "" {
		s.discard.isPending = true
		s.discard.recipient = recipient
	}
}

func (w *window) connect(l line, client string) *session {
	if len(w.sessions) >= w.capacity { // their disconnects are missing
		clear(w.sessions)
	}
	s := &session{client: strings.Clone(client), start: w.end()}
	w.sessions[process{strings.Clone(l.host), strings.Clone(l.tag)}] = s
	return s
}

// sessionOf returns the open session of the line's process, or a new one if the log lacks the client's connect.
func (w *window) sessionOf(l line, client string) *session {
	s := w.sessions[process{l.host, l.tag}]
	if s == nil || s.client != client {
		s = w.connect(l, client)
		s.unreliable = true
	}
	return s
}

func (w *window) disconnect(l line, raw string) {
	s := w.sessionOf(l, l.wordAfter("disconnect from "))
	delete(w.sessions, process{l.host, l.tag})
	counted, ok := parseCommands(l.text)
	s.counted = counted
	s.closed = true
	mayHaveEndedUnseen := s.last != nil && w.lastOrphan > s.last.position
	if w.endedAnotherSession(s, l, raw) || !ok {
		s.unreliable = true
	}
	if counted.bdat.total > 0 {
		hasOnlyItsOwnLines := !s.unreliable && !mayHaveEndedUnseen && counted.mail.ok >= s.seen.all
		s.usedOnlyBDAT = hasOnlyItsOwnLines && counted.data.total == 0
		s.unreliable = true // BDAT counts chunks, not emails
	}
	if s.countsUnseenEmails() {
		w.addGap(s.start)
	}
	if mayHaveEndedUnseen {
		s.unreliable = true
	}
	if s.last != nil && s.lostInData && s.isWhole() {
		s.last.learn(reachedData | dropped)
	}
}

// endedAnotherSession detects an input that has jumped back to an earlier disconnect of the same process.
// Two sessions end with the same line only if the second one lies within a single tick of the log's clock.
func (w *window) endedAnotherSession(s *session, l line, raw string) bool {
	lastID := ""
	if s.last != nil {
		lastID = s.last.name.id
	}
	key := digestOf(raw)
	if earlierID, isRepeat := w.disconnects[key]; isRepeat {
		return earlierID != lastID && s.lastPrefix != l.prefix
	}
	if len(w.disconnects) >= w.capacity {
		clear(w.disconnects)
	}
	w.disconnects[key] = lastID
	return false
}

// addGap records that lines are missing between a position and now. It merges gaps that overlap.
func (w *window) addGap(from int) {
	for len(w.gaps) > 0 && w.gaps[len(w.gaps)-1].to >= from {
		from = min(from, w.gaps[len(w.gaps)-1].from)
		w.gaps = w.gaps[:len(w.gaps)-1]
	}
	w.gaps = append(w.gaps, span{from, w.end()})
}

func (w *window) addCleanup(l line) {
	switch {
	case l.queueID == "":
	case l.startsWith("message-id="):
		w.addMessageID(l)
	case l.startsWith("reject: ", "milter-reject: "):
		w.learn(l, reachedData|dropped)
	case l.text == "removed (canceled)":
		w.learn(l, dropped)
	case l.startsWith("discard: ", "milter-discard: ", "removed (discarded)"):
		w.learn(l, discarded)
	}
}

// signedShape matches the part before the @ of the services' Message-IDs.
var signedShape = regexp.MustCompile(`^[\w-]{24}\.[\w-]+$`)

func (w *window) addMessageID(l line) {
	local, isWhole := localPart(l.wordAfter("message-id="))
	id := digestOf(local)
	t := w.named(l)
	if t != nil && t.messageID == id {
		t.namedAt = w.end()
		return
	}
	if t == nil || t.has(hasMessageID|queued) {
		t = w.begin(l, nil)
		// Bounces, local submissions and forwarded copies have no "client=" line either.
		if signedShape.MatchString(local) && w.byMessageID[id] == nil {
			w.lastOrphan = t.position
		}
	}
	t.namedAt = w.end()
	if !isWhole {
		return
	}
	t.messageID = id
	t.learn(hasMessageID | reachedData)
	if t.session != nil && t.session.closed {
		t.learn(lateMessageID)
	}
	same := w.byMessageID[id]
	index, _ := slices.BinarySearchFunc(same, t, func(a, b *transaction) int { return a.position - b.position })
	w.byMessageID[id] = slices.Insert(same, index, t)
}

func (w *window) addQmgr(l line) {
	switch {
	case l.queueID == "":
	case l.startsWith("from="):
		if w.named(l) == nil {
			w.lastOrphan = w.begin(l, nil).position
		}
		w.learn(l, queued|reachedData)
	case l.text == "removed":
		w.learn(l, queued|reachedData)
		if t := w.named(l); t != nil {
			t.removedAt = w.end()
		}
		delete(w.byName, l.name())
	}
}

// deliveredTo captures the recipient as the client gave it.
var deliveredTo = regexp.MustCompile(`^(?:to=<[^>]*>, orig_)?to=<([^>]{1,320})>`)

// addDelivery notes the recipient of an email that is older than the log, such as a deferred one.
func (w *window) addDelivery(l line) {
	t := w.named(l)
	if t == nil || t.session != nil || t.recipient != "" {
		return
	}
	if match := deliveredTo.FindStringSubmatch(l.text); match != nil {
		t.recipient = strings.Clone(address.Canonical(match[1]))
	}
}
