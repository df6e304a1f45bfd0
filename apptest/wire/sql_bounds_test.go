package wire

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAReadFromAPositionIsRecognised(t *testing.T) {
	for dialect, cases := range map[Protocol]map[string]bool{
		Postgres: {
			`SELECT id FROM outbox WHERE id > $1 ORDER BY id LIMIT 1`:                         true,
			`SELECT "o"."id" FROM "outbox" "o" WHERE ("o"."created_at" >= '2030-01-01')`:      true,
			`SELECT * FROM outbox WHERE (created_at, id) > ($1, $2)`:                          true,
			`SELECT * FROM outbox WHERE id > (SELECT last_id FROM progress WHERE id = 1)`:     true,
			`SELECT * FROM outbox e JOIN orders o ON o.id = e.order_id WHERE e.id > 17`:       true,
			`SELECT * FROM outbox WHERE created_at BETWEEN $1 AND $2`:                         true,
			`SELECT * FROM outbox WHERE created_at > now() - interval '2 s'`:                  true,
			`SELECT * FROM outbox o JOIN pos p ON o.created > p.last`:                         true,
			`WITH p AS (SELECT last FROM pos) SELECT * FROM outbox o JOIN p ON p.last < o.at`: true,
			`SELECT * FROM outbox WHERE $1 <= id`:                                             true,
			`SELECT * FROM outbox WHERE (SELECT last_id FROM progress) < id`:                  true,
			`SELECT * FROM outbox o WHERE o.tries < o.max_tries AND tries < max_tries`:        false,
			`SELECT * FROM outbox WHERE now() < expires AND 0 < attempts_left AND tries < $1`: false,
			`SELECT * FROM outbox o WHERE o.due <= pg_catalog.now() AND $1 <> state`:          false,
			`SELECT * FROM outbox WHERE length(body) < size AND tries + 1 < max_tries`:        false,
			`SELECT * FROM outbox WHERE NOT sent AND due <= now() ORDER BY id`:                false,
			`SELECT * FROM outbox WHERE now() > due OR CURRENT_TIMESTAMP >= due`:              false,
			`SELECT * FROM outbox WHERE expires > now() AND attempts_left > 0`:                false,
			`SELECT * FROM outbox WHERE state <> 'sent' AND data->>'a' = $1 AND tags @> $2`:   false,
			`SELECT * FROM orders WHERE "orders"."id" = $1 AND total > $2`:                    false,
			`SELECT total > 5 FROM orders`:                                                    false,
			`DELETE FROM outbox WHERE id > $1`:                                                false,
		},
		MySQL: {
			"SELECT * FROM `outbox` WHERE `id` > ? ORDER BY `id`": true,
			"SELECT * FROM `outbox` WHERE `sent_at` <=> NULL":     false,
		},
	} {
		for text, want := range cases {
			assert.Equal(t, want, parseSQL(text, dialect)[0].bounded, text)
		}
	}
}
