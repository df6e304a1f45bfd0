package delivery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/contract"
)

type Claim struct {
	// Row is set when the claim was won: the caller holds the row until
	// LeaseLeft has passed since the call was made. It lacks the stored bytes of an email
	// with large attachments: [Store.Get] and [Attempts.StoreRendered] return them.
	Row       *Row
	LeaseLeft time.Duration
	// Otherwise Status is the row's state and Wait the time until asking again
	// makes sense: zero when the row is settled, and for a waiting row whose message
	// [Sweeps.Scheduled] brings when it is due.
	Status Status
	Wait   time.Duration
	// Token and Attempts of the row as it is, for the log.
	Token    int64
	Attempts int
}

// claimRounds limits how often a claim is repeated when the row changed between the refusal and claim_look.
const claimRounds = 5

// minWait keeps a refused claim from returning a wait of zero, which means that no
// message is needed.
const minWait = time.Millisecond

// heldWait is when a row is looked at again whose cancellation is held: an operator may discard that.
const heldWait = time.Second

// claimBriefly is claim that waits for a row lock for at most a second: long enough for a concurrent
// statement. For a transaction that a person left open, the few workers must not wait.
var claimBriefly = strings.Replace(sqlClaim, "WHERE ", "WHERE set_config('lock_timeout', '1s', true) <> '' AND ", 1)

// Claim takes the row for one attempt if it is due and no other worker holds it.
// Otherwise it returns how long the row waits. It also ends a row that no worker may
// claim any more: expired, DEAD, cancelled with its campaign, or UNKNOWN after its
// lease.
//
// The caller must keep to [DotWindow], as after every other kind of claim.
//
// claimID is new for each claim. After an error the row may be claimed all the same:
// repeat the call with the same id to get it.
func (s Attempts) Claim(ctx context.Context, id, claimID uuid.UUID) (Claim, error) {
	var last Claim
	for range claimRounds {
		won, err := s.one(ctx, claimBriefly, id, s.lease, s.resendable, claimID, s.marketingProvider, s.maxAttempts)
		if err == nil {
			return s.won(won), nil
		}
		locked := IsLockTimeout(err)
		if !locked && !errors.Is(err, ErrNoRow) {
			return Claim{}, wrapID("claim", id, err)
		}
		answer, done, err := s.lookAtClaim(ctx, id, claimID)
		if err != nil {
			return Claim{}, wrapID("claim refused", id, err)
		}
		if done {
			return answer, nil
		}
		last = answer
		if locked {
			break
		}
	}
	last.Wait = max(last.Wait, minWait)
	return last, nil
}

// IsLockTimeout reports that a statement has given up waiting for a lock.
func IsLockTimeout(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == "55P03"
}

// ClaimEach claims the rows with these ids. It leaves out those that cannot be claimed now, and passes over those that
// another transaction holds, without waiting (A1-05).
//
// claimID is new for each call. After an error rows may be claimed all the same: see [Attempts.GiveBack].
func (s Attempts) ClaimEach(ctx context.Context, ids []uuid.UUID, claimID uuid.UUID) ([]Claim, error) {
	asked := make([]claiming, len(ids))
	for i, id := range ids {
		asked[i] = claiming{id: id, claimID: claimID}
	}
	rows, err := collect(ctx, s.db, scanWithMail, sqlClaimGroup, s.claimArgs(asked)...)
	if err != nil {
		return nil, fmt.Errorf("claim %d rows: %w", len(ids), err)
	}
	claims := make([]Claim, len(rows))
	for i, r := range rows {
		claims[i] = s.won(r)
	}
	return claims, nil
}

func (s Attempts) claimable(ctx context.Context, limits map[contract.MailType]int, except []uuid.UUID, from map[contract.MailType]lowerBounds) ([]Row, error) {
	var types []string
	var most []int
	var dueFrom, leasesFrom []time.Time
	for t, limit := range limits {
		types = append(types, string(t))
		most = append(most, limit)
		dueFrom = append(dueFrom, from[t].dueSince)
		leasesFrom = append(leasesFrom, from[t].lockedUntil)
	}
	res, _ := s.db.Query(ctx, sqlClaimable, most, s.lease, s.resendable, types, binary(except), dueFrom, leasesFrom) // CollectRows returns its error
	rows, err := pgx.CollectRows(res, scanClaimable)
	if err != nil {
		return nil, fmt.Errorf("read the claimable rows: %w", err)
	}
	return rows, nil
}

func scanClaimable(found pgx.CollectableRow) (r Row, err error) {
	err = found.Scan(&r.ID, &r.Type, &r.Recipient, &r.CreatedAt, &r.SendAfter, &r.Scheduled)
	return r, err
}

