package delivery

import (
	"context"
	"slices"
	"time"
	"uuid"
)

// This file has the statements by which a reader of the mail server's log ends or prolongs the wait for a retry.

// DotWindow is how long after its claim a worker may write the final dot of an email without asking the row again.
// A later worker must first extend its lease, once the server is waiting for the email's content.
//
// So the worker or the log reader wins, and never both. If the extension comes first, it changes the row and voids
// the reader's proof, and each later proof finds the open transaction in the log. If the proof comes first, the
// extension is refused.
const DotWindow = 3 * time.Second

const (
	// maxEvidenceWait is how long after its row's last change an email is tried again at the latest.
	maxEvidenceWait = 5 * time.Minute
	// The bounds of [timers.evidenceStep]. The reader has a round every second, and a dead reader must release the retry.
	minEvidenceStep = 5 * time.Second
	maxEvidenceStep = time.Minute
)

// coveredByProof: the row is as the proof has read it ($2), and has an attempt left. switch_provider raises no version.
// A row with a cancellation waits for its lease: that statement may have waited for a lock, and so set changed_at back.
const coveredByProof = `n.id = $1 AND n.version = $2 AND n.channel = 'EMAIL' AND n.provider_token = 0 AND n.unsettled > 0
  AND n.attempts < n.attempt_limit AND NOT n.cancel_requested AND NOT n.late_accepted`

const setAbsent = `status = 'PENDING',
  unsettled = 0,
  locked_until = NULL,
  next_attempt_at = ` + clock + `,
  ` + transition

// sqlAbsentFailed: FAILED and unchanged since the proof → PENDING.
const sqlAbsentFailed = `-- absent_failed
UPDATE notifications n SET ` + setAbsent + `
WHERE ` + coveredByProof + ` AND coalesce(n.status = 'FAILED', false)
RETURNING ` + columns + `, ` + waitColumn

// sqlAbsentSending: SENDING and unchanged since the proof → PENDING, if this claim keeps to the dot window ($3), and
// that window is over.
const sqlAbsentSending = `-- absent_sending
UPDATE notifications n SET ` + setAbsent + `
WHERE ` + coveredByProof + ` AND ` + sendingByID + `
  AND n.dot_token = n.token AND n.changed_at + $3::interval <= ` + clock + `
RETURNING ` + columns + `, ` + waitColumn + recordLeaseOver

// retryAt is when a FAILED or SENDING row may be claimed again.
const retryAt = `coalesce(n.locked_until, n.next_attempt_at)`

// evidenceDeadline is one step ($3) ahead, and at most $4 after the row's last change.
const evidenceDeadline = `least(` + clock + ` + $3::interval, n.changed_at + $4::interval)`

// sqlAwaitEvidence puts off a retry that is less than half a step away, with the types whose policy is at-least-once
// as $2. It is no transition, so it neither voids a proof nor restarts the limit. The margin before an expiry leaves
// time to send the retry.
const sqlAwaitEvidence = `-- await_evidence
UPDATE notifications n SET
  next_attempt_at = CASE WHEN n.status = 'FAILED' THEN ` + evidenceDeadline + ` END,
  locked_until = CASE WHEN n.status = 'SENDING' THEN ` + evidenceDeadline + ` END
WHERE n.id = ANY(ARRAY(
  SELECT n.id FROM notifications n
  WHERE ` + among + ` AND coalesce(n.status IN ('FAILED', 'SENDING'), false) AND n.unsettled > 0 AND ` + viable + `
    AND n.type = ANY($2::text[]) AND n.type <> 'URGENT' AND n.channel = 'EMAIL' AND n.provider = ''
    AND greatest(` + retryAt + `, ` + clock + `) < ` + evidenceDeadline + ` AND ` + retryAt + ` < ` + clock + ` + $3::interval / 2
    AND coalesce(n.expires_at > ` + evidenceDeadline + ` + $3::interval, true)
  FOR NO KEY UPDATE SKIP LOCKED))
RETURNING ` + columns

// AbsentBeforeRetry is [Outcomes.ProvenAbsent] for an email that is FAILED or SENDING: the email is due at once. status and
// version are the row's when the proof was made. For a SENDING row, the proof must cover [DotWindow] after the row's
// last change, and must count each open transaction as a doubt.
//
// It grants no further attempt, so an email whose every session breaks uses up its attempts. It is refused, with Applied
// false, for a row that has changed or has no attempt left, and for the claim of an earlier release.
func (s Outcomes) AbsentBeforeRetry(ctx context.Context, id uuid.UUID, status Status, version int64) (Outcome, error) {
	sql := sqlAbsentFailed
	args := []any{id, version}
	if status == Sending {
		sql = sqlAbsentSending
		args = append(args, DotWindow)
	}
	out, found, err := s.transition(ctx, sql, args...)
	return s.orRefused(ctx, "absent before the retry", id, out, found, err)
}

// AwaitEvidence puts off the retries of emails whose acceptance a log reader may still find, and returns the rows that
// it has changed. The reader repeats the call in each round: a retry stays at most a minute ahead, and comes at most
// five minutes after the attempt. Only a retry that could cause a duplicate waits, and none of an urgent email or of
// an email that would expire.
func (s Outcomes) AwaitEvidence(ctx context.Context, ids []uuid.UUID) ([]Row, error) {
	limit := maxEvidenceWait - s.evidencePoll()
	return s.rows(ctx, sqlAwaitEvidence, binary(ids), s.atLeastOnce, s.evidenceStep(), limit)
}

// evidenceStep is how far [Outcomes.AwaitEvidence] puts a retry off: as far as the email would wait without it.
func (s timers) evidenceStep() time.Duration {
	firstDelays := s.retryDelays[:min(2, len(s.retryDelays))]
	longest := slices.Max(append([]time.Duration{s.lease, minEvidenceStep}, firstDelays...))
	return min(longest, maxEvidenceStep)
}

// evidencePoll is the wait of a refused claim while its row awaits evidence. With the whole wait, the message would be
// rounded up to the next retry queue, and outlast a dead reader by almost two minutes.
func (s timers) evidencePoll() time.Duration {
	if len(s.retryDelays) == 0 {
		return minEvidenceStep
	}
	return min(s.retryDelays[0], maxEvidenceStep)
}

// mayAwaitEvidence reports a row whose remaining wait [Outcomes.AwaitEvidence] may have set.
func (s timers) mayAwaitEvidence(row Row, wait time.Duration) bool {
	if row.Status == Sending {
		return row.LockedUntil.Sub(row.ChangedAt) > s.lease && wait <= maxEvidenceStep
	}
	return row.Status == Failed && row.Unresolved > 0 && wait <= maxEvidenceStep
}
