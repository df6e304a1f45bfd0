package maillog

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	client       = "unknown[127.0.0.1]"
	endOfMessage = "END-OF-MESSAGE"
	// bufferSize is how much content smtpd collects before it passes it to cleanup: 4 KiB, less its own records.
	bufferSize = 4000
)

// verbs are in the order in which a disconnect lists their counts.
var verbs = []string{"HELO", "EHLO", "STARTTLS", "AUTH", "MAIL", "RCPT", "DATA", "RSET", "NOOP", "VRFY", "QUIT"}

// session is one connection to smtpd. A command counts once it has an outcome, so one at which the fake hangs
// up is one that Postfix never read.
type session struct {
	log            *Log
	pid            int
	smtpd, cleanup string // as the lines name them

	verb, argument          string // of the command that awaits its reply
	where                   string // the last command with an outcome, in Postfix's words
	helo, sender, recipient string
	open                    *transaction
	succeeded, total        map[string]int // by verb
}

func connect(l *Log, pid int) *session {
	s := &session{
		log: l, pid: pid, smtpd: fmt.Sprintf("smtpd[%d]", pid), cleanup: fmt.Sprintf("cleanup[%d]", pid+1),
		where: "CONNECT", succeeded: map[string]int{}, total: map[string]int{},
	}
	s.printf("connect from %s", client)
	return s
}

func (s *session) printf(format string, args ...any) { s.log.printf(s.smtpd, format, args...) }

func (s *session) command(line string) {
	verb, argument, _ := strings.Cut(line, " ")
	verb = strings.ToUpper(verb)
	if slices.Contains(verbs, verb) { // else it stands for a credential or a body
		s.verb, s.argument = verb, argument
	}
}

func (s *session) reply(line string) {
	ok := strings.HasPrefix(line, "2")
	switch {
	case s.verb == "": // a greeting, a farewell, or the reply to an email that is queued
	case strings.HasPrefix(line, "334"):
	case strings.HasPrefix(line, "354") && s.open != nil:
		s.open.inData = true
	case s.open != nil && s.open.inData:
		s.notQueued(line, ok)
	case ok:
		s.accepted()
		s.count(true)
	default:
		s.rejected(line)
		s.count(false)
	}
}

// count ends the command that awaits its reply.
func (s *session) count(ok bool) {
	s.total[s.verb]++
	if ok {
		s.succeeded[s.verb]++
	}
	s.where = s.verb
	s.verb = ""
}

// address returns that of a MAIL or RCPT command, with its angle brackets.
func (s *session) address() string {
	_, path, _ := strings.Cut(s.argument, ":")
	return path[:strings.LastIndexByte(path, '>')+1]
}

func (s *session) accepted() {
	switch s.verb {
	case "HELO", "EHLO":
		s.helo = s.argument
		s.reset()
	case "RSET":
		s.reset()
	case "MAIL":
		s.sender = s.address()
	case "RCPT":
		s.recipient = s.address()
		if s.open == nil {
			s.open = &transaction{queueID: s.log.takeQueueID()}
			s.printf("%s: client=%s", s.open.queueID, client)
		}
	}
}

func (s *session) reset() {
	s.open = nil
	s.sender = ""
}

// rejected logs nothing for a command that is out of order, such as a pipelined DATA behind a rejected recipient.
func (s *session) rejected(reply string) {
	switch {
	case s.verb == "MAIL" && s.sender == "":
		s.printf("NOQUEUE: reject: MAIL from %s: %s; from=%s proto=ESMTP helo=<%s>", client, reply, s.address(), s.helo)
	case s.verb == "RCPT" && s.sender != "":
		s.recipient = s.address()
		s.logAction("reject", "RCPT", reply)
	case s.verb == "DATA" && s.open != nil:
		s.logAction("reject", "DATA", reply)
	}
}

func (s *session) logAction(action, stage, reply string) {
	queueID := "NOQUEUE"
	if s.open != nil {
		queueID = s.open.queueID
	}
	s.printf("%s: %s: %s from %s: %s; from=%s to=%s proto=ESMTP helo=<%s>", queueID, action, stage, client, reply, s.sender, s.recipient, s.helo)
}

// notQueued takes the reply to a body that the fake has not stored.
func (s *session) notQueued(reply string, ok bool) {
	switch {
	case ok:
		s.logAction("discard", endOfMessage, reply)
	case s.open.email != nil:
		s.logAction("reject", endOfMessage, reply)
	case strings.HasPrefix(reply, "552"):
		s.printf("warning: %s: queue file size limit exceeded", s.open.queueID)
	default: // the body broke off, and the disconnect follows
		return
	}
	s.endOfMessage(ok)
}

// endOfMessage ends the open transaction at its final dot, and returns it.
func (s *session) endOfMessage(ok bool) *transaction {
	t := s.open
	s.logMessageID(t.content)
	s.count(ok)
	s.where = endOfMessage
	s.reset()
	return t
}

// read takes a piece of the open transaction's content.
func (s *session) read(piece []byte) {
	t := s.open
	t.size += len(piece)
	if t.hasMessageID {
		return
	}
	t.content = append(t.content, piece...)
	s.logMessageID(t.content[:t.size-t.size%bufferSize])
}

// messageIDField needs the start of the next line, which shows that the field is not continued.
var messageIDField = regexp.MustCompile(`(?im)^Message-ID:\s*(\S+)\s*\n[^ \t]`)

// logMessageID is what cleanup does with the content that smtpd has passed to it.
func (s *session) logMessageID(passed []byte) {
	field := messageIDField.FindSubmatch(passed)
	if field == nil {
		return
	}
	t := s.open
	s.log.printf(s.cleanup, "%s: message-id=%s", t.queueID, field[1])
	t.hasMessageID = true
	t.content = nil
}

func (s *session) disconnect() {
	if s.open != nil && s.open.inData {
		s.abort()
		return
	}
	if s.where != "QUIT" && s.where != endOfMessage {
		s.printf("lost connection after %s from %s", s.where, client)
	}
	s.logCounts()
}

// abort ends a session within an email. smtpd then passes on what it has collected. An email that the fake has read
// to its dot and then thrown away looks like a large one whose dot never reached Postfix.
func (s *session) abort() {
	s.count(false)
	s.printf("lost connection after DATA (%d bytes) from %s", s.open.size, client)
	s.logCounts()
	s.logMessageID(s.open.content)
}

func (s *session) logCounts() {
	var counts strings.Builder
	var succeeded, total int
	for _, verb := range verbs {
		if s.total[verb] > 0 {
			fmt.Fprintf(&counts, " %s=%s", strings.ToLower(verb), fraction(s.succeeded[verb], s.total[verb]))
		}
		succeeded += s.succeeded[verb]
		total += s.total[verb]
	}
	s.printf("disconnect from %s%s commands=%s", client, counts.String(), fraction(succeeded, total))
}

func fraction(succeeded, total int) string {
	if succeeded == total && total > 0 {
		return strconv.Itoa(total)
	}
	return fmt.Sprintf("%d/%d", succeeded, total)
}
