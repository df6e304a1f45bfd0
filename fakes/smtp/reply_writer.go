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

// answer sends an answer of our own.
func (c *conn) answer(r reply) error { return c.send([]byte(r.line() + "\r\n")) }

// farewell sends a last answer and closes.
func (c *conn) farewell(r reply) {
	c.closeAfter = true
	_ = c.answer(r)
	c.kill(false)
}

// send sends one whole answer, changed as the rules of its stage asked, and
// ends the rows that it ends.
func (c *conn) send(whole []byte) error {
	mods, ends := c.mods, c.takePending()
	c.mods = nil
	first := firstLine(whole)
	c.tell(ledger.LineServer, first)
	if isError := first >= "4"; isError && c.mails == 0 && c.refused == "" {
		c.refused = first
	}
	if len(ends) > 0 {
		gone := c.waited && c.peerGone()
		for _, e := range ends {
			e.before(first, willBeWhole(mods), gone)
		}
	}
	c.waited = false
	if len(ends) == 0 && len(mods) == 0 && !c.closeAfter && c.moreCommands() {
		c.out = append(c.out, whole...)
		return nil
	}
	written, err := c.deliver(whole, mods)
	if len(ends) > 0 {
		c.replied(ends, written)
	}
	if err == nil && c.closeAfter {
		c.kill(false)
	}
	return err
}

// replied asks the rules of the stage after the final answer, then ends the
// rows, then injects the faults: a row is ended before a hold that follows.
func (c *conn) replied(ends []*rowEnd, written bool) {
	now := c.srv.Now()
	tx := ends[0].tx
	if !written || !ends[0].final || c.srv.engine.QuietFor(tx.rcpts...) {
		for _, e := range ends {
			e.after(now, written)
		}
		return
	}
	ev := c.txEvent(tx, StageReplied)
	faults := c.srv.engine.Decide(ev)
	for _, s := range faults {
		tx.note(ev, s)
	}
	for _, e := range ends {
		e.after(now, written)
	}
	c.injectAll(ev, faults)
}

func firstLine(whole []byte) string {
	line, _, _ := bytes.Cut(whole, []byte("\r\n"))
	return string(line)
}

// willBeWhole is false when the answer will not leave as it is.
func willBeWhole(mods []script.Action) bool {
	for _, m := range mods {
		switch m.Kind {
		case script.Swallow, script.Cut, script.Garbage:
			return false
		}
	}
	return true
}

// deliver writes the answer under its changes. written says whether all of it
// was handed to the socket.
func (c *conn) deliver(whole []byte, mods []script.Action) (written bool, err error) {
	var drip time.Duration
	for _, m := range mods {
		switch m.Kind {
		case script.Swallow:
			return false, c.flush()
		case script.Cut:
			n := len(whole) / 2
			if m.Bytes > 0 {
				n = int(min(m.Bytes, int64(len(whole))))
			}
			_ = c.write(whole[:n])
			c.kill(false)
			return false, net.ErrClosed
		case script.Garbage:
			return false, c.write(garbage(m))
		case script.Drip:
			drip = m.For.Or(100 * time.Millisecond)
		case Mismatch:
			whole = mismatched(whole)
		case Disagree:
			whole = disagreeing(whole)
		case StripCaps:
			whole = stripped(whole, m.Strip)
		}
	}
	if drip > 0 {
		err = c.drip(whole, drip)
	} else {
		err = c.write(whole)
	}
	return err == nil, err
}

func (c *conn) drip(b []byte, step time.Duration) error {
	for i := range b {
		if i > 0 && !c.wait(step) {
			return net.ErrClosed
		}
		if err := c.write(b[i : i+1]); err != nil {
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
