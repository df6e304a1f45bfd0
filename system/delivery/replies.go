package delivery

import "strings"

// The statements that end an attempt also keep it in table failed_attempts, unless it succeeded. They call
// record_attempt (migration 00028) in RETURNING, which runs once for each row that they have changed.
const (
	recordAttempt = `, record_attempt(n.id, n.token, `

	// recordTransient takes [Refusal.replies] as $8 to $11. A free attempt ($3) was taken back already.
	recordTransient = recordAttempt + `n.attempts + $3::boolean::integer, coalesce($8, n.provider), 'refused', $9, NOT $3)` +
		recordAttempt + `n.attempts + $3::boolean::integer, $10, 'refused', $11, false)`

	// recordPermanent takes [Refusal.replies] as $4 to $7.
	recordPermanent = recordAttempt + `n.attempts, coalesce($4, n.provider), 'rejected', $5, true)` +
		recordAttempt + `n.attempts, $6, 'refused', $7, false)`

	recordAmbiguous = recordAttempt + `n.attempts, n.provider, 'unconfirmed', $5, true)`

	recordLeaseOver = recordAttempt + `n.attempts, n.provider, 'interrupted', '', true)`

	// recordFailOver takes the cause as $6. The subquery sees the row as it was, so a repetition records nothing.
	recordFailOver = recordAttempt + `n.attempts,
  nullif((SELECT was.provider FROM notifications was WHERE was.id = $1), $3::text), 'refused', $6, false)`
)

// Reply is what one provider said to an attempt.
type Reply struct {
	Provider string // as in [Row.Provider]
	Text     string
}

// replies returns the provider and the text of the reply that decides, and those of the other one.
// nil stands for the row's provider, and for no reply.
func (r Refusal) replies() []any {
	if r.Replies[0].Text == "" {
		return []any{nil, recordable(r.Err), nil, nil}
	}
	decides, other := r.Replies[0], r.Replies[1]
	return []any{decides.Provider, recordable(decides.Text), other.Provider, recordable(other.Text)}
}

// recordable returns nil if no attempt was made: a paused campaign postpones each of its emails again and again.
func recordable(reply string) *string {
	if strings.HasPrefix(reply, "postponed: ") || reply == replyLost.Err {
		return nil
	}
	return nilIfEmpty(reply)
}
