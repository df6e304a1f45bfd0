package postfixlog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"mailproof/system/delivery"
)

// holdRetries puts off the retries of the emails whose acceptance the log may still show.
func (r *resolver) holdRetries(ctx context.Context, p *prover, waiting []*unresolved, timeout time.Duration) error {
	var ids []uuid.UUID
	reasons := map[uuid.UUID]string{}
	for _, u := range waiting {
		if !u.isRetryNear() {
			continue
		}
		reason, err := p.whyWait(ctx, u.email)
		if err != nil {
			return fmt.Errorf("email %s: %w", u.key, err)
		}
		if reason != "" {
			ids = append(ids, u.id)
			reasons[u.id] = reason
		}
	}
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	held, err := r.Store.AwaitEvidence(ctx, ids)
	if err != nil {
		return fmt.Errorf("put off %d retries: %w", len(ids), err)
	}
	for _, row := range held {
		if u := r.cases[attempt{row.ID, row.Token}]; u != nil {
			r.printOnce(u, "waits for the log", reasons[row.ID])
		}
	}
	return nil
}

// isRetryNear spares the queries for an email whose retry [delivery.Store.AwaitEvidence] would not move yet.
func (e email) isRetryNear() bool { return e.retryAt.Sub(e.clock.database) < time.Minute/2 }

// whyWait says why the log may still show that Postfix has accepted the email. Empty means that waiting would not help.
func (p *prover) whyWait(ctx context.Context, e email) (string, error) {
	const behind = "the reader has not read past its attempt"
	if e.reference == "" {
		return "", nil
	}
	if t := p.window.undecided(e); t != nil {
		return "the log does not show yet how queue id " + t.name.id + " ended", nil
	}
	later, err := p.sent.firstClaimedAfter(ctx, e.lastDot())
	if err != nil {
		return "", err
	}
	if later == nil {
		// A worker that has recorded an unknown outcome has written the final dot, so Postfix has logged a transaction.
		lacksTransaction := e.status == delivery.Failed && !p.window.mayHaveAttemptOf(e)
		if lacksTransaction || !p.isCaughtUp || p.lacksLastSent {
			return behind, nil
		}
		return "", nil
	}
	isLaterAndLogged := func(other email) bool {
		return other.firstClaimed.After(e.lastDot()) && p.window.arrival(other) != nil
	}
	if isLaterAndLogged(*later) {
		return "", nil
	}
	// The log may never get the lines of that one email.
	if logged, err := p.sent.firstMatchAround(ctx, later.changed, isLaterAndLogged); logged != nil || err != nil {
		return "", err
	}
	return behind, nil
}

// undecided returns a transaction that is or may be the email's, and that later lines may show as accepted, or nil.
func (w *window) undecided(e email) *transaction {
	isUndecided := func(t *transaction) bool { return t.fate() == inDoubt && !t.has(discarded) }
	own := w.transactionsOf(e)
	if i := slices.IndexFunc(own, isUndecided); i >= 0 {
		return own[i]
	}
	// cleanup may not have logged the Message-ID yet.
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
	own := digestOf(e.reference)
	for _, t := range slices.Backward(w.transactions) {
		if t.readAt.Before(claimed) {
			return false
		}
		if t.messageID == own || !t.has(hasMessageID) {
			return true
		}
	}
	return false
}
