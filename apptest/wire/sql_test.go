package wire

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWritesAreFoundInSQL(t *testing.T) {
	for dialect, cases := range map[Protocol]map[string]string{
		Postgres: {
			`/* a /* b */ DELETE FROM x; */ insert into "App"."Orders" values (1)`:                       "INSERT Orders",
			"-- name: Claim :many\nUPDATE ONLY public.jobs SET a = 1":                                    "UPDATE jobs",
			`SELECT 'a; DELETE FROM x', E'\'; DELETE FROM x', $f$; DELETE FROM x $f$, $1`:                "",
			`SELECT 'C:\'; DELETE FROM x`:                                                                "DELETE x",
			`WITH a AS (SELECT 1 FOR NO KEY UPDATE SKIP LOCKED) SELECT * FROM a`:                         "",
			`WITH a AS (SELECT 1), b(x, y) AS (SELECT 1, 2) SELECT x::varchar(3) FROM b`:                 "",
			`WITH o AS (INSERT INTO orders VALUES (1) RETURNING id) INSERT INTO outbox SELECT 1`:         "INSERT outbox",
			`WITH o AS MATERIALIZED (INSERT INTO orders VALUES (1) ON CONFLICT (id) DO UPDATE) VALUES`:   "INSERT orders",
			`SELECT * FROM graphile_worker.add_job($1, payload := json_build_object('a', 1))`:            "SELECT add_job()",
			`SELECT pg_try_advisory_lock(1), COALESCE(max(id), 0) FROM unnest($1) t(id) WHERE id IN (1)`: "",
			`SELECT pg_notify('jobs', '')`:                                                               "SELECT pg_notify()",
			`COPY (SELECT 1 FROM a) TO STDOUT`:                                                           "",
			`EXPLAIN DELETE FROM a`:                                                                      "",
			`MERGE INTO a USING b ON true`:                                                               "MERGE a",
			`DO $$ BEGIN DELETE FROM a; END $$;`:                                                         "DO",
		},
		MySQL: {
			"INSERT LOW_PRIORITY IGNORE INTO `shop_17`.`orders` VALUES ('it\\'s; DELETE FROM x')": "INSERT orders",
			"# DELETE FROM x;\nreplace jobs values (\"a;DELETE FROM x\")":                         "REPLACE jobs",
			"SELECT (INSERT('abc', 1, 1, 'x')), 1--1; DELETE FROM a":                              "DELETE a",
			"delete o1_0 from outbox o1_0 where o1_0.id in (select id from sent)":                 "DELETE outbox",
			"SET STATEMENT max_statement_time=5 FOR UPDATE jobs SET a = 1":                        "UPDATE jobs",
			"SET STATEMENT max_statement_time=5 FOR SELECT * FROM jobs FOR UPDATE":                "",
			"SELECT * FROM jobs USE INDEX (due) FOR UPDATE SKIP LOCKED":                           "",
		},
	} {
		for sql, want := range cases {
			var names []string
			for _, s := range parseSQL(sql, dialect) {
				if s.name != "" && s.kind != reads {
					names = append(names, s.name)
				}
			}
			assert.Equal(t, want, strings.Join(names, ", "), sql)
			for end := range sql {
				assert.NotPanics(t, func() { parseSQL(sql[:end], dialect) }, sql[:end])
			}
		}
	}
}
