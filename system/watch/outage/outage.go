// Package outage judges an outage by its result: tickets or requested emails to three recipients have failed, and
// none has been accepted for a minute since the first of these failures.
//
// It reads only what the workers have stored. So it does not depend on the words of a reply, on the transport or on
// what the workers conclude about a provider, and all processes come to the same result, also after a restart.
// It adds no statement to the sending of an email.
//
// It must not import the worker.
package outage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
)

const (
	// minRecipients must have failed.
	minRecipients = 3
	// minDuration is for how long no email must have been accepted since the first failure.
	minDuration = time.Minute
	// replyOverdue is when an attempt that is still in progress counts as failed. The wait for the reply to a final
	// dot lasts for minutes, and nothing is stored until then.
	replyOverdue = 30 * time.Second

	// lookBack is how much of the past a new process reads.
	lookBack = time.Hour
	// maxSpan is how much of the past one statement reads.
	maxSpan = 5 * time.Minute
	// overlap is read twice, because a row is committed later than the time that it bears.
	overlap = 10 * time.Second
	// maxRecipients limits the recipients that are remembered.
	maxRecipients = 100
)

// Outage is a time in which emails fail and none is accepted.
type Outage struct {
	Since     time.Time     // the first failure, by the database's clock
	Duration  time.Duration // since then
	LastReply string        // with masked addresses
}

// failure is an attempt that did not succeed.
type failure struct {
	Recipient string
	At        time.Time
	Reply     string
	Permanent bool
}

// history is the failures since the last accepted email. It is only a cache of the tables: no index tells tickets
// from a campaign's emails, so without it each look would read the whole campaign since the last ticket.
type history struct {
	readUntil  time.Time
	acceptedAt time.Time            // zero: not within lookBack
	failedAt   map[string]time.Time // the first failure of each recipient
	last       failure
}

func (h history) clone() history {
	h.failedAt = maps.Clone(h.failedAt)
	return h
}

// look brings the history up to date, and returns the present outage or nil. After an error it keeps its progress.
func (h *history) look(ctx context.Context, db delivery.DB) (*Outage, error) {
	now, err := queryValue[time.Time](ctx, db, sqlNow)
	if err != nil {
		return nil, fmt.Errorf("read the time: %w", err)
	}
	if h.readUntil.IsZero() || h.readUntil.After(now) { // the clock of another server may be behind
		*h = history{readUntil: now.Add(-lookBack)}
	}
	for h.readUntil.Before(now) {
		if err := h.read(ctx, db, earlier(h.readUntil.Add(maxSpan), now)); err != nil {
			return nil, err
		}
	}
	unanswered, err := queryFailures(ctx, db, sqlUnanswered, h.acceptedAt, now.Add(-replyOverdue), maxRecipients)
	if err != nil {
		return nil, fmt.Errorf("read the unanswered attempts: %w", err)
	}
	present := h.clone() // they may still succeed, so they are not remembered
	for _, f := range unanswered {
		present.add(f)
	}
	return present.outage(now), nil
}

// read adds what has happened until a time. Reading something twice changes nothing.
func (h *history) read(ctx context.Context, db delivery.DB, until time.Time) error {
	from := h.readUntil.Add(-overlap)
	acceptedAt, err := queryValue[*time.Time](ctx, db, sqlLastAccepted, later(from, h.acceptedAt), until)
	if err != nil {
		return fmt.Errorf("read the last accepted email: %w", err)
	}
	if acceptedAt != nil {
		*h = history{readUntil: h.readUntil, acceptedAt: *acceptedAt}
	}
	failures, err := queryFailures(ctx, db, sqlFailures, later(from, h.acceptedAt), until, h.acceptedAt)
	if err != nil {
		return fmt.Errorf("read the failed attempts: %w", err)
	}
	for _, f := range failures {
		h.add(f)
	}
	h.readUntil = until
	return nil
}

func (h *history) add(f failure) {
	if f.Permanent && dlq.IsVerdictOnAddress(f.Reply, f.Recipient) { // it also explains the earlier failures of this recipient
		delete(h.failedAt, f.Recipient)
		return
	}
	if !f.At.Before(h.last.At) {
		h.last = f
	}
	if h.failedAt == nil {
		h.failedAt = map[string]time.Time{}
	}
	first, known := h.failedAt[f.Recipient]
	switch {
	case known:
		h.failedAt[f.Recipient] = earlier(first, f.At)
	case len(h.failedAt) < maxRecipients:
		h.failedAt[f.Recipient] = f.At
	}
}

func (h *history) outage(now time.Time) *Outage {
	if len(h.failedAt) < minRecipients {
		return nil
	}
	since := slices.MinFunc(slices.Collect(maps.Values(h.failedAt)), time.Time.Compare)
	if now.Sub(since) < minDuration {
		return nil
	}
	return &Outage{Since: since, Duration: now.Sub(since), LastReply: h.last.Reply}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
