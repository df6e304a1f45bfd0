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

// noteHandovers gives each line of handed-over to one email, first the lines with a subject. An email whose handover
// is justified need not arrive.
func (r *Run) noteHandovers() {
	if len(r.HandedOver) == 0 {
		return
	}
	named := Filter(r.HandedOver, namesSubject)
	unnamed := Filter(r.HandedOver, func(l record.Line) bool { return !namesSubject(l) })
	// An API's request that breaks early names no recipient, so each of them explains one email.
	unanswered := len(Filter(r.AttemptsTo[""], r.replyLost))
	taken := map[int]bool{}
	for _, line := range slices.Concat(named, unnamed) {
		i, found := r.deliveryOf(line, taken)
		if !found {
			continue
		}
		taken[i] = true
		d := &r.Deliveries[i]
		switch {
		case d.Email != nil:
		case r.justifiesHandover(*d):
			d.Handover = JustifiedHandover
		case unanswered > 0 && len(r.AttemptsOf(*d)) == 0:
			unanswered--
			d.Handover = JustifiedHandover
		default:
			d.Handover = NeedlessHandover
		}
		d.Optional = d.Optional || d.Handover == JustifiedHandover
	}
}

func namesSubject(l record.Line) bool { return l.Name != "" && l.Name != application.SMS }

// deliveryOf returns the index of the email that a line most likely means. One that has arrived without a reply comes
// first, so that its line does not hide the loss of another.
func (r *Run) deliveryOf(line record.Line, taken map[int]bool) (int, bool) {
	for _, likely := range []func(Delivery) bool{
		func(d Delivery) bool { return d.Email != nil && !r.GotReply(d.Copies[len(d.Copies)-1]) },
		func(d Delivery) bool { return d.Email == nil && r.justifiesHandover(d) },
		func(d Delivery) bool { return d.Email == nil },
	} {
		for i, d := range r.Deliveries {
			if !taken[i] && r.fitsLine(d, line) && likely(d) {
				return i, true
			}
		}
	}
	return 0, false
}

func (r *Run) fitsLine(d Delivery, line record.Line) bool {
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
func (r *Run) justifiesHandover(d Delivery) bool {
	customer := d.Promise.Recipient
	if r.Refuses(customer) {
		return true
	}
	attempts := r.AttemptsOf(d)
	if len(attempts) == 0 {
		order, _ := r.OrderOf(customer)
		return r.brokenBetween(order.From, r.Closed)
	}
	// The sender knows how the last attempt has ended, unless something kept it from noting that, or from its retry.
	last := attempts[len(attempts)-1]
	own, met := r.CaseOf(customer)
	retryBroken := met && own.To >= last.From && !own.Slow()
	noted := cmp.Or(last.To, r.Closed) + RecordingTime.Nanoseconds()
	return r.replyLost(last) || retryBroken || r.brokenBetween(last.From, noted)
}

// replyLost reports whether a sender may have transmitted a whole email, and got no reply. It has not lost one that it
// did not await after SIGTERM.
func (r *Run) replyLost(a Attempt) bool {
	beforeData := !a.HTTP() && (a.Stage == "mail" || a.Stage == "rcpt")
	abandoned := r.Happened(a.From, cmp.Or(a.To, r.Closed), Terminated)
	return !beforeData && !abandoned && !r.GotReply(a)
}

// brokenBetween reports whether a process was killed, paused or cut off from a service between two instants.
func (r *Run) brokenBetween(from, to int64) bool {
	cutOff := func(c Case) bool { return !c.Slow() && c.From <= to && reconnected(c) >= from }
	return r.Happened(from, to, Killed, KilledAfterTerm, Paused, application.Resumed) || slices.ContainsFunc(r.Cases, cutOff)
}

// JustifiedHandovers returns the emails that have not arrived, and that an operator knows of for a good reason.
func (r *Run) JustifiedHandovers() []Delivery {
	return Filter(r.Deliveries, func(d Delivery) bool { return d.Handover == JustifiedHandover })
}

func (r *Run) handedOverTo(customer string) bool {
	return slices.ContainsFunc(r.JustifiedHandovers(), func(d Delivery) bool { return d.Promise.Recipient == customer })
}
