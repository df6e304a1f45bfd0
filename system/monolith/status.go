package monolith

import (
	"mailproof/system/delivery"
	"mailproof/system/delivery/sendagain"
)

// sending is the first email of an order, or a copy that an operator sent.
type sending struct {
	Key     string
	Status  delivery.Status
	Reports []string
}

func (s sending) outcome() sendagain.Outcome { return sendagain.OfRow(string(s.Status), s.Reports) }

// emailStatus returns [Order.Email].
func emailStatus(o Order, all []sending) string {
	if len(all) == 0 {
		return ""
	}
	decisive := sendagain.Decisive(all, sending.outcome)
	switch outcome := decisive.outcome(); {
	case outcome == sendagain.Sent && o.Status == "CANCELLED":
		return "too-late"
	case outcome == sendagain.Sent:
		return "sent"
	case all[0].Key != key(o.ID): // the first sending was deleted, and may have arrived
		return ""
	case outcome == sendagain.Bounced:
		return "bounced"
	case decisive.Status == delivery.Cancelled:
		return "cancelled"
	case outcome == sendagain.Failed || decisive.Status == delivery.Expired:
		return "failed"
	}
	return "pending"
}
