package postfixlog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"mailproof/system/delivery"
	"mailproof/system/internal/address"
)

// email is what the proofs need of a row.
type email struct {
	id           uuid.UUID
	key          string
	recipient    string
	reference    string // its Message-ID before the @; empty if that is not signed
	marketing    bool
	status       delivery.Status
	token        int64
	attempts     int
	elsewhere    bool // an attempt may have gone to another provider than the primary
	givenUp      bool // an operator has discarded it, or sent it again
	firstClaimed time.Time
	changed      time.Time
}

// sentEmails are the emails that the primary provider is known to have accepted. Each method returns nil if there is none.
type sentEmails interface {
	// lastBefore returns the last one that became SENT before a time.
	lastBefore(ctx context.Context, at time.Time) (*email, error)
	// firstClaimedAfter returns the first one whose first claim was after a time.
	firstClaimedAfter(ctx context.Context, at time.Time) (*email, error)
	// firstMatch returns the first one that became SENT in a period, and matches.
	firstMatch(ctx context.Context, within period, matches func(email) bool) (*email, error)
}

// period is a range of the database's time, with both ends.
type period struct{ from, to time.Time }

func (p period) contains(at time.Time) bool { return !at.Before(p.from) && !at.After(p.to) }

// maxClockSkew is how far the database's clock may be ahead of the reader's.
const maxClockSkew = time.Hour

func (w *window) transactionsOf(e email) []*transaction {
	if e.reference == "" {
		return nil
	}
	return w.byMessageID[digestOf(e.reference)]
}

// acceptance returns the transaction in which Postfix accepted the email, or nil.
func (w *window) acceptance(e email) *transaction {
	own := w.transactionsOf(e)
	for _, t := range own {
		// After the retention, the same key and recipient give a new email the same Message-ID.
		isOlderEmail := t.readAt.Add(maxClockSkew).Before(e.firstClaimed)
		contradicts := func(repeat *transaction) bool { return repeat.name == t.name && repeat.fate() == refused }
		if t.fate() != accepted || isOlderEmail {
			continue
		}
		if t.has(queued) || !slices.ContainsFunc(own, contradicts) {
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

// prover proves that emails are absent from a window, which must not change meanwhile.
type prover struct {
	window *window
	sent   sentEmails

	// The emails of one kill need almost the same period, so what was found out about one is kept for the next.
	complete period
	missing  []email
}

// doubt says why an UNKNOWN email may have been accepted. Empty means that it provably was not.
func (p *prover) doubt(ctx context.Context, e email) (string, error) {
	switch own := p.window.firstCopy(e); {
	case e.reference == "":
		return doubtUnsigned, nil
	case e.elsewhere:
		return "an attempt may have gone to another provider", nil
	case own != nil && own.has(discarded):
		return "a filter of Postfix discarded it as " + own.name.id, nil
	case own != nil:
		return fmt.Sprintf("queue id %s has its Message-ID, and the log does not prove how that transaction ended", own.name.id), nil
	}
	earlier, err := p.sent.lastBefore(ctx, e.firstClaimed)
	if earlier == nil {
		return "no stored email was sent before it, so nothing shows that the log begins early enough", err
	}
	first := p.window.firstCopy(*earlier)
	if first == nil && p.window.first > 0 {
		return fmt.Sprintf("the part of the log that the reader still holds lacks %s, the last email that was sent before it", earlier.key), nil
	}
	if first == nil {
		return fmt.Sprintf("the log lacks %s, the last email that was sent before it", earlier.key), nil
	}
	later, err := p.sent.firstClaimedAfter(ctx, e.changed)
	if later == nil {
		return "no later email has been sent yet, so nothing shows that the log is up to date", err
	}
	last := p.window.firstCopy(*later)
	if last == nil {
		return fmt.Sprintf("the log lacks %s, the first email that was sent after it", later.key), nil
	}
	if last.position < first.position {
		return fmt.Sprintf("the log is out of order: it has %s before %s", later.key, earlier.key), nil
	}
	if doubt := p.window.doubtWithin(span{first.position, last.position}, e); doubt != "" {
		return doubt, nil
	}
	missing, err := p.firstMissing(ctx, period{earlier.changed, later.firstClaimed})
	if missing != nil {
		return fmt.Sprintf("the log lacks %s, which was sent meanwhile: lines are missing, or there is a second relay", missing.key), nil
	}
	return "", err
}

const doubtUnsigned = "it has no signed Message-ID, because an earlier release wrote it, or it was erased"

// doubtWithin looks for a transaction that may be the email's, although the log has no Message-ID for it.
func (w *window) doubtWithin(within span, e email) string {
	recipient := address.Canonical(e.recipient)
	for _, t := range w.transactions[within.from-w.first : within.to-w.first] {
		isForAnother := t.recipient != "" && t.recipient != recipient
		switch {
		case t.has(hasMessageID) || isForAnother:
		case t.name.id == "":
			return "a transaction went to a proxy filter, and has no queue id"
		case t.fate() != refused:
			return fmt.Sprintf("queue id %s may be this email: the log has neither its Message-ID nor proof that it was aborted", t.name.id)
		}
	}
	for _, gap := range w.gaps {
		if gap.from <= within.to && gap.to > within.from {
			return "lines are missing: a session of that time counts more emails than the log shows"
		}
	}
	return ""
}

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
	missing, err := p.sent.firstMatch(ctx, unchecked, func(e email) bool { return p.window.firstCopy(e) == nil })
	if missing != nil {
		p.missing = append(p.missing, *missing)
	} else if err == nil {
		p.complete = within
	}
	return missing, err
}
