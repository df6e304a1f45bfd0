package facts

import (
	"cmp"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

// Handover says whether the application was right to hand an email to an operator.
type Handover int

const (
	NotHandedOver Handover = iota
	// NeedlessHandover is a loss: the application could know that the email was not sent, and could have tried again.
	NeedlessHandover
	// JustifiedHandover follows a permanent rejection of the address, or an outcome that could not be known.
	JustifiedHandover
)

func namesSubject(l record.Line) bool { return l.Name != "" && l.Name != application.SMS }

// deliveryOf returns the index of the email that a line most likely means. One that has arrived without a reply comes
// first, so that its line does not hide the loss of another.
func deliveryOf(r *Run, line record.Line, taken map[int]bool) (int, bool) {
	for _, likely := range []func(Delivery) bool{
		func(d Delivery) bool { return d.Email != nil && !r.GotReply(d.Copies[len(d.Copies)-1]) },
		func(d Delivery) bool { return d.Email == nil && justifiesHandover(r, d) },
		func(d Delivery) bool { return d.Email == nil },
	} {
		for i, d := range r.Deliveries {
			if !taken[i] && fitsLine(r, d, line) && likely(d) {
				return i, true
			}
		}
	}
	return 0, false
}

func fitsLine(r *Run, d Delivery, line record.Line) bool {
	switch {
	case d.Promise.Recipient != line.Recipient, IsSMS(d.Promise.Subject) != IsSMS(line.Name):
		return false
	case !namesSubject(line):
		return true
	case d.Email != nil:
		return line.Name == d.Email.Subject || line.Name == d.Mark
	}
	isKey := func(a Attempt) bool { return r.SameEmail && a.Key == line.Name }
	isSubject := line.Name == d.Promise.Subject || d.kind.Fits(Shape(line.Name))
	return isSubject || line.Name == d.mark || slices.ContainsFunc(r.AttemptsOf(d), isKey)
}

// justifiesHandover reports whether the address of a missing email was rejected for good, or its outcome could not be known.
func justifiesHandover(r *Run, d Delivery) bool {
	customer := d.Promise.Recipient
	if r.Refuses(customer) {
		return true
	}
	attempts := r.AttemptsOf(d)
	if len(attempts) == 0 {
		order, _ := r.OrderOf(customer)
		return brokenBetween(r.History, order.From, r.Closed)
	}
	// The sender knows how the last attempt has ended, unless something kept it from noting that, or from its retry.
	last := attempts[len(attempts)-1]
	own, met := r.CaseOf(customer)
	retryBroken := met && own.To >= last.From && !own.Slow()
	noted := cmp.Or(last.To, r.Closed) + RecordingTime.Nanoseconds()
	return replyLost(r.Record, r.History, last) || retryBroken || brokenBetween(r.History, last.From, noted)
}

// replyLost reports whether a sender may have transmitted a whole email, and got no reply. It has not lost one that it
// did not await after SIGTERM.
func replyLost(rec *Record, h *History, a Attempt) bool {
	beforeData := !a.HTTP() && (a.Stage == "mail" || a.Stage == "rcpt")
	abandoned := h.Happened(a.From, cmp.Or(a.To, rec.Closed), Terminated)
	return !beforeData && !abandoned && !h.GotReply(a)
}

// brokenBetween reports whether a process was killed, paused or cut off from a service between two instants.
func brokenBetween(h *History, from, to int64) bool {
	cutOff := func(c Case) bool { return !c.Slow() && c.From <= to && reconnected(c) >= from }
	return h.Happened(from, to, Killed, KilledAfterTerm, Paused, application.Resumed) || slices.ContainsFunc(h.Cases, cutOff)
}

func handedOverTo(r *Run, customer string) bool {
	return slices.ContainsFunc(r.JustifiedHandovers(), func(d Delivery) bool { return d.Promise.Recipient == customer })
}
