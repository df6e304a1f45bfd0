package postfixlog

import (
	"context"
	"fmt"
	"slices"
	"time"
	"uuid"

	"mailproof/system/delivery"
)

// An email whose attempt has no known outcome may be retried. If Postfix has accepted that attempt, the retry sends a
// duplicate. So the retry is put off for as long as further lines of the log may show the acceptance.
//
// The evidence is the window, which is the part of the log that the reader remembers. It consists of transactions:
// each is Postfix's handling of one email under one queue id. An attempt that can still deliver has begun its
// transaction by [email.lastDot], the latest time for the dot that ends the email's content. A [prover] compares the
// window with the stored sent emails. The arrival of such an email is the transaction in which Postfix got it.

// outlook says whether further lines of the log may show that Postfix has accepted an email.
type outlook struct {
	state   outlookState
	queueID string // of the transaction, in the state transactionUndecided
}

type outlookState int

const (
	nothingToAwait       outlookState = iota // waiting would not help
	readerBehind                             // the lines of the attempt may not have been read yet
	transactionUndecided                     // a transaction that may be the email's has no known end yet
)

// String returns the reason that operators see.
func (o outlook) String() string {
	switch o.state {
	case readerBehind:
		return "the reader has not read past its attempt"
	case transactionUndecided:
		return "the log does not show yet how queue id " + o.queueID + " ended"
	default:
		return "waiting would not help"
	}
}

// holdRetries puts off the retries of the emails whose acceptance the log may still show.
func (r *resolver) holdRetries(ctx context.Context, p *prover, waiting []*unresolved, timeout time.Duration) error {
	var ids []uuid.UUID
	outlooks := map[uuid.UUID]outlook{}
	for _, u := range waiting {
		if !u.isRetryNear() {
			continue
		}
		o, err := p.outlookFor(ctx, u.email)
		if err != nil {
			return fmt.Errorf("email %s: %w", u.key, err)
		}
		if o.state != nothingToAwait {
			ids = append(ids, u.id)
			outlooks[u.id] = o
		}
	}
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	held, err := r.Store.Outcomes().AwaitEvidence(ctx, ids)
	if err != nil {
		return fmt.Errorf("put off %d retries: %w", len(ids), err)
	}
	for _, row := range held {
		if u := r.cases[attempt{row.ID, row.Token}]; u != nil {
			r.printOnce(u, "waits for the log", outlooks[row.ID].String())
		}
	}
	return nil
}

// retryIsNearWithin spares the queries for an email whose retry [delivery.Outcomes.AwaitEvidence] would not move yet.
const retryIsNearWithin = 30 * time.Second

func (e email) isRetryNear() bool { return e.retryAt.Sub(e.clock.database) < retryIsNearWithin }

// outlookFor says what the log may still show about an email.
func (p *prover) outlookFor(ctx context.Context, e email) (outlook, error) {
	if !e.hasSignedMessageID() { // no line can be recognised as this email's
		return outlook{state: nothingToAwait}, nil
	}
	if t := p.window.undecided(e); t != nil {
		return outlook{state: transactionUndecided, queueID: t.name.id}, nil
	}
	isPast, err := p.hasReadPast(ctx, e)
	if err != nil {
		return outlook{}, err
	}
	if !isPast {
		return outlook{state: readerBehind}, nil
	}
	return outlook{state: nothingToAwait}, nil
}

// hasReadPast reports that the window reaches beyond the email's last attempt. It does if it has the arrival of an
// email that was first claimed after that attempt.
func (p *prover) hasReadPast(ctx context.Context, e email) (bool, error) {
	later, err := p.sent.firstClaimedAfter(ctx, e.lastDot())
	if err != nil {
		return false, err
	}
	if later == nil {
		return p.hasReadIdleLog(e), nil
	}
	isLaterAndLogged := func(other email) bool {
		return other.firstClaimed.After(e.lastDot()) && p.window.arrival(other) != nil
	}
	if isLaterAndLogged(*later) {
		return true, nil
	}
	// The log may never get the lines of that one email, so one that was sent next to it counts too.
	neighbour, err := p.sent.firstMatchAround(ctx, later.changed, isLaterAndLogged)
	if err != nil {
		return false, err
	}
	return neighbour != nil, nil
}

// hasReadIdleLog is [prover.hasReadPast] while no later email has been sent: the reader is at the log's end, and that
// lacks nothing which must be there.
func (p *prover) hasReadIdleLog(e email) bool {
	// A worker that has recorded an unknown outcome has written the final dot, so Postfix has logged a transaction.
	lacksTransaction := e.status == delivery.Failed && !p.window.mayHaveAttemptOf(e)
	return p.isCaughtUp && !p.lacksLastSent && !lacksTransaction
}

// undecided returns a transaction that is or may be the email's, and that later lines may show as accepted, or nil.
func (w *window) undecided(e email) *transaction {
	isUndecided := func(t *transaction) bool { return t.fate() == inDoubt && !t.has(discarded) }
	own := w.transactionsOf(e)
	if i := slices.IndexFunc(own, isUndecided); i >= 0 {
		return own[i]
	}
	// Postfix's cleanup daemon may not have logged the Message-ID yet.
	claimed := e.clock.earliest(e.firstClaimed)
	for _, s := range w.sessions {
		t := s.last
		isAnonymous := t != nil && t.name.id != "" && !t.has(hasMessageID)
		if isAnonymous && !t.readAt.Before(claimed) && isUndecided(t) && !t.beganAfterLastDot(e) {
			return t
		}
	}
	return nil
}

// beganAfterLastDot reports that the file lacked a transaction's first line well after the email's last attempt.
func (t *transaction) beganAfterLastDot(e email) bool {
	return t.appendedAfter.After(e.clock.latest(e.lastDot()).Add(maxLogLag))
}

// mayHaveAttemptOf reports a transaction that was read after the email's first claim, and is no other email's.
func (w *window) mayHaveAttemptOf(e email) bool {
	claimed := e.clock.earliest(e.firstClaimed)
	ownMessageID := digestOf(e.reference)
	for _, t := range slices.Backward(w.transactions) {
		if t.readAt.Before(claimed) {
			return false
		}
		if t.messageID == ownMessageID || !t.has(hasMessageID) {
			return true
		}
	}
	return false
}
