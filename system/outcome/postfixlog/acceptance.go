package postfixlog

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// maxClockSkew is how far the clocks of the database, the reader and Postfix may differ.
	maxClockSkew = time.Hour
	// maxPollGap is how long before a row's creation the reader may have last seen the end of the log, if the next
	// lines are to count as appended after that creation.
	maxPollGap = time.Second
)

// acceptance returns the transaction in which Postfix accepted the email, or nil. It returns a doubt if a transaction
// with the email's Message-ID was accepted, but may be that of an older email.
//
// After the retention, the same key and recipient give a new email the same Message-ID. The older email had ended
// more than a retention before the new row was created, so any later arrival is the new email's.
func (p *prover) acceptance(ctx context.Context, e email) (found *transaction, doubt string, err error) {
	own := p.window.transactionsOf(e)
	isAccepted := func(t *transaction) bool {
		contradicts := func(repeat *transaction) bool { return repeat.name == t.name && repeat.fate() == refused }
		if t.fate() != accepted {
			return false
		}
		return t.has(queued) || !slices.ContainsFunc(own, contradicts)
	}
	if !slices.ContainsFunc(own, isAccepted) {
		return nil, "", nil
	}
	var older []*transaction
	for _, t := range own {
		if t.fate() == refused {
			continue
		}
		isRecent, err := p.isRecent(ctx, t, e)
		if err != nil {
			return nil, "", err
		}
		isOlder := !isRecent || slices.ContainsFunc(older, t.mayBeCopyOf)
		switch {
		case isOlder && isAccepted(t):
			doubt = fmt.Sprintf("queue id %s has its Message-ID, but may be an older email with the same key and recipient", t.name.id)
			older = append(older, t)
		case isOlder:
			older = append(older, t)
		case isAccepted(t):
			return t, "", nil
		}
	}
	return nil, doubt, nil
}

// mayBeCopyOf reports that a content filter or "postsuper -r" may have made the transaction from an earlier one, or
// that the input repeats the earlier one. A filter hands an email back before the original leaves the queue.
func (t *transaction) mayBeCopyOf(original *transaction) bool {
	hadLeftQueue := original.removedAt > 0 && original.removedAt <= t.position
	return t.session == nil || !hadLeftQueue || t.name == original.name
}

// isRecent reports that a transaction began less than a retention before the email's row was created, or that the
// email's key cannot have had an older email.
func (p *prover) isRecent(ctx context.Context, t *transaction, e email) (bool, error) {
	if e.isRequest {
		return true, nil
	}
	if t.readAt.Add(maxClockSkew).Before(e.firstClaimed) {
		return false, nil
	}
	created := e.clock.latest(e.created)
	wasSeenAppended := t.readAt.After(created) && t.appendedAfter.After(created.Add(-min(maxPollGap, p.retention/2)))
	if wasSeenAppended {
		return true, nil
	}
	horizon := e.created.Add(-p.retention)
	// While the reader is behind, the last line that it has read may be years old.
	yearIsKnown := t.date.kind == withYear || p.isCaughtUp
	if yearIsKnown && p.window.calendar.earliest(t.date, time.Now()).After(horizon) {
		return true, nil
	}
	precedes := func(other email) bool {
		arrival := p.window.arrival(other)
		if arrival == nil || !other.firstClaimed.After(horizon) {
			return false
		}
		return arrival.position < t.position && !t.date.contradictsOrder(arrival.date)
	}
	predecessor, err := p.sent.firstMatchAround(ctx, e.firstClaimed, precedes)
	return predecessor != nil, err
}
