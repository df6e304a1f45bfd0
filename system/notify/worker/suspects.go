package worker

import (
	"errors"
	"maps"
	"sync"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/internal/budget"
	"mailproof/system/internal/failover"
	"mailproof/system/internal/pause"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/wakeup"
)

const (
	// rejectingRegions is in how many regions the sender must be rejected in a row before the lane stops.
	rejectingRegions = 20
	// alertAlone is how often a message is rejected, with no other one to compare it with, before an alert.
	alertAlone = 3
	// postponedSpacing is the mean time between two postponed messages that come back, so that a large backlog
	// of them does not occupy the workers.
	postponedSpacing = 20 * time.Millisecond
	// spacedAfter is the age from which postponedSpacing applies to a message. A younger one comes back after the
	// shortest retry delay, so that a few seconds of trouble do not delay a large burst by minutes.
	spacedAfter = time.Minute
)

var errPaused = errors.New("postponed: other messages to this country or domain keep failing")

// suspects are a lane's failures at one provider that may depend on the recipient. They hold back no more than they
// give evidence about: after [pause.Threshold] recipients in a row their region, which is a domain or a country, and
// after several regions the lane. A paused region sends one probe at a time, until one is accepted.
//
// Times are those of [Worker.clock].
type suspects struct {
	mu      sync.Mutex
	regions map[string]*trouble
	// recipients, and the regions that they are in, have failed since the last accepted message.
	recipients, spread pause.Run
	rejectedAt         time.Duration // of the last alert about the sender since then; 0: none
}

// trouble is the failures of one region since its last accepted message.
type trouble struct {
	pause.Run
	since time.Duration
	// holdsAll: the pause also holds messages that have not failed, because a failure costs them time or leaves their
	// outcome unknown. A rejection does neither.
	holdsAll bool
	// risky: the last failure was a lost reply. A probe may be lost or hang too, so the probes become rarer.
	risky bool
	// rejects: the pause holds the messages that were rejected.
	rejects bool
}

// finding is what a failure adds to the earlier ones.
type finding struct {
	// isNews: this recipient fails for the first time, and others have failed before.
	isNews bool
	// recipients is how many have failed.
	recipients int
	// regions is how many have failed. It is 0 if the pause of its own region explains this failure.
	regions int
	// confined: the pause of its region holds all messages to there already.
	confined bool
}

// add notes a failure. It makes the region's pause hold all messages if the region's trouble began at holdsAllFrom
// or earlier.
func (s *suspects) add(now time.Duration, recipient string, k kind, holdsAllFrom time.Duration) finding {
	to := pause.To(recipient)
	s.mu.Lock()
	defer s.mu.Unlock()
	f := finding{isNews: s.recipients.Count > 0 && !s.recipients.Has(to.Hash)}
	s.recipients.Fail(now, to.Hash)
	f.recipients = s.recipients.Count
	s.spread.Fail(now, pause.Hash(to.Region))
	t := s.regions[to.Region]
	if t == nil || t.Over(now) {
		maps.DeleteFunc(s.regions, func(_ string, t *trouble) bool { return t.Over(now) })
		t = &trouble{since: now}
		s.regions[to.Region] = t
	}
	if !t.Paused() {
		f.regions = s.spread.Count
	}
	f.confined = t.Paused() && t.holdsAll
	t.Fail(now, to.Hash)
	t.holdsAll = t.holdsAll || t.since <= holdsAllFrom
	t.risky = k == lostReply
	t.rejects = t.rejects || k == senderUnwanted
	return f
}

// never is a holdsAllFrom before all trouble.
const never time.Duration = -1

// pass notes an accepted message.
func (s *suspects) pass(recipient string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recipients = pause.Run{}
	s.spread = pause.Run{}
	s.rejectedAt = 0
	if len(s.regions) > 0 {
		delete(s.regions, pause.To(recipient).Region)
	}
}

// replied notes a refusal that concerns the message alone. It cost no wait, so the region's next probe may come soon.
func (s *suspects) replied(recipient string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.regions[pause.To(recipient).Region]; t != nil {
		t.risky = false
	}
}

