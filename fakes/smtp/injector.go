package smtp

import (
	"errors"
	"io"
	"slices"
	"time"

	"mailproof/fakes/script"
)

// outcome says how a session goes on after the rules of a stage.
type outcome struct {
	answer   *reply // instead of the regular one
	gone     bool   // the connection is closed
	breakTLS bool
}

// quietFor reports whether no fault can apply to an email to these recipients.
func (c *conn) quietFor(recipients ...string) bool {
	return c.lasting.refusal == nil && c.srv.engine.QuietFor(recipients...)
}

// at asks the rules and does what can be done at once. What changes the answer
// is kept for it.
func (c *conn) at(ev script.Event) outcome {
	if refusal := c.lasting.refusal; refusal != nil && slices.Contains(refusable, ev.Stage) {
		return c.injectAll(ev, []script.Fault{*refusal})
	}
	return c.injectAll(ev, c.srv.engine.Decide(ev))
}

// atTx is at for a stage of an email. It builds the event only if there are rules.
func (c *conn) atTx(t *tx, stage Stage) outcome {
	if c.quietFor(t.rcpts...) {
		return outcome{}
	}
	return c.at(c.txEvent(t, stage))
}

func (c *conn) injectAll(ev script.Event, faults []script.Fault) outcome {
	var out outcome
	if len(faults) > 0 && c.flush() != nil {
		c.kill(false)
		return outcome{gone: true}
	}
	for _, s := range faults {
		c.note(ev, s)
		a := s.Action
		switch a.Kind {
		case script.HoldUntilReleased:
			if !c.hold(ev, s) {
				return outcome{gone: true}
			}
		case script.Delay:
			if !c.wait(a.For.D()) {
				return outcome{gone: true}
			}
		case script.Drop, script.Reset:
			c.kill(a.Kind == script.Reset)
			return outcome{gone: true}
		case script.Hang:
			c.hang(a.For.Or(c.srv.opt.HangTimeout))
			return outcome{gone: true}
		case RefuseSession:
			c.lasting.refusal = &script.Fault{Rule: s.Rule, Action: a}
			fallthrough
		case script.Reply, script.Rate, script.Quota, script.Parallel, script.Greylist:
			r := scripted(a)
			out.answer = &r
			c.closeAfter = c.closeAfter || r.code == 421
		case CloseIdle:
			c.lasting.idle = new(a)
		case BreakTLS:
			out.breakTLS = true
		case Tarpit:
			c.tarpit = a.For.D()
		default:
			c.mods = append(c.mods, a)
		}
	}
	return out
}

// hold waits for release and reports whether the session goes on.
func (c *conn) hold(ev script.Event, s script.Fault) bool {
	h := script.Hold{
		Rule: s.Rule, Stage: ev.Stage, Session: c.id, Client: c.client, Peer: c.tcp.RemoteAddr().String(),
		Key: ev.Key, MessageID: ev.MessageID, Since: c.srv.Now(),
	}
	if len(ev.Recipients) > 0 {
		h.Recipient = ev.Recipients[0]
	}
	tx := c.tx()
	if tx != nil {
		h.Attempt = tx.firstRow()
	}
	c.waited, c.readDeadline = true, time.Time{} // the watch takes the deadline away
	h, err := c.srv.holds.Wait(h, s.Action.For.Or(c.srv.opt.HoldTimeout), c.watchPeer)
	if errors.Is(err, script.ErrClosed) {
		c.kill(false)
		return false
	}
	if tx == nil {
		return true
	}
	if h.PeerGone || c.peerGone() {
		tx.update(func(a *Attempt) { a.PeerGone = true })
		if ev.Stage == StageDot && s.Action.OnRelease == script.DiscardOnRelease {
			c.kill(false)
			return false
		}
	}
	return true
}

// wait waits d, or until the server closes (false).
func (c *conn) wait(d time.Duration) bool {
	c.waited = true
	_, err := c.srv.pauses.Wait(script.Hold{}, d, nil)
	return !errors.Is(err, script.ErrClosed)
}

// hang reads and ignores until the client leaves or the bound is over, then
// closes.
func (c *conn) hang(bound time.Duration) {
	_ = c.tcp.SetReadDeadline(time.Now().Add(bound))
	_, _ = io.Copy(io.Discard, c.br)
	c.kill(false)
}
