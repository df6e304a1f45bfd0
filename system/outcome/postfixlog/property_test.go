package postfixlog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/system/outcome/postfixlog/logtail"
)

// logged is a line of a generated log. names is the email whose "client=" or "message-id=" line it is.
type logged struct{ text, names string }

// history is what a model of Postfix did with some emails, and logged.
type history struct {
	t *rapid.T
	// distinct: Postfix logs the clients' ports, and uses no queue id twice.
	distinct bool
	// labelled: Postfix 3.10 names the queue id of an aborted transaction.
	labelled bool

	now     int64
	lines   []logged
	late    []func() // what cleanup and qmgr will log
	freeIDs []string
	// oldKeys are those of emails whose rows the retention has deleted. Each may be used again.
	oldKeys []string
	reused  map[string]bool
	// filtered: a content filter hands each email back, or an operator requeues it.
	filtered bool
	sent     sentList
	unknown  []email
	accepted map[string]bool
}

// smtpd is a process, and its session if client is set.
type smtpd struct {
	tag, client      string
	mail, rcpt, data count
	queueID          string // of the open transaction
	email            email
}

func (h *history) tick() time.Time {
	h.now++
	return time.Unix(h.now, 0)
}

func (h *history) log(names, format string, args ...any) {
	h.lines = append(h.lines, logged{h.tick().UTC().Format(time.Stamp) + " mx postfix/" + fmt.Sprintf(format, args...), names})
}

func (c *count) note(succeeded bool) {
	c.total++
	if succeeded {
		c.ok++
	}
}

func (h *history) mailFrom(s *smtpd) {
	if s.client == "" {
		s.client = "app[10.0.0.1]"
		if h.distinct {
			s.client += fmt.Sprint(":", h.now)
		}
		h.log("", "%s: connect from %s", s.tag, s.client)
	}
	s.mail.note(true)
}

func (h *history) begin(s *smtpd) {
	h.tick()
	key := fmt.Sprint("e", len(h.lines))
	if len(h.oldKeys) > 0 && rapid.Bool().Draw(h.t, "reuses a key") {
		key = h.oldKeys[0]
		h.oldKeys = h.oldKeys[1:]
		h.reused[key] = true
	}
	s.email = emailOf(key, h.now, 0)
	s.email.isRequest = false
	h.mailFrom(s)
	s.rcpt.note(true)
	s.queueID = fmt.Sprint("A", h.now)
	if !h.distinct && len(h.freeIDs) > 0 {
		s.queueID = h.freeIDs[0]
		h.freeIDs = h.freeIDs[1:]
	}
	h.log(s.email.key, "%s: %s: client=%s", s.tag, s.queueID, s.client)
}

func (h *history) disconnect(s *smtpd, quit string) {
	h.log("", "%s: disconnect from %s mail=%d rcpt=%d/%d data=%d/%d %scommands=9", s.tag, s.client, s.mail.ok, s.rcpt.ok, s.rcpt.total, s.data.ok, s.data.total, quit)
	*s = smtpd{tag: s.tag}
}

var endings = []string{"sent", "sent", "reply lost", "reply not written", "held", "rejected", "aborted", "aborted after header", "aborted before header", "aborted before DATA", "reset"}

func (h *history) end(s *smtpd, ending string) {
	e, id := s.email, s.queueID
	s.queueID = ""
	logID := func() { h.log(e.key, "%s", messageID(id, e.reference)) }
	switch ending {
	case "sent", "reply lost", "reply not written", "held":
		logID()
		h.accepted[e.key] = true
		s.data.note(ending != "reply not written")
		if ending != "held" {
			h.late = append(h.late, func() {
				h.log("", "%s", qmgr(id))
				if h.filtered {
					h.logCopy(e)
				}
				h.log("", "qmgr[3]: %s: removed", id)
				h.freeIDs = append(h.freeIDs, id)
			})
		}
	case "rejected":
		logID()
		s.data.note(false)
		h.log("", "cleanup[2]: %s: milter-reject: END-OF-MESSAGE from %s: 4.7.1 later", id, s.client)
	case "reset":
	default:
		h.abort(s, id, ending, logID)
	}
	e.changed = h.tick()
	if ending == "sent" {
		h.sent = append(h.sent, e.queuedAs(id))
		return
	}
	h.unknown = append(h.unknown, e)
	if ending != "reset" && ending != "rejected" {
		h.disconnect(s, "")
	}
}

