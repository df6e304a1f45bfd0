package smtp

import (
	"bytes"
	"net"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// replyWriter sends the answers of one connection, changed as the rules have asked, and ends the ledger's rows with them.
type replyWriter struct {
	now      func() int64
	dialogue *dialogue
	recorder *recorder
	link     *link
	faults   *injector

	last bool // close once an answer is written
}

// answer sends an answer in go-smtp's place.
func (w *replyWriter) answer(r reply) error { return w.send([]byte(r.line() + "\r\n")) }

// answerLast sends an answer, and closes if that succeeds.
func (w *replyWriter) answerLast(r reply) error {
	w.last = true
	return w.answer(r)
}

// farewell sends an answer, and closes in any case.
func (w *replyWriter) farewell(r reply) {
	_ = w.answerLast(r)
	w.link.drop()
}

// send sends one whole answer. If more commands have arrived, it may wait for their answers, unless it ends a row or the
// connection, or a rule changes it.
func (w *replyWriter) send(whole []byte) error {
	changes, waited := w.faults.takeChanges()
	ends := w.recorder.takePending()
	closes := w.last || w.faults.closeAfter
	first := firstLine(whole)
	w.dialogue.tell(ledger.LineServer, first)
	w.recorder.noteAnswer(first)
	if len(ends) > 0 {
		gone := waited && w.link.peerGone()
		for _, e := range ends {
			e.before(first, willBeWhole(changes), gone)
		}
	}
	if mayWait := len(ends) == 0 && len(changes) == 0 && !closes; mayWait && w.link.moreCommands() {
		w.link.queue(whole)
		return nil
	}
	written, err := w.deliver(whole, changes)
	if len(ends) > 0 {
		w.replied(ends, written)
	}
	if err == nil && closes {
		w.link.drop()
	}
	return err
}

// replied asks the rules of the stage after the final answer, then ends the
// rows, then injects the faults: a row is ended before a hold that follows.
func (w *replyWriter) replied(ends []*rowEnd, written bool) {
	now := w.now()
	t := ends[0].tx
	var faults []script.Fault
	if written && ends[0].final {
		faults = w.faults.decide(t, StageReplied)
	}
	for _, fault := range faults {
		t.note(t.event(StageReplied), fault)
	}
	for _, e := range ends {
		e.after(now, written)
	}
	if len(faults) > 0 {
		w.faults.inject(t.event(StageReplied), faults)
	}
}

func firstLine(whole []byte) string {
	line, _, _ := bytes.Cut(whole, []byte("\r\n"))
	return string(line)
}

// willBeWhole is false when the answer will not leave as it is.
func willBeWhole(changes []script.Action) bool {
	for _, change := range changes {
		switch change.Kind {
		case script.Swallow, script.Cut, script.Garbage:
			return false
		}
	}
	return true
}

// deliver writes the answer under its changes. written says whether all of it
// was handed to the socket.
func (w *replyWriter) deliver(whole []byte, changes []script.Action) (written bool, err error) {
	var drip time.Duration
	for _, change := range changes {
		switch change.Kind {
		case script.Swallow:
			return false, w.link.flush()
		case script.Cut:
			n := len(whole) / 2
			if change.Bytes > 0 {
				n = int(min(change.Bytes, int64(len(whole))))
			}
			_ = w.link.write(whole[:n])
			w.link.drop()
			return false, net.ErrClosed
		case script.Garbage:
			return false, w.link.write(garbage(change))
		case script.Drip:
			drip = change.For.Or(100 * time.Millisecond)
		case Mismatch:
			whole = mismatched(whole)
		case Disagree:
			whole = disagreeing(whole)
		case StripCaps:
			whole = stripped(whole, change.Strip)
		}
	}
	if drip > 0 {
		err = w.drip(whole, drip)
	} else {
		err = w.link.write(whole)
	}
	return err == nil, err
}

func (w *replyWriter) drip(b []byte, step time.Duration) error {
	for i := range b {
		if i > 0 && !w.faults.wait(step) {
			return net.ErrClosed
		}
		if err := w.link.write(b[i : i+1]); err != nil {
			return err
		}
	}
	return nil
}

// garbage is what a broken middlebox might send: no code, high bytes, and no
// end of line unless the script's text brings one.
func garbage(a script.Action) []byte {
	if a.Text != "" {
		return []byte(a.Text + "\r\n")
	}
	return []byte("\x00\xff\xfe<html>502 Bad Gateway</html>\r\n")
}

// mismatched is the answer in two lines whose codes differ (RFC 5321 4.2.1
// wants them equal).
func mismatched(whole []byte) []byte {
	other := "451-4.3.0 On second thought\r\n"
	if len(whole) > 0 && whole[0] == '4' {
		other = "250-2.0.0 On second thought\r\n"
	}
	return append([]byte(other), whole...)
}

// disagreeing gives the enhanced code of the last line another class than its basic code.
func disagreeing(whole []byte) []byte {
	b := bytes.Clone(whole)
	last := b[bytes.LastIndexByte(bytes.TrimRight(b, "\r\n"), '\n')+1:]
	switch {
	case len(last) < 6 || last[5] != '.':
	case last[0] == '4' || last[0] == '2':
		last[4] = '5'
	default:
		last[4] = '4'
	}
	return b
}

// stripped removes capabilities from an answer to EHLO.
func stripped(whole []byte, names []string) []byte {
	lines := strings.Split(strings.TrimRight(string(whole), "\r\n"), "\r\n")
	kept := lines[:1]
	for _, l := range lines[1:] {
		word, _, _ := strings.Cut(l[min(4, len(l)):], " ")
		if !slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, word) }) {
			kept = append(kept, l)
		}
	}
	for i, l := range kept {
		sep := "-"
		if i == len(kept)-1 {
			sep = " "
		}
		if len(l) > 3 {
			kept[i] = l[:3] + sep + l[4:]
		}
	}
	return []byte(strings.Join(kept, "\r\n") + "\r\n")
}
