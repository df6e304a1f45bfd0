package delivery

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// setProvider is part of each claim, with [Config.MarketingProvider] as $5. A row with an unresolved
// attempt keeps its provider.
const setProvider = `provider = CASE WHEN n.unsettled > 0 THEN n.provider WHEN n.type = 'MARKETING' THEN $5::text ELSE '' END,
  provider_token = CASE WHEN n.unsettled > 0 AND n.provider_token > 0
    OR n.unsettled = 0 AND n.type = 'MARKETING' AND $5::text <> '' THEN n.token + 1 ELSE 0 END`

// maySwitch: the only unresolved attempt is the caller's, or the type is one of $4, which accept a duplicate.
const maySwitch = `(n.unsettled = 1 OR n.type = ANY($4::text[]))`

// sqlSwitchProvider: SENDING, own token → the attempt goes to provider $3, if it may.
const sqlSwitchProvider = `-- switch_provider
UPDATE notifications n SET
  provider = CASE WHEN ` + maySwitch + ` THEN $3::text ELSE n.provider END,
  provider_token = CASE WHEN ` + maySwitch + ` AND $3::text <> '' THEN n.token WHEN n.unsettled > 1 THEN n.provider_token ELSE 0 END
WHERE n.id = $1 AND n.status = 'SENDING' AND n.token = $2
RETURNING n.provider`

// SwitchProvider must precede an attempt at another provider than [Row.Provider]. It returns the provider that
// the attempt must use: the row keeps its own if a copy may be there, unless its policy is at-least-once.
// It returns [ErrNotHeld] when the caller no longer holds the row, and may be repeated.
func (s *Store) SwitchProvider(ctx context.Context, id uuid.UUID, token int64, provider string) (string, error) {
	res, _ := s.db.Query(ctx, sqlSwitchProvider, id, token, provider, s.cfg.typesWith(AtLeastOnce)) // the next line returns its error
	provider, err := pgx.CollectExactlyOneRow(res, pgx.RowTo[string])
	if errors.Is(err, pgx.ErrNoRows) {
		err = ErrNotHeld
	}
	return provider, wrapID("switch provider", id, err)
}
