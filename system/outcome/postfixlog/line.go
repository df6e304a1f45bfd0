package postfixlog

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// line is one record of the log, such as
//
//	Jan 02 13:09:07 mx postfix/submission/smtpd[17078]: 2E7369E0227: client=unknown[127.0.0.1]
type line struct {
	prefix  string // all that precedes the tag
	host    string // empty if the prefix ends with none
	tag     string // "postfix/submission/smtpd[17078]"
	daemon  string // "smtpd"
	queueID string // empty if the line has none, or NOQUEUE
	text    string // what follows the queue id
}

var startsWithTime = regexp.MustCompile(`^(\w{3} +\d+ |\d{4}-\d\d-\d\dT)\d\d:\d\d:\d\d`)

// daemons are the programs of Postfix whose lines can quote a client. What follows their tag is never a second prefix.
var daemons = []string{
	"smtpd", "cleanup", "qmgr", "oqmgr", "smtp", "lmtp", "local", "virtual", "pipe", "error", "discard", "master", "postfix-script",
	"anvil", "bounce", "dnsblog", "pickup", "postscreen", "spawn", "tlsproxy", "trivial-rewrite", "verify",
}

// parseLine takes the tag from before the first colon and space, because clients choose parts of the text after it.
func parseLine(raw string) (line, bool) {
	head, text, _ := strings.Cut(raw, ": ")
	start := strings.LastIndexByte(head, ' ') + 1
	l := line{prefix: strings.TrimRight(head[:start], " "), tag: head[start:], text: text}
	program, _, hasPID := strings.Cut(l.tag, "[")
	if !hasPID || strings.ContainsAny(l.prefix, `="`) {
		return line{}, false
	}
	l.daemon = program[strings.LastIndexByte(program, '/')+1:]
	isPostfix := strings.Contains(program, "/") && slices.Contains(daemons, l.daemon)
	if !isPostfix && startsWithTime.MatchString(text) {
		return parseLine(text) // a container's output, which the journal has given a second prefix
	}
	word := l.prefix[strings.LastIndexByte(l.prefix, ' ')+1:]
	if strings.ContainsFunc(word, unicode.IsLetter) && !strings.Contains(word, ":") {
		l.host = word
	}
	if id, rest, ok := strings.Cut(strings.TrimPrefix(text, "warning: "), ": "); ok && isQueueID(id) {
		l.text = rest
		if id != "NOQUEUE" {
			l.queueID = id
		}
	}
	return l, true
}

// isQueueID accepts short and long queue ids, and NOQUEUE, but no word such as "statistics".
func isQueueID(word string) bool {
	const maxLength = 40
	isOther := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	if word == "" || len(word) > maxLength {
		return false
	}
	return !unicode.IsLower(rune(word[0])) && !strings.ContainsFunc(word, isOther)
}

// longQueueID has the second, the microsecond, a z and the inode of the queue file.
var longQueueID = regexp.MustCompile(`^[[:alnum:]]{10,}z[[:alnum:]]+$`)

// name leaves the host out of a long queue id, which no other host has. smtpd and cleanup may log different host names.
func (l line) name() queueName {
	if strings.IndexByte(l.queueID, 'z') >= 0 && longQueueID.MatchString(l.queueID) {
		return queueName{id: l.queueID}
	}
	return queueName{l.host, l.queueID}
}

// startsWith reports whether the text begins with one of the prefixes.
func (l line) startsWith(prefixes ...string) bool {
	for _, prefix := range prefixes {
		if strings.HasPrefix(l.text, prefix) {
			return true
		}
	}
	return false
}

// wordAfter returns the word that follows the prefix of the text.
func (l line) wordAfter(prefix string) string {
	word, _, _ := strings.Cut(strings.TrimPrefix(l.text, prefix), " ")
	return strings.TrimSuffix(word, ",")
}

// localPart returns what precedes the @ of a Message-ID. It is not ok if the line was cut within the Message-ID.
func localPart(messageID string) (local string, ok bool) {
	inner, hasBracket := strings.CutPrefix(messageID, "<")
	end := strings.IndexAny(inner, "@>")
	if end < 0 {
		return inner, !hasBracket && inner != ""
	}
	return inner[:end], true
}

// count is "data=3/4": three of four commands succeeded.
type count struct{ ok, total int }

func (c count) failed() int { return c.total - c.ok }

// commands are the counts of a "disconnect from" line.
type commands struct{ mail, rcpt, data, bdat, quit count }

// parseCommands is not ok if the line was cut before its last field.
func parseCommands(text string) (c commands, ok bool) {
	fields := map[string]*count{"mail": &c.mail, "rcpt": &c.rcpt, "data": &c.data, "bdat": &c.bdat, "quit": &c.quit}
	for field := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(field, "=")
		if name == "commands" {
			return c, true
		}
		if fields[name] == nil {
			continue
		}
		first, second, someFailed := strings.Cut(value, "/")
		if !someFailed {
			second = first
		}
		succeeded, firstErr := strconv.Atoi(first)
		total, secondErr := strconv.Atoi(second)
		if firstErr != nil || secondErr != nil {
			break
		}
		*fields[name] = count{succeeded, total}
	}
	return commands{}, false
}
