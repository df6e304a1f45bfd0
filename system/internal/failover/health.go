package failover

import (
	"time"

	"mailproof/system/internal/pause"
)

// Result is what an attempt says about its provider.
type Result int

const (
	// Nothing: no server was asked, or it gave a permanent verdict on the recipient or the content.
	Nothing Result = iota
	Accepted
	// Refused: it was not accepted, after its recipient was named.
	Refused
	// Throttled counts as Refused once the provider has accepted nothing for [LongWait].
	Throttled
	// Lost: its final dot got no reply, or its failure took [LongWait] or longer.
	Lost
	// NoLogin: it failed before its recipient was named, so a probe can test the same.
	NoLogin
	// Rejected: the backup has rejected an email for good that the primary may still accept. It only raises an alert.
	Rejected
)

const (
	// LongWait is how long an email waits for a provider that throttles before it tries the other.
	LongWait = 5 * time.Second
	// failuresToAvoid is how many attempts must fail, with no accepted email between them.
	failuresToAvoid = 3
)

// state ranks a provider. Emails go first to the one with the lower state, and to the primary if both are equal.
type state int

const (
	healthy state = iota
	// refusing: it says no at once, so asking it costs an email nothing.
	refusing
	// harmful: asking it costs a timeout, or leaves an email's outcome unknown.
	harmful
)

// health is what a provider has done since it last accepted an email.
type health struct {
	acceptedAt time.Time
	since      time.Time // of its first failure
	cause      error     // of its last one
	lastTrial  time.Time
	// The recipients are counted, so that one of them cannot move all the others.
	refused, lost pause.Run
	failedLogins  int // a probe that succeeds resets it
}

func (h *health) add(result Result, recipient string, cause error) {
	now := time.Now()
	if h.since.IsZero() {
		h.since = now
	}
	h.cause = cause
	if h.state() == healthy {
		h.lastTrial = now
	}
	switch {
	case result == NoLogin:
		h.failedLogins++
	case result == Lost:
		h.lost.Fail(0, pause.To(recipient).Hash)
		fallthrough
	case result == Refused, h.isStalled():
		h.refused.Fail(0, pause.To(recipient).Hash)
	}
}

// isStalled reports that the provider has accepted nothing in the [LongWait] since a failure.
func (h *health) isStalled() bool { return !h.since.IsZero() && time.Since(h.since) >= LongWait }

func (h *health) unreachable() bool { return h.failedLogins >= failuresToAvoid }

func (h *health) losesReplies() bool { return h.lost.Count >= failuresToAvoid }

func (h *health) state() state {
	switch {
	case h.unreachable(), h.losesReplies():
		return harmful
	case h.refused.Count >= failuresToAvoid:
		return refusing
	}
	return healthy
}

// takeTrial reports whether it is time for an email to test the provider, and then takes that turn.
func (h *health) takeTrial() bool {
	if time.Since(h.lastTrial) < pause.ProbeGap(time.Since(h.since)) {
		return false
	}
	h.lastTrial = time.Now()
	return true
}