// ClaimableRequests is [Cursor.Claimable] for the requests that named no later time, however many reminders are due
// before them. It is for a service that publishes no wake-up messages.
func (s Attempts) ClaimableRequests(ctx context.Context, limits map[contract.MailType]int, except []uuid.UUID) ([]Row, error) {
	var types []string
	var most []int
	for t, limit := range limits {
		types = append(types, string(t))
		most = append(most, limit)
	}
	rows, err := collect(ctx, s.db, scanClaimable, sqlClaimableRequests, types, most, binary(except))
	if err != nil {
		return nil, fmt.Errorf("read the claimable requests: %w", err)
	}
	return rows, nil
}

// GiveBack ends the claims of a batch that nobody sends for, because the reply was lost. The
// emails are due at once. It may be repeated.
func (s Attempts) GiveBack(ctx context.Context, claimID uuid.UUID) error {
	type held struct {
		ID    uuid.UUID
		Token int64
	}
	res, _ := s.db.Query(ctx, sqlClaimed, claimID) // CollectRows returns its error
	rows, err := pgx.CollectRows(res, pgx.RowToStructByPos[held])
	for _, r := range rows {
		if err == nil {
			_, err = s.Transient(ctx, r.ID, r.Token, replyLost)
		}
	}
	if err != nil {
		return fmt.Errorf("give back claim %s: %w", claimID, err)
	}
	return nil
}

// replyLost gives back a claim under which nothing was sent.
var replyLost = Refusal{Err: "the answer to the claim was lost", Free: true, RetryAfter: time.Microsecond}

func (s Attempts) won(r Row) Claim {
	return Claim{Row: &r, LeaseLeft: s.lease, Status: r.Status, Token: r.Token, Attempts: r.Attempts}
}

// Extend makes the lease of a held row end one lease from now, for a mail server that
// answers the final dot only after minutes. It returns how long the caller holds the row,
// counted from before the call, or [ErrNotHeld]. It may be repeated.
func (s Attempts) Extend(ctx context.Context, id uuid.UUID, token int64) (left time.Duration, err error) {
	tag, err := s.db.Exec(ctx, sqlExtend, id, token, s.lease)
	if err == nil && tag.RowsAffected() == 0 {
		err = ErrNotHeld
	}
	if err != nil {
		return 0, wrapID("extend the lease", id, err)
	}
	return s.lease, nil
}

// lookAtClaim finds out why a claim was refused. done is false if the claim can be repeated at once.
func (s Attempts) lookAtClaim(ctx context.Context, id, claimID uuid.UUID) (answer Claim, done bool, err error) {
	res, err := s.db.Query(ctx, sqlClaimLook, id, s.lease, s.resendable, claimID)
	if err != nil {
		return Claim{}, false, err
	}
	var row Row
	var verdict string
	var wait time.Duration
	_, err = pgx.CollectExactlyOneRow(res, func(r pgx.CollectableRow) (struct{}, error) {
		return struct{}{}, r.Scan(append(row.dest(), &row.Rendered, &verdict, &wait)...)
	})
	if errors.Is(err, pgx.ErrNoRows) {
		return Claim{}, false, ErrNoRow
	}
	if err != nil {
		return Claim{}, false, err
	}
	answer = Claim{Status: row.Status, Token: row.Token, Attempts: row.Attempts}
	switch verdict {
	case "settled", "postponed":
		return answer, true, nil
	case "held":
		answer.Wait = max(wait, heldWait)
		return answer, true, nil
	case "wait":
		answer.Wait = wait
		if s.mayAwaitEvidence(row, wait) {
			answer.Wait = min(wait, s.evidencePoll())
		}
		return answer, wait > 0, nil
	case "own":
		if wait > 0 && !row.CancelAsked && !row.LateAccepted {
			answer.Row, answer.LeaseLeft = &row, wait
			if s.mayAwaitEvidence(row, wait) { // an extension would take back what await_evidence has added
				answer.LeaseLeft = min(wait, s.lease)
			}
			return answer, true, nil
		}
	}
	// Each of these is conditional again: when it is refused, the next round
	// sees why.
	switch verdict {
	case "own":
		_, err = s.Transient(ctx, id, row.Token, replyLost)
	case "stopped":
		_, err = s.rows(ctx, sqlCancelCampaign, id, s.lease)
	case "expired":
		_, err = s.rows(ctx, sqlExpire, id)
	case "unsupported":
		_, err = s.GiveUp(ctx, id, fmt.Sprintf("channel %s is not supported", row.Channel))
	case "lease over":
		_, err = s.rows(ctx, sqlLeaseOver, id, s.lease, s.resendable)
	default:
		err = fmt.Errorf("verdict %q is not known", verdict)
	}
	return answer, false, err
}
