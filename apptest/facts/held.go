package facts

import (
	"cmp"
	"time"

	"mailproof/apptest/faults"
)

// timerLead is how long before an attempt the timeout of its sender may have begun, as when it includes connecting.
const timerLead = 500 * time.Millisecond

// heldReply is one for which the sender has waited for [faults.Kind.EnoughWait].
type heldReply struct {
	Attempt
	recipients []string
	// takenOver is true if the email was tried again while the reply was held, as after the end of a lease.
	takenOver bool
	// later are the customers who ordered after the wait.
	later []string
}

func longHeldReply(r *Record) *heldReply {
	enough := faults.Of(r.Fault).EnoughWait
	if enough == 0 {
		return nil
	}
	a, touched := r.Touched()
	a.To = cmp.Or(a.To, r.Closed)
	if !touched || Since(a.To, a.From) < enough-timerLead {
		return nil
	}
	held := &heldReply{Attempt: a}
	for _, b := range r.Rows {
		if TransactionOf(b) == TransactionOf(a) {
			held.recipients = append(held.recipients, RecipientOf(b))
		} else if b.Recipient == a.Recipient && b.Subject == a.Subject && b.From < a.To {
			held.takenOver = true
		}
	}
	for _, o := range r.Orders {
		if o.From > r.Repaired {
			held.later = append(held.later, o.Email)
		}
	}
	return held
}

// FollowsHeldReply reports whether the long wait for a reply explains that an attempt was repeated. It does for the
// held email, and for those that may share its job or its lease, but never for that of a later order.
func (h *History) FollowsHeldReply(a Attempt) bool {
	switch {
	case h.held == nil, met(h.held.later, a.Recipient):
		return false
	case met(h.held.recipients, a.Recipient):
		return true
	}
	return a.From < h.held.To || h.held.takenOver
}

// endOfHang is when the first attempt ended that hung after a long wait for a reply, 0 if none did. A client that reads
// its replies out of step hangs until its next timeout. Only then does it show whether the later emails are late or lost.
func endOfHang(r *Run) int64 {
	if r.held == nil {
		return 0
	}
	for _, a := range r.Attempts {
		end := cmp.Or(a.To, min(r.Closed, a.From+LongestAttempt.Nanoseconds()))
		if a.From > r.held.From && Since(end, a.From) > r.Within {
			return end
		}
	}
	return 0
}
