package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// answersAreKept leaves out bookings whose last change is unknown: a cancellation
// was on its way together with another operation, or one of them had no answer.
var answersAreKept = rule{
	name:      "answers-are-kept",
	statement: "A booking ends confirmed if its last acknowledged request was to confirm or reopen it, and not after a cancellation. A confirmation that was answered with \"not done\" has no effect.",
	needs:     needsWAL,
	check: func(e *Evidence, r *report) {
		c := e.Columns.Orders
		status := map[string]string{}   // at the end
		confirmed := map[string]int64{} // when it was first confirmed
		for i := range e.Changes {
			if ch := &e.Changes[i]; ch.Table == c.Table {
				id := ch.New[c.ID]
				if status[id] = ch.New[c.Status]; status[id] == c.Confirmed && confirmed[id] == 0 {
					confirmed[id] = ch.At
				}
			}
		}
		type ends struct{ confirm, cancel *evidence.Op } // the latest of each kind
		last := map[string]ends{}
		unsure := map[string]bool{} // an earlier call had no answer, and may take effect later
		for i := range e.Ops {      // in the order of their calls
			o := &e.Ops[i]
			if at := confirmed[o.Booking]; o.Name == "confirm" && o.Outcome == evidence.OpFail && at > o.Call-sameInstant && at < o.Return+sameInstant && !e.anotherConfirmed(o, at) {
				r.breach(o.Key, "the answer said that booking %s had not been confirmed, and it was confirmed %d ms before that", o.Booking, (o.Return-at)/1e6)
			}
			if o.Name != "confirm" && o.Name != "cancel" && o.Name != "reopen" || o.Outcome == evidence.OpFail {
				continue
			}
			unsure[o.Booking] = unsure[o.Booking] || o.Outcome == evidence.OpUnknown
			l := last[o.Booking]
			if o.Name == "cancel" {
				l.cancel = o
			} else {
				l.confirm = o
			}
			last[o.Booking] = l
		}
		for booking, l := range last {
			now, logged := status[booking]
			both := l.confirm != nil && l.cancel != nil
			if !logged || unsure[booking] && l.cancel != nil || both && l.confirm.Call < l.cancel.Return && l.cancel.Call < l.confirm.Return {
				continue
			}
			o := l.confirm
			if o == nil || both && l.cancel.Call > o.Call {
				o = l.cancel
			}
			if o.Outcome != evidence.OpOK {
				continue
			}
			r.looked(1)
			if (now == c.Confirmed) != (o == l.confirm) {
				r.breach(o.Key, "the %s of booking %s was acknowledged, and the booking ends %s", o.Name, booking, orNone(now))
			}
		}
	},
}

// anotherConfirmed reports whether another operation on the same booking may have confirmed it at
// that moment. One without an answer may take effect later.
func (e *Evidence) anotherConfirmed(o *evidence.Op, at int64) bool {
	return slices.ContainsFunc(e.mail(o.Key).Ops, func(other *evidence.Op) bool {
		return other != o && other.Booking == o.Booking && other.Name != "cancel" && other.Outcome != evidence.OpFail &&
			other.Call < at+sameInstant && (other.Outcome == evidence.OpUnknown || at < other.Return+sameInstant)
	})
}
