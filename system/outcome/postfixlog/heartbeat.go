package postfixlog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"mailproof/system/delivery/readerhealth"
)

const (
	// maxLogLag is how long after an email became SENT its lines may reach the reader.
	maxLogLag = 5 * time.Second
	// recentFor is how long an email counts that was sent before the reader started. The log may begin after it.
	recentFor = 5 * time.Minute
)

// heartbeat tells the services whether the log has the email that was sent last.
type heartbeat struct {
	startedAt time.Time
	askedAt   time.Time // when the database was last asked for that email
	// missing is that email until the log has it.
	missing   *email
	hasWarned bool
}

func newHeartbeat() *heartbeat {
	now := time.Now()
	return &heartbeat{startedAt: now, askedAt: now.Add(-recentFor)}
}

func (r *resolver) beat(ctx context.Context) error {
	h := r.heartbeat
	if h == nil {
		return nil
	}
	now := time.Now()
	// Each query reaches a little into the period of the query before it, because rows commit after their changed_at.
	last, err := r.database.lastSent(ctx, maxLogLag, now.Sub(h.askedAt)+2*maxLogLag, now.Sub(h.startedAt)+recentFor)
	if err != nil {
		return fmt.Errorf("read the last sent email: %w", err)
	}
	h.askedAt = now
	if last != nil {
		h.missing = last
	}
	if h.missing != nil && (r.window.holds(*h.missing) || h.isOutdated(*h.missing, now)) {
		h.missing = nil
		h.hasWarned = false
	}
	if h.missing != nil && r.isCaughtUp && !h.hasWarned {
		h.hasWarned = true
		r.Log.Warn("the reader does not find the sent emails", "reason", r.window.lacks(*h.missing, "the last email that was sent"))
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return readerhealth.Beat(ctx, r.DB, h.missing == nil)
}

func (h *heartbeat) isOutdated(e email, now time.Time) bool {
	sentAt := e.clock.latest(e.changed)
	return sentAt.Before(h.startedAt) && now.Sub(sentAt) > recentFor
}

// holds reports that the log shows what Postfix did with a sent email.
func (w *window) holds(sent email) bool {
	isItsOwn := func(t *transaction) bool { return sent.queueID == "" || t.name.id == sent.queueID }
	if slices.ContainsFunc(w.transactionsOf(sent), isItsOwn) {
		return true
	}
	isDiscarded := func(t *transaction) bool { return t.has(discarded | discardAnnounced) }
	return slices.ContainsFunc(w.withQueueID(sent.queueID), isDiscarded)
}
