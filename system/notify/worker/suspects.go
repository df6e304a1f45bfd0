package worker

import (
	"net/http"
	"strings"
	"sync"

	"mailproof/system/delivery"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
)

const (
	// mostSuspects is how many recipients in a row must fail before each further failure counts for the account.
	mostSuspects = 5
	// alertAlone is how often a message is rejected, with no other one to compare it with, before an alert.
	alertAlone = 3
)

// suspects are the recipients that have failed since the lane's last accepted message. Another
// failure of one of them says nothing new about the account, so it starts or prolongs no pause.
type suspects struct {
	mu     sync.Mutex
	failed map[string]bool
}

// add reports whether the recipient was a suspect already, and whether it is the only one.
func (s *suspects) add(recipient string) (known, alone bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.failed) >= mostSuspects {
		return false, false
	}
	if s.failed == nil {
		s.failed = map[string]bool{}
	}
	recipient = strings.ToLower(recipient)
	known, s.failed[recipient] = s.failed[recipient], true
	return known, len(s.failed) == 1
}

func (s *suspects) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed = nil
}

// mayBeOfRecipient reports that a rejection of the sender may depend on the message's recipient.
func mayBeOfRecipient(f mail.Failure) bool {
	switch f.Stage {
	case mail.StageRcpt, mail.StageDot:
		return true
	case mail.StageData:
		return f.Limit != mail.LimitQuota
	case mail.StageResponse: // not a wrong login or URL
		return f.Code == http.StatusBadRequest || f.Code == http.StatusForbidden || f.Code == http.StatusUnprocessableEntity
	default:
		return false
	}
}

// weighRecipient lets such a rejection pause the lane only when a second recipient gets one. A message that
// is rejected before and after another one passed is the cause, and loses its attempts. A quota needs more
// proof than that, because it lets some messages pass.
func (w *Worker) weighRecipient(row delivery.Row, f mail.Failure, r refusals, res *result) {
	if f.Inferred || !mayBeOfRecipient(f) {
		return
	}
	if r.strikes > 0 && f.Limit != mail.LimitQuota && !w.breaker.stopped() {
		if res.server = nothing; res.refusal.Free {
			res.refusal.Free, res.refusal.Err = false, "refused while other emails pass: "+res.refusal.Err
		}
		return
	}
	if known, alone := w.suspects.add(row.Recipient); known || alone {
		if res.server = nothing; r.count >= alertAlone && r.strikes == 0 {
			res.alert = alerts.SenderRejected
		}
	}
}

// weighLostReply keeps the lost replies of a single recipient from counting as an outage.
func (w *Worker) weighLostReply(row delivery.Row, res *result) {
	if known, alone := w.suspects.add(row.Recipient); known && alone {
		res.server = nothing
	}
}
