package smtp

import (
	"errors"
	"slices"
	"time"

	"mailproof/fakes/script"
)

// injector asks the rules at each stage of one connection, and injects their faults. It waits and closes at once, and
// keeps the faults that apply later.
type injector struct {
	opt    *Options
	engine *script.Engine
	holds  *script.Holds
	pauses *script.Holds
	now    func() int64

	peer     *peer
	recorder *recorder
	link     *link

	// For the next answer.
	changes    []script.Action // such as Swallow or Drip
	closeAfter bool            // it is a 421
	waited     bool            // since the last answer: the client may be gone

	// These stay until the connection ends, also if their rule is used up or removed.
	idle    *script.Action // of [CloseIdle]
	refusal *script.Fault  // of [RefuseSession]
}

// outcome says how a session goes on after the rules of a stage.
type outcome struct {
	answer   *reply // instead of the regular one
	gone     bool   // the connection is closed
	breakTLS bool
	tarpit   time.Duration // between two pieces of the body
}

// quietFor reports whether no fault can apply to an email to these recipients.
func (in *injector) quietFor(recipients ...string) bool {
	return in.refusal == nil && in.engine.QuietFor(recipients...)
}

// at asks the rules about an event, and injects their faults.
func (in *injector) at(ev script.Event) outcome {
	if in.refusal != nil && slices.Contains(refusable, ev.Stage) {
		return in.inject(ev, []script.Fault{*in.refusal})
	}
	return in.inject(ev, in.engine.Decide(ev))
}

// atCommand is at for a command that belongs to no email. It builds the event only if there are rules.
func (in *injector) atCommand(stage Stage) outcome {
	if in.engine.Quiet() {
		return outcome{}
	}
	return in.at(in.peer.event(stage))
}

// atTx is at for a stage of an email. It builds the event only if there are rules.
func (in *injector) atTx(t *tx, stage Stage) outcome {
	if in.quietFor(t.rcpts...) {
		return outcome{}
	}
	return in.at(t.event(stage))
}

// decide asks the rules about a stage of an email, for a caller that injects the faults later.
func (in *injector) decide(t *tx, stage Stage) []script.Fault {
	if in.engine.QuietFor(t.rcpts...) {
		return nil
	}
	return in.engine.Decide(t.event(stage))
}

// inject records the faults, and carries them out in their order.
func (in *injector) inject(ev script.Event, faults []script.Fault) outcome {
	var out outcome
	if len(faults) > 0 && in.link.flush() != nil {
		in.link.drop()
		return outcome{gone: true}
	}
	for _, fault := range faults {
		in.recorder.note(ev, fault)
		a := fault.Action
		switch a.Kind {
		case script.HoldUntilReleased:
			if !in.hold(ev, fault) {
				return outcome{gone: true}
			}
		case script.Delay:
			if !in.wait(a.For.D()) {
				return outcome{gone: true}
			}
		case script.Drop:
			in.link.drop()
			return outcome{gone: true}
		case script.Reset:
			in.link.reset()
			return outcome{gone: true}
		case script.Hang:
			in.link.ignoreFor(a.For.Or(in.opt.HangTimeout))
			in.link.drop()
			return outcome{gone: true}
		case RefuseSession:
			in.refusal = &script.Fault{Rule: fault.Rule, Action: a}
			fallthrough
		case script.Reply, script.Rate, script.Quota, script.Parallel, script.Greylist:
			r := scripted(a)
			out.answer = &r
			in.closeAfter = in.closeAfter || r.code == 421
		case CloseIdle:
			in.idle = new(a)
		case BreakTLS:
			out.breakTLS = true
		case Tarpit:
			out.tarpit = a.For.D()
		default:
			in.changes = append(in.changes, a)
		}
	}
	return out
}

// takeChanges returns the changes for the answer that is about to be sent, and whether a fault has kept it waiting.
func (in *injector) takeChanges() (changes []script.Action, waited bool) {
	changes = in.changes
	waited = in.waited
	in.changes = nil
	in.waited = false
	return changes, waited
}

// hold waits for release and reports whether the session goes on.
func (in *injector) hold(ev script.Event, fault script.Fault) bool {
	h := script.Hold{
		Rule: fault.Rule, Stage: ev.Stage, Session: in.peer.session, Client: in.peer.name, Peer: in.peer.addr.String(),
		Key: ev.Key, MessageID: ev.MessageID, Since: in.now(),
	}
	if len(ev.Recipients) > 0 {
		h.Recipient = ev.Recipients[0]
	}
	t := in.recorder.current()
	if t != nil {
		h.Attempt = t.firstRow()
	}
	in.waited = true
	in.link.forgetDeadline()
	h, err := in.holds.Wait(h, fault.Action.For.Or(in.opt.HoldTimeout), in.link.watchPeer)
	if errors.Is(err, script.ErrClosed) {
		in.link.drop()
		return false
	}
	if t == nil {
		return true
	}
	if h.PeerGone || in.link.peerGone() {
		t.update(func(a *Attempt) { a.PeerGone = true })
		if ev.Stage == StageDot && fault.Action.OnRelease == script.DiscardOnRelease {
			in.link.drop()
			return false
		}
	}
	return true
}

// wait waits d, or until the server closes (false).
func (in *injector) wait(d time.Duration) bool {
	in.waited = true
	_, err := in.pauses.Wait(script.Hold{}, d, nil)
	return !errors.Is(err, script.ErrClosed)
}
