package worker

import (
	"errors"
	"net/http"
	"sync"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/internal/budget"
	"mailproof/system/internal/pause"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/wakeup"
)

const (
	// accountRegions is in how many countries or domains the sender must be rejected in a row before the lane stops.
	accountRegions = 20
	// alertAlone is how often a message is rejected, with no other one to compare it with, before an alert.
	alertAlone = 3
	// postponedSpacing is the mean time between two postponed messages that come back, so that a large backlog
	// of them does not occupy the workers.
	postponedSpacing = 20 * time.Millisecond
)

// probeGaps lets every message make its first attempt at once: a rejection loses nothing.
var probeGaps = pause.Gaps{Retry: 2 * time.Second}

var errPaused = errors.New("postponed: the sender is rejected for other messages to this country or domain")

// suspects are the failures of a lane that may depend on the recipient.
type suspects struct {
	mu sync.Mutex
	// recipients, and the regions that they are in, have failed since the lane's last accepted message.
	recipients, spread pause.Run
	regions            pause.Regions
	lastTurn           time.Duration // of the messages that are postponed
}

// finding is what a failure adds to the earlier ones.
type finding struct {
	known  bool // the recipient had failed
	alone  bool // and no other has
	spread bool // so many regions fail that the account is the likely cause, and this one is not paused itself
}

// add notes a failure. ofRegion is false for one that says nothing about the recipient's region.
func (s *suspects) add(now time.Duration, recipient string, ofRegion bool) finding {
	to := pause.To(recipient)
	s.mu.Lock()
	defer s.mu.Unlock()
	f := finding{known: s.recipients.Has(to.Hash)}
	s.recipients.Fail(now, to.Hash)
	f.alone = s.recipients.Count == 1
	if ofRegion {
		s.spread.Fail(now, pause.Hash(to.Region))
		f.spread = s.spread.Count >= accountRegions && !s.regions[to.Region].Paused()
		s.regions.Fail(now, to)
	}
	return f
}

// pass notes an accepted message.
func (s *suspects) pass(recipient string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.recipients, s.spread = (pause.Run{}), (pause.Run{}); len(s.regions) > 0 {
		delete(s.regions, pause.To(recipient).Region)
	}
}

// admitRetry returns 0 if a message that was rejected may be sent again now, and else how long it must wait.
func (s *suspects) admitRetry(now time.Duration, recipient string, laneStopped bool) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if laneStopped {
		return s.recipients.Probe(now, probeGaps, true)
	}
	return s.regions.Admit(now, pause.To(recipient).Region, probeGaps, true)
}

// nextTurn returns the time until one more postponed message may come back, at most limit.
func (s *suspects) nextTurn(now, limit time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastTurn = min(max(s.lastTurn, now)+postponedSpacing, now+limit)
	return s.lastTurn - now
}

// clock is the time for package pause. It is monotonic.
func (w *Worker) clock() time.Duration { return w.cfg.Now().Sub(w.began) }

// pausedFor returns how long a claimed message must be postponed, or 0. It then waits in a retry queue, where it
// blocks neither a worker nor the messages behind it.
func (w *Worker) pausedFor(p *provider, row delivery.Row) time.Duration {
	paused := p.Account.isSuspect(row.ID) && p.suspects.admitRetry(w.clock(), row.Recipient, p.breaker.stopped()) > 0
	if !paused && p.Account.budget.Admit(row.Recipient) == 0 {
		return 0
	}
	// It comes back early, because a probe may end the pause at any time.
	delays := w.cfg.RetryDelays
	return wakeup.RetryDelay(delays, p.suspects.nextTurn(w.clock(), delays[len(delays)-1]))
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

// weighRecipient lets such a rejection stop the lane only if neither its recipient nor its region explains it. A
// second recipient is enough for a quota, which is the account's, and for marketing, whose rejections harm the
// sender's reputation. A message that is rejected before and after another one passed is the cause, and loses its
// attempts. A quota needs more proof than that, because it lets some messages pass.
func (w *Worker) weighRecipient(p *provider, row delivery.Row, f mail.Failure, r refusals, res *result) {
	if f.Inferred || !mayBeOfRecipient(f) {
		return
	}
	quota := f.Limit == mail.LimitQuota
	if r.strikes > 0 && !quota && !p.breaker.stopped() {
		if res.server = nothing; res.refusal.Free {
			res.refusal.Free, res.refusal.Err = false, "refused while other emails pass: "+res.refusal.Err
		}
		return
	}
	p.Account.suspect(row.ID)
	found := p.suspects.add(w.clock(), row.Recipient, !quota)
	isNews := !found.known && !found.alone
	ofAccount := found.spread || quota || w.class() == budget.Marketing
	if isNews && ofAccount {
		return
	}
	if res.server = nothing; r.strikes == 0 && (isNews || r.count >= alertAlone) {
		res.alert = alerts.SenderRejected
	}
}

// weighLostReply keeps the lost replies of a single recipient from counting as an outage.
func (w *Worker) weighLostReply(p *provider, row delivery.Row, res *result) {
	if found := p.suspects.add(w.clock(), row.Recipient, false); found.known && found.alone {
		res.server = nothing
	}
}