// logCopy logs an accepted email once more, under another queue id.
func (h *history) logCopy(e email) {
	id := fmt.Sprint("C", h.now)
	s := &smtpd{tag: "filtered/smtpd[21]"}
	isRequeued := rapid.Bool().Draw(h.t, "requeued")
	if !isRequeued {
		h.mailFrom(s)
		h.log("", "%s: %s: client=%s", s.tag, id, s.client)
	}
	h.log("", "%s", messageID(id, e.reference))
	h.log("", "%s", qmgr(id))
	h.log("", "qmgr[3]: %s: removed", id)
	if !isRequeued {
		s.rcpt.note(true)
		s.data.note(true)
		h.disconnect(s, "quit=1 ")
	}
}

func (h *history) abort(s *smtpd, id, ending string, logID func()) {
	label, stage := "", "RCPT"
	if h.labelled {
		label = id + ": "
	}
	if ending != "aborted before DATA" {
		stage = "DATA (9 bytes)"
		s.data.note(false)
	}
	if ending == "aborted after header" {
		logID()
	}
	h.log("", "%s: %slost connection after %s from %s", s.tag, label, stage, s.client)
	h.late = append(h.late, func() {
		if ending == "aborted before header" {
			logID()
		}
		if h.labelled {
			h.log("", "cleanup[2]: %s: removed (canceled)", id)
		}
		h.freeIDs = append(h.freeIDs, id)
	})
}

func (h *history) step(s *smtpd, pipelining bool) {
	switch action := rapid.IntRange(0, 5).Draw(h.t, "action"); {
	case action == 5 && len(h.late) > 0:
		h.logLate()
	case s.queueID != "":
		h.end(s, rapid.SampledFrom(endings).Draw(h.t, "ending"))
	case action == 4:
		h.mailFrom(s)
		s.rcpt.note(false)
		h.log("", "%s: NOQUEUE: reject: RCPT from %s: 550 unknown", s.tag, s.client)
		if pipelining {
			s.data.note(false)
		}
	case action == 3 && s.client != "":
		h.log("", "%s: lost connection after RCPT from %s", s.tag, s.client)
		h.disconnect(s, "")
	default:
		h.begin(s)
	}
}

// logLate logs what is pending for one email. A filter hands the emails back in any order.
func (h *history) logLate() {
	next := 0
	if h.filtered {
		next = rapid.IntRange(0, len(h.late)-1).Draw(h.t, "next")
	}
	log := h.late[next]
	h.late = slices.Delete(h.late, next, next+1)
	log()
}

// logOlderEmails logs emails that were sent more than a retention before all others.
func (h *history) logOlderEmails(s *smtpd) {
	h.now = time.Now().Add(-retention - day).Unix()
	for range rapid.IntRange(0, 3).Draw(h.t, "older emails") {
		h.begin(s)
		h.end(s, "sent")
		h.disconnect(s, "quit=1 ")
		h.logLate()
	}
	for _, e := range h.sent {
		h.oldKeys = append(h.oldKeys, e.key)
	}
	h.sent = nil
	h.freeIDs = nil
	clear(h.accepted)
	for i := range h.lines {
		h.lines[i].names = ""
	}
	h.now = time.Now().Add(-time.Hour).Unix()
}

// drawHistory begins and ends with an email that is sent.
func drawHistory(t *rapid.T, distinct, pipelining bool) *history {
	h := &history{
		t: t, distinct: distinct, labelled: rapid.Bool().Draw(t, "labelled"), filtered: rapid.Bool().Draw(t, "filtered"),
		accepted: map[string]bool{}, reused: map[string]bool{},
	}
	processes := []*smtpd{{tag: "smtpd[11]"}, {tag: "smtpd[12]"}, {tag: "smtpd[13]"}}
	h.logOlderEmails(processes[0])
	h.begin(processes[0])
	h.end(processes[0], "sent")
	for range rapid.IntRange(10, 50).Draw(t, "steps") {
		h.step(processes[rapid.IntRange(0, 2).Draw(t, "process")], pipelining)
	}
	for _, s := range slices.Concat(processes, processes[:1]) {
		if s.queueID == "" {
			h.begin(s)
		}
		h.end(s, "sent")
		h.disconnect(s, "quit=1 ")
	}
	for len(h.late) > 0 {
		h.logLate()
	}
	return h
}

