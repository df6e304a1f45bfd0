package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract/address"
)

// Suppressions keeps the addresses that get no marketing.
type Suppressions struct{ table }

// SuppressionReason says why an address gets no marketing.
type SuppressionReason string

// The reasons. A later one in this list replaces an earlier one, so that whoever lifts the
// bounces lifts no reader's own wish.
const (
	ReasonBounced      SuppressionReason = "bounced"
	ReasonImported     SuppressionReason = "imported"
	ReasonErased       SuppressionReason = "erased"
	ReasonUnsubscribed SuppressionReason = "unsubscribed"
	ReasonComplained   SuppressionReason = "complained"
)

// SuppressionReasons lists them in that order.
func SuppressionReasons() []SuppressionReason {
	return []SuppressionReason{ReasonBounced, ReasonImported, ReasonErased, ReasonUnsubscribed, ReasonComplained}
}

// Suppression is an address that gets no marketing.
type Suppression struct {
	// Address is empty if it was erased, or if its email's row was deleted before the reader left.
	Address string `json:"address,omitempty"`
	// Hash ends the address's key in each campaign.
	Hash   string            `json:"hash"`
	Reason SuppressionReason `json:"reason"`
	Since  time.Time         `json:"since"`
	// OtherSpelling marks, in an export, the hash of a further spelling of an address that has its own entry.
	OtherSpelling bool `json:"other_spelling,omitempty" db:"-"`
}

// SuppressedError is the last error of an email that was cancelled because of its address.
const SuppressedError = "the address is suppressed"

const (
	// suppressed is a subquery with one value, because the planner may turn an EXISTS into a hash
	// of the whole table, which each claim would then build.
	suppressed = `(n.type = 'MARKETING' AND coalesce((SELECT true FROM suppressions x WHERE x.address_hash = CASE
    WHEN n.dedupe_key LIKE 'campaign:%' THEN split_part(n.dedupe_key, ':', 3)
    ELSE left(encode(sha256(convert_to(lower(btrim(n.recipient)), 'UTF8')), 'hex'), 32) END), false))`

	unwanted = `(` + stopped + ` OR ` + suppressed + ` OR ` + cancellation + ` = 'stored')`

	// setUnwanted keeps the error of an attempt that may have delivered.
	setUnwanted = `last_error = CASE WHEN n.unsettled = 0 AND ` + suppressed + ` THEN '` + SuppressedError + `' ELSE n.last_error END,
  ` + setCancelled

	keyIsSuppressed = `(SELECT true FROM suppressions x WHERE x.address_hash = split_part(u.key, ':', 3))`
)

// sqlSuppress never changes an address, so that an erased one does not come back. Ordered, so that two
// imports cannot deadlock.
const sqlSuppress = `-- suppress
WITH written AS (
  INSERT INTO suppressions AS x (address_hash, address, other_spelling, reason)
  SELECT DISTINCT ON (u.hash) u.hash, u.address, u.other, $4 FROM unnest($1::text[], $2::text[], $3::bool[]) AS u(hash, address, other)
  ORDER BY u.hash, u.other
  ON CONFLICT (address_hash) DO UPDATE SET reason = EXCLUDED.reason
  WHERE array_position($5::text[], x.reason) < array_position($5::text[], EXCLUDED.reason)
  RETURNING x.other_spelling, x.created_at
)
SELECT count(*) FROM written WHERE NOT other_spelling AND created_at = ` + clock

const sqlRecipientOf = `-- recipient_of
SELECT n.recipient FROM notifications n WHERE n.dedupe_key = $1 AND n.channel = 'EMAIL'`

const sqlSuppressionOf = `-- suppression_of
SELECT x.address, x.address_hash, x.reason, x.created_at FROM suppressions x
WHERE x.address_hash = ANY($1::text[]) ORDER BY array_position($2::text[], x.reason) DESC, x.other_spelling LIMIT 1`

const sqlLift = `-- lift
DELETE FROM suppressions x WHERE x.address_hash = ANY($1::text[]) AND ($2 = '' OR x.reason = $2)`

// Suppress stops marketing to the addresses, and returns how many of them were not suppressed before.
// No claim that starts after it has returned wins an email of theirs. It may be repeated.
func (s Suppressions) Suppress(ctx context.Context, reason SuppressionReason, addresses ...string) (int, error) {
	var hashes, shown []string
	var other []bool
	for _, a := range addresses {
		for i, spelling := range address.Spellings(a) {
			hashes, other = append(hashes, address.Hash(spelling)), append(other, i > 0)
			if i > 0 || reason == ReasonErased {
				spelling = ""
			}
			shown = append(shown, spelling)
		}
	}
	return s.suppress(ctx, reason, hashes, shown, other)
}

func (s Suppressions) suppress(ctx context.Context, reason SuppressionReason, hashes, shown []string, other []bool) (int, error) {
	made, err := scalar[int](ctx, s.db, sqlSuppress, hashes, shown, other, reason, SuppressionReasons())
	if err != nil {
		return 0, fmt.Errorf("suppress: %w", err)
	}
	return made, nil
}

// SuppressRecipient is [Suppressions.Suppress] for the recipient of an email. If its row has no address any
// more, it takes sentTo, or else the hash in a campaign's key. With neither it does nothing.
func (s Suppressions) SuppressRecipient(ctx context.Context, reason SuppressionReason, key, sentTo string) error {
	recipient, err := scalar[string](ctx, s.db, sqlRecipientOf, key)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return fmt.Errorf("suppress the recipient of %s: %w", key, err)
	}
	if to := cmp.Or(recipient, sentTo); to != "" {
		_, err = s.Suppress(ctx, reason, to)
		return err
	}
	if _, hash, ok := address.OfKey(key); ok {
		_, err = s.suppress(ctx, reason, []string{hash}, []string{""}, []bool{false})
		return err
	}
	return nil
}

// suppressBounced comes before the transition: after it, a crash would lose the bounce.
func (s Suppressions) suppressBounced(ctx context.Context, id uuid.UUID) error {
	rows, err := Rows{table: s.table}.ByIDs(ctx, []uuid.UUID{id})
	if err != nil || len(rows) == 0 {
		return err
	}
	return s.SuppressRecipient(ctx, ReasonBounced, rows[0].DedupeKey, "")
}

// SuppressionOf returns nil for an address that is not suppressed.
func (s Suppressions) SuppressionOf(ctx context.Context, addr string) (*Suppression, error) {
	found, err := s.suppressions(ctx, sqlSuppressionOf, address.Hashes(addr), SuppressionReasons())
	if len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

func (s Suppressions) suppressions(ctx context.Context, sql string, args ...any) ([]Suppression, error) {
	res, err := s.db.Query(ctx, sql, args...)
	if err != nil {
		return nil, fmt.Errorf("read suppressions: %w", err)
	}
	found, err := pgx.CollectRows(res, pgx.RowToStructByPos[Suppression])
	if err != nil {
		return nil, fmt.Errorf("read suppressions: %w", err)
	}
	return found, nil
}

// Lift lets an address get marketing again, and reports whether that changed anything. With a reason,
// it lifts only a suppression for that reason. Emails that were cancelled stay so.
func (s Suppressions) Lift(ctx context.Context, addr string, only SuppressionReason) (bool, error) {
	tag, err := s.db.Exec(ctx, sqlLift, address.Hashes(addr), only)
	if err != nil {
		return false, fmt.Errorf("lift a suppression: %w", err)
	}
	return tag.RowsAffected() > 0, nil
}