// admit reports whether a message may be sent now, be it as a probe. While the lane is stopped, its rejected
// messages share one turn, so that they leave the lane's test attempts to new ones.
func (s *suspects) admit(now time.Duration, recipient string, wasRejected, laneStopped bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	rejectedGaps := pause.Gaps{Retry: pause.MinProbeGap}
	if wasRejected && laneStopped {
		return s.recipients.Probe(now, rejectedGaps, true) == 0
	}
	if len(s.regions) == 0 {
		return true
	}
	t := s.regions[pause.To(recipient).Region]
	switch {
	case t == nil || !t.Paused() || t.Over(now):
		return true
	case t.holdsAll:
		gap := pause.MinProbeGap
		if t.risky {
			gap = pause.ProbeGap(now - t.since)
		}
		return t.Probe(now, pause.Gaps{Fresh: gap, Retry: gap}, wasRejected) == 0
	}
	return !t.rejects || t.Probe(now, rejectedGaps, wasRejected) == 0
}

func (s *suspects) noteRejection(now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rejectedAt = max(now, 1)
}

// rejectsSender reports that the provider has lately rejected the sender, and has accepted nothing since.
func (s *suspects) rejectsSender(now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rejectedAt > 0 && now < s.rejectedAt+pause.Lifetime
}

// clock is the time for package pause. It is monotonic.
func (w *Worker) clock() time.Duration { return w.cfg.Now().Sub(w.began) }

// regionIsPaused reports that a claimed message must be postponed. It then waits in a retry queue, where it
// blocks neither a worker nor the messages behind it. A campaign is too large for that, and waits with its lane.
func (w *Worker) regionIsPaused(p *provider, row delivery.Row) bool {
	wasRejected, stopped := p.Account.isSuspect(row.ID), p.breaker.stopped()
	if stopped && !wasRejected && w.class() == budget.Marketing {
		return false
	}
	return !p.suspects.admit(w.clock(), row.Recipient, wasRejected, stopped) || p.Account.budget.Admit(row.Recipient) > 0
}

// turns spaces the postponed messages of a lane.
type turns struct {
	mu   sync.Mutex
	last time.Duration
}

// nextTurn returns how long to postpone a message. It is the shortest retry delay, unless very many have waited
// for long.
func (w *Worker) nextTurn(c *claimed) time.Duration {
	delays := w.cfg.RetryDelays
	amongTickets := c.row.Type.IsUrgent() && w.class() != budget.Urgent // in monolithd's one lane
	if queued(c.row) < spacedAfter || amongTickets {
		return delays[0]
	}
	now := w.clock()
	w.turns.mu.Lock()
	defer w.turns.mu.Unlock()
	w.turns.last = min(max(w.turns.last, now)+postponedSpacing, now+delays[len(delays)-1])
	return wakeup.RetryDelay(delays, w.turns.last-now)
}

// weighRegion lets a failure stop the lane only if neither its recipient nor its region explains it. A second
// recipient is enough for marketing, whose failures harm the sender's reputation.
func (w *Worker) weighRegion(c *claimed, r refusals, res *result) {
	p := c.permit.provider()
	f, _ := mail.FailureOf(res.err)
	switch {
	case res.kind == lostReply:
		w.weighLostReply(c, w.clock()-failover.LongWait, res)
	case res.kind == throttle && mayBeOfRecipient(f): // the budget slows the lane down
		p.suspects.add(w.clock(), c.row.Recipient, res.kind, w.clock()-failover.LongWait)
	case res.kind == throttle, !res.refusal.Free:
	case f.Inferred && w.class() != budget.Marketing: // the content of a campaign may be the cause
		res.server = nothing
		res.alert = alerts.SenderRejected
	case !f.Inferred:
		p.Account.suspect(c.row.ID)
		found := p.suspects.add(w.clock(), c.row.Recipient, res.kind, never)
		coversLane := found.regions >= rejectingRegions || w.class() == budget.Marketing
		if !found.isNews || !coversLane {
			res.server = nothing
		}
		if r.strikes == 0 && (found.isNews || r.count >= alertAlone) {
			res.alert = alerts.SenderRejected
		}
	}
	if res.alert == alerts.SenderRejected {
		p.suspects.noteRejection(w.clock())
	}
}

// weighLostReply stops the lane after a few recipients, because each further attempt may leave an unknown outcome. If
// the trouble lasts and a region explains it, that region's pause takes over. A campaign always waits with its lane.
func (w *Worker) weighLostReply(c *claimed, holdsAllFrom time.Duration, res *result) {
	found := c.permit.provider().suspects.add(w.clock(), c.row.Recipient, res.kind, holdsAllFrom)
	if found.recipients >= outageAfter {
		res.alert = alerts.MailServerUnavailable
	}
	confined := found.confined && w.class() != budget.Marketing
	if found.recipients < outageAfter || !found.isNews || confined {
		res.server = nothing
	}
}
