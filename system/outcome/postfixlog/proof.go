package postfixlog

import (
	"context"
	"fmt"
	"slices"
	"time"
	"uuid"

	"mailproof/system/delivery"
)

// email is what the proofs need of a row.
type email struct {
	id           uuid.UUID
	key          string
	recipient    string
	reference    string // its Message-ID before the @; empty if that is not signed
	queueID      string // from its 250; empty if the row stores none
	isRequest    bool   // its key is never used again
	marketing    bool
	status       delivery.Status
	token        int64
	attempts     int
	elsewhere    bool // an attempt may have gone to another provider than the primary
	givenUp      bool // an operator has discarded it, or sent it again
	created      time.Time
	firstClaimed time.Time
	changed      time.Time
	clock        clocks // when the row was read
	version      int64
	retryAt      time.Time // of a FAILED or SENDING row
	awaitsProof  bool      // a proof of absence may end its wait for a retry
	// mayHaveWorker: it is SENDING, or UNKNOWN because its lease has ended. windowOver is then that of its [sighting].
	mayHaveWorker bool
	windowOver    time.Time
}

func (e email) hasSignedMessageID() bool { return e.reference != "" }

// lastDot is the time by which each attempt that can still deliver the email has begun its transaction, unless the row
// changes first: see [delivery.DotWindow].
func (e email) lastDot() time.Time {
	if e.status == delivery.Sending {
		return e.changed.Add(delivery.DotWindow)
	}
	return e.changed
}

// clocks relate the database's clock to the reader's, which showed before and after around that moment.
type clocks struct{ database, before, after time.Time }

// earliest and latest convert a time of the database to the reader's clock.
func (c clocks) earliest(at time.Time) time.Time { return c.before.Add(at.Sub(c.database)) }

func (c clocks) latest(at time.Time) time.Time { return c.after.Add(at.Sub(c.database)) }

// sentEmails are the emails that the primary provider is known to have accepted. Each method returns nil if there is none.
type sentEmails interface {
	// lastBefore returns the last email with a queue id that became SENT before a time.
	lastBefore(ctx context.Context, at time.Time) (*email, error)
	// firstClaimedAfter returns the first email with a queue id whose first claim was after a time.
	firstClaimedAfter(ctx context.Context, at time.Time) (*email, error)
	// firstMatch returns the first one that became SENT in a period, and matches.
	firstMatch(ctx context.Context, within period, matches func(email) bool) (*email, error)
	// firstMatchAround returns an email that matches, among a few that became SENT next to a time.
	firstMatchAround(ctx context.Context, at time.Time, matches func(email) bool) (*email, error)
}

// period is a range of the database's time, with both ends.
type period struct{ from, to time.Time }

func (p period) contains(at time.Time) bool { return !at.Before(p.from) && !at.After(p.to) }

func (w *window) transactionsOf(e email) []*transaction {
	if !e.hasSignedMessageID() {
		return nil
	}
	return w.byMessageID[digestOf(e.reference)]
}

// arrival returns the transaction in which the services handed a sent email to Postfix, or nil. A content filter's
// copy and a requeued email have the same Message-ID, but not the queue id of the 250.
func (w *window) arrival(sent email) *transaction {
	for _, t := range w.transactionsOf(sent) {
		if t.session != nil && t.name.id == sent.queueID && t.fate() != refused {
			return t
		}
	}
	return nil
}

// firstCopy returns the first transaction that may have delivered the email, or nil.
func (w *window) firstCopy(e email) *transaction {
	for _, t := range w.transactionsOf(e) {
		if t.fate() != refused {
			return t
		}
	}
	return nil
}

// prover proves what became of emails from a window, which must not change meanwhile.
type prover struct {
	window    *window
	sent      sentEmails
	retention time.Duration
	// isCaughtUp: the window ends with the log's last lines.
	isCaughtUp bool
	// lacksLastSent: at the last heartbeat, the window lacked the email that was sent last.
	lacksLastSent bool

	// The emails of one kill need almost the same period, so what was found out about one is kept for the next.
	complete period
	missing  []email
}

// doubt says why an email may have been accepted. Empty means that it provably was not.
func (p *prover) doubt(ctx context.Context, e email) (string, error) {
	switch own := p.window.firstCopy(e); {
	case !e.hasSignedMessageID():
		return doubtUnsigned, nil
	case e.elsewhere:
		return "an attempt may have gone to another provider", nil
	case own != nil:
		return p.window.whyUnproven(own), nil
	case e.mayHaveWorker && e.windowOver.IsZero():
		return "its worker may still be sending it", nil
	}
	earlier, err := p.sent.lastBefore(ctx, e.firstClaimed)
	if earlier == nil {
		return "no stored email was sent before it, so nothing shows that the log begins early enough", err
	}
	first := p.window.arrival(*earlier)
	if first == nil {
		return p.window.lacks(*earlier, "the last email that was sent before it"), nil
	}
	lastDot := slices.MaxFunc([]time.Time{e.lastDot(), e.windowOver}, time.Time.Compare)
	later, err := p.sent.firstClaimedAfter(ctx, lastDot)
	if later == nil {
		return "no later email has been sent yet, so nothing shows that the log is up to date", err
	}
	last := p.window.arrival(*later)
	if last == nil {
		return p.window.lacks(*later, "the first email that was sent after it"), nil
	}
	if last.position < first.position {
		return fmt.Sprintf("the log is out of order: it has %s before %s", later.key, earlier.key), nil
	}
	if doubt := p.window.doubtWithin(span{first.position, last.position}, e); doubt != "" {
		return doubt, nil
	}
	missing, err := p.firstMissing(ctx, period{earlier.changed, later.firstClaimed})
	switch {
	case missing == nil:
		return "", err
	case p.window.whyNoArrival(*missing) == "":
		return fmt.Sprintf("the log lacks %s, which was sent meanwhile: lines are missing, or there is a second relay", missing.key), nil
	}
	return p.window.lacks(*missing, "which was sent meanwhile"), nil
}

const doubtUnsigned = "it has no signed Message-ID, because an earlier release wrote it, or it was erased"

// firstMissing returns an email that became SENT in the period and is not in the log, or nil.
func (p *prover) firstMissing(ctx context.Context, within period) (*email, error) {
	for _, e := range p.missing {
		if within.contains(e.changed) {
			return &e, nil
		}
	}
	unchecked := within
	if p.complete.contains(within.from) {
		if p.complete.contains(within.to) {
			return nil, nil
		}
		unchecked.from = p.complete.to
	}
	missing, err := p.findMissing(ctx, unchecked)
	if missing != nil {
		p.missing = append(p.missing, *missing)
	} else if err == nil {
		p.complete = within
	}
	return missing, err
}

func (p *prover) findMissing(ctx context.Context, within period) (*email, error) {
	// The acceptances of these emails may need queries of their own.
	var withoutQueueID []email
	missing, err := p.sent.firstMatch(ctx, within, func(e email) bool {
		if e.queueID == "" {
			withoutQueueID = append(withoutQueueID, e)
			return false
		}
		return p.window.arrival(e) == nil
	})
	if missing != nil || err != nil {
		return missing, err
	}
	for _, e := range withoutQueueID {
		t, _, err := p.acceptance(ctx, e)
		if err != nil {
			return nil, err
		}
		if t == nil {
			return &e, nil
		}
	}
	return nil, nil
}
