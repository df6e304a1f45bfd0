package trace

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/delivery"
)

// Query finds messages by what a person typed: an address, a phone number, a reference, a booking or a key.
// It is always tried as the last three too, which may look like anything.
type Query struct {
	Text    string
	Address string
	// A phone number starts with prefix and ends with suffix.
	prefix, suffix string
	// misspelt are the stored recipients that mean Address: see [Query.WithMisspelt].
	misspelt []string
}

var (
	phoneLike = regexp.MustCompile(`^(tel:)?[+\d\s\p{Zs}\p{Pd}()./]+$`)
	notDigit  = regexp.MustCompile(`\D`)
)

// indexedDigits is how much of a number's end the index has.
const indexedDigits = 7

// ParseQuery reads what a person typed or pasted.
func ParseQuery(typed string) Query {
	// Contact apps copy direction marks along with a number.
	q := Query{Text: strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, typed))}
	if strings.Contains(q.Text, "@") {
		q.Address = address.In(q.Text)
	}
	digits := notDigit.ReplaceAllString(strings.Replace(q.Text, "(0)", "", 1), "")
	if phoneLike.MatchString(q.Text) && len(digits) >= indexedDigits {
		// The last ten digits have no prefix for dialling, or only zeros.
		q.suffix = digits[max(0, len(digits)-10):]
		for len(q.suffix) > indexedDigits && q.suffix[0] == '0' {
			q.suffix = q.suffix[1:]
		}
		if strings.Contains(q.Text, "+") || strings.HasPrefix(digits, "00") {
			q.prefix = fmt.Sprintf("+%.2s", strings.TrimLeft(digits, "0"))
		}
	}
	return q
}

// IsRecipient reports that it looks like an address or a phone number.
func (q Query) IsRecipient() bool { return q.Address != "" || q.suffix != "" }

// Args are those of [SearchSQL] from $4.
func (q Query) Args() []any {
	recipients, hashes := []string{}, []string{}
	if q.suffix != "" {
		recipients = []string{q.suffix[len(q.suffix)-indexedDigits:]}
	}
	if q.Address != "" {
		recipients = append(q.spellings(), q.misspelt...)
		hashes = address.Hashes(q.Address)
	}
	return []any{q.Text, []string{q.Text, contract.RequestKey(q.Text)}, recipients, q.prefix, q.suffix, hashes}
}

// spellings are those in which the address may be stored.
func (q Query) spellings() []string {
	if q.Address == "" {
		return nil
	}
	// In the C locale, Postgres folds only ASCII. It then finds other letters as typed, or all in one case.
	return append(address.Spellings(q.Address), q.Address, q.Text, strings.ToUpper(q.Address))
}

// Newest returns the ids of the newest messages, at most limit.
func (q Query) Newest(ctx context.Context, db delivery.DB, limit int) ([]uuid.UUID, error) {
	q, err := q.WithMisspelt(ctx, db)
	if err != nil {
		return nil, err
	}
	never := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	rows, _ := db.Query(ctx, SearchSQL, append([]any{never, uuid.Nil(), limit}, q.Args()...)...) // CollectRows returns its error
	ids, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (id uuid.UUID, err error) {
		err = r.Scan(nil, &id)
		return id, err
	})
	if err != nil {
		return nil, fmt.Errorf("search for messages: %w", err)
	}
	return ids, nil
}

const (
	// SearchSQL returns the newest rows before ($1, $2), at most $3: those of the booking $4, of the keys
	// $5 and their second sendings, and of a recipient.
	//
	// The index notifications_recipient has an address by its spellings and a number by its end ($6);
	// a number must also start with $7 and end with $8. A campaign's email is not in that index. Its key ends
	// with a hash of its address ($9), so it costs a lookup for each campaign within the retention.
	// coalesce hides the filters from the planner, which would expect one row, and sort all of a busy address.
	SearchSQL = `-- search
WITH RECURSIVE campaigns (id) AS (
  SELECT (SELECT min(n.campaign_id) FROM notifications n) WHERE cardinality($9::text[]) > 0
  UNION ALL
  SELECT (SELECT min(n.campaign_id) FROM notifications n WHERE n.campaign_id > c.id) FROM campaigns c WHERE c.id IS NOT NULL
), found AS (
  SELECT n.id, n.created_at FROM notifications n WHERE n.booking_id = $4 AND n.booking_id <> ''
  UNION
  SELECT n.id, n.created_at FROM notifications n WHERE n.dedupe_key = ANY($5::text[] || ARRAY(
    SELECT key || ':resend:' || k FROM unnest($5::text[]) AS key, generate_series(1, 50) AS k))
  UNION
  SELECT n.id, n.created_at FROM notifications n
  WHERE n.dedupe_key = ANY(ARRAY(SELECT 'campaign:' || c.id || ':' || hash FROM campaigns c, unnest($9::text[]) AS hash))
    AND (n.recipient <> '' OR n.last_error = '` + delivery.SuppressedError + `')
  UNION
  SELECT r.id, r.created_at FROM (SELECT DISTINCT lower(s) FROM unnest($6::text[]) AS s) AS wanted (recipient), LATERAL (
    SELECT n.id, n.created_at FROM notifications n
    WHERE hashtextextended(` + indexedRecipient + `, 0) = hashtextextended(wanted.recipient, 0)
      AND (n.campaign_id IS NULL OR n.event_id LIKE 'resend:%')
      AND n.created_at <= $1
      AND coalesce(` + indexedRecipient + ` = wanted.recipient AND (n.created_at < $1 OR n.id < $2)
        AND starts_with(n.recipient, $7) AND right(n.recipient, length($8)) = $8, false)
    ORDER BY n.created_at DESC FETCH FIRST ($3) ROWS WITH TIES) r
)
SELECT created_at, id FROM found WHERE (created_at, id) < ($1, $2) ORDER BY created_at DESC, id DESC LIMIT $3`

	indexedRecipient = `CASE WHEN n.channel = 'SMS' THEN right(n.recipient, 7) ELSE lower(btrim(n.recipient)) END`
)
