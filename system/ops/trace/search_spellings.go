package trace

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
)

// MisspeltSQL reads the index notifications_odd_recipient, whose conditions it repeats. It returns the recipients whose
// ASCII letters and digits contain one of $1.
const MisspeltSQL = `-- misspelt
SELECT DISTINCT btrim(n.recipient) FROM notifications n
WHERE n.campaign_id IS NULL AND n.channel = 'EMAIL' AND n.recipient !~ '^([A-Za-z0-9][A-Za-z0-9._+-]*@[A-Za-z0-9.-]*[A-Za-z0-9])?$'
  AND regexp_replace(lower(n.recipient), '[^a-z0-9]', '', 'g') LIKE ANY($1::text[])`

var notAlphanumeric = regexp.MustCompile(`[^a-z0-9]`)

// WithMisspelt returns a query that also finds the address where it was stored with a name or with stray punctuation.
// Such an email has failed because of that, so its customer is likely to call.
func (q Query) WithMisspelt(ctx context.Context, db delivery.DB) (Query, error) {
	if !strings.Contains(q.Address, "@") {
		return q, nil
	}
	var patterns []string
	for _, spelling := range address.Spellings(q.Address) {
		patterns = append(patterns, "%"+notAlphanumeric.ReplaceAllString(spelling, "")+"%")
	}
	rows, _ := db.Query(ctx, MisspeltSQL, patterns) // CollectRows returns its error
	similar, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return q, fmt.Errorf("search for other spellings of the address: %w", err)
	}
	wanted := address.Canonical(q.Address)
	q.misspelt = slices.DeleteFunc(similar, func(recipient string) bool { return !slices.Contains(address.Meant(recipient), wanted) })
	return q, nil
}
