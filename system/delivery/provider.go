package delivery

import (
	"context"
	"errors"
	"uuid"

	"github.com/jackc/pgx/v5"
)

// setProvider is part of each claim, with [Config.MarketingProvider] as $5. A row with an unresolved
// attempt keeps its provider.
const setProvider = `provider = CASE WHEN n.unsettled > 0 THEN n.provider WHEN n.type = 'MARKETING' THEN $5::text ELSE '' END,
  provider_token = CASE WHEN n.unsettled > 0 AND n.provider_token > 0
    OR n.unsettled = 0 AND n.type = 'MARKETING' AND $5::text <> '' THEN n.token + 1 ELSE 0 END`

// maySwitch: the only unresolved attempt is the caller's, or the type is one of $4, which accept a duplicate.
const maySwitch = `(n.unsettled = 1 OR n.type = ANY($4::text[]))`

// switches: as a claim would, it also asks whether the email is still wanted. The first provider may have taken long.
const switches = `(` + maySwitch + ` AND NOT n.cancel_requested AND NOT n.late_accepted AND NOT ` + pastExpiry + `
    AND ` + cancellation + ` NOT IN ('stored', 'held'))`

// sqlSwitchProvider: SENDING, own token → the attempt goes to provider $3, if it may.
const sqlSwitchProvider = `-- switch_provider
UPDATE notifications n SET
  provider = CASE WHEN ` + switches + ` THEN $3::text ELSE n.provider END,
  provider_token = CASE WHEN NOT ` + switches + ` THEN n.provider_token
    WHEN $3::text <> '' THEN n.token WHEN n.unsettled > 1 THEN n.provider_token ELSE 0 END,
  last_error = coalesce(nullif($5::text, ''), n.last_error)
WHERE n.id = $1 AND n.status = 'SENDING' AND n.token = $2
RETURNING n.provider` + recordFailOver

// FailOver must precede an attempt at another provider than [Row.Provider]. It returns the provider that
// the attempt must use: the row keeps its own if a copy may be there, unless its policy is at-least-once,
// and if the email was cancelled or has expired meanwhile.
// cause is the refusal of the row's provider, or "". It becomes the last error, and is kept as an attempt that did not count.
// FailOver returns [ErrNotHeld] when the caller no longer holds the row, and may be repeated.
func (s Attempts) FailOver(ctx context.Context, id uuid.UUID, token int64, provider, cause string) (string, error) {
	// CollectExactlyOneRow returns its error.
	res, _ := s.db.Query(ctx, sqlSwitchProvider, id, token, provider, s.atLeastOnce, cause, recordable(cause))
	provider, err := pgx.CollectExactlyOneRow(res, func(r pgx.CollectableRow) (name string, err error) {
		err = scanLeading(r, []any{&name})
		return name, err
	})
	if errors.Is(err, pgx.ErrNoRows) {
		err = ErrNotHeld
	}
	return provider, wrapID("switch provider", id, err)
}