func drawSpan(t *rapid.T, lines []logged) (from, to int) {
	from = rapid.IntRange(0, len(lines)).Draw(t, "from")
	return from, min(len(lines), from+rapid.IntRange(1, 15).Draw(t, "length"))
}

// requireNoWrongVerdict asks after each line, as a reader may, which also cuts the log at each line.
// If lines were dropped, no reader can tell an email from an absent one until a line names it.
func (h *history) requireNoWrongVerdict(lines []logged, hasDrops bool) {
	isCaughtUp := rapid.Bool().Draw(h.t, "caught up")
	w := newWindow(rapid.SampledFrom([]int{windowSize, 12}).Draw(h.t, "capacity"))
	named := map[string]bool{}
	var read []string
	for _, l := range lines {
		w.add(logtail.Line{Text: l.text})
		named[l.names] = true
		read = append(read, l.text)
		p := &prover{window: w, sent: h.sent, retention: retention, isCaughtUp: isCaughtUp}
		for _, e := range h.unknown {
			got := verdict(h.t, p, e)
			isLost := got == "accepted" && !h.accepted[e.key]
			isVisible := named[e.key] || !hasDrops
			isDuplicated := got == "absent" && h.accepted[e.key] && isVisible
			if isLost || isDuplicated {
				h.t.Fatalf("%s is wrongly %s after:\n%s", e.key, got, strings.Join(read, "\n"))
			}
		}
		if w.isFull() {
			w.slide()
		}
	}
}

func TestADamagedLogLosesAndDuplicatesNoEmail(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, true, rapid.Bool().Draw(t, "pipelining"))
		lines := h.lines[rapid.IntRange(0, 10).Draw(t, "start"):]
		// Dropping only lines of unknown emails leaves the sent ones in place, whose absence would reveal the damage.
		lines = slices.DeleteFunc(lines, func(l logged) bool {
			isOfUnknown := slices.ContainsFunc(h.unknown, func(e email) bool { return e.key == l.names })
			return isOfUnknown && rapid.IntRange(0, 3).Draw(t, "dropped") == 3
		})
		for range rapid.IntRange(0, 6).Draw(t, "drops") {
			from, to := drawSpan(t, lines)
			lines = slices.Delete(lines, from, to)
		}
		for range rapid.IntRange(0, 2).Draw(t, "repeats") {
			from, to := drawSpan(t, lines)
			lines = slices.Concat(lines[:to], lines[from:])
		}
		h.requireNoWrongVerdict(lines, true)
	})
}

// Here each queue id is used again at once, and all sessions look alike. A longer gap could then join two of them.
func TestReusedIDsAndAMissingLineLoseAndDuplicateNoEmail(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, false, rapid.Bool().Draw(t, "pipelining"))
		lines := h.lines[rapid.IntRange(0, 10).Draw(t, "start"):]
		missing := rapid.IntRange(0, len(lines)-1).Draw(t, "missing")
		h.requireNoWrongVerdict(slices.Delete(lines, missing, missing+1), true)
	})
}

func TestALogThatBeginsAnywhereLosesAndDuplicatesNoEmail(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, rapid.Bool().Draw(t, "distinct"), rapid.Bool().Draw(t, "pipelining"))
		// A log that begins late has mostly second-hand copies.
		skipped := rapid.IntRange(0, len(h.lines)).Draw(t, "start")
		if rapid.Bool().Draw(t, "from the end") {
			skipped = len(h.lines) - skipped
		}
		h.requireNoWrongVerdict(h.lines[skipped:], false)
	})
}

func TestAWholeLogDecidesEachEmail(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, rapid.Bool().Draw(t, "distinct"), false)
		p := &prover{window: newWindow(windowSize), sent: h.sent, retention: retention}
		for _, l := range h.lines {
			t.Log(l.text)
			p.window.add(logtail.Line{Text: l.text})
		}
		for _, e := range h.unknown {
			want := "absent"
			if h.accepted[e.key] {
				want = "accepted"
			}
			if h.reused[e.key] && !h.accepted[e.key] {
				require.Contains(t, verdict(t, p, e), mayBeOlder, e.key)
				continue
			}
			require.Equal(t, want, verdict(t, p, e), e.key)
		}
	})
}
