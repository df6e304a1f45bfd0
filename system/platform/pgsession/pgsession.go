// Package pgsession connects to Postgres with the session parameters that all services share:
// transactions use READ COMMITTED, the planner prefers indexes, and no statement or idle transaction lasts for ever.
package pgsession

import (
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
)

// AvoidReadOnly closes a connection whose server refuses to write: after a failover that is the old
// primary. Of several hosts in the URL, only one that writes is used.
func AvoidReadOnly(c *pgconn.Config) {
	keep := c.OnPgError
	c.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
		return err.Code != "25006" && keep(conn, err)
	}
	// Of one host there can be two entries, with and without TLS.
	other := func(f *pgconn.FallbackConfig) bool { return f.Host != c.Host || f.Port != c.Port }
	if c.ValidateConnect == nil && slices.ContainsFunc(c.Fallbacks, other) {
		c.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
}

// PreferIndexes adds these parameters. Every statement of the services finds its rows
// by an index (docs/contributing/statement-plans.md).
//
// A session keeps the plan of a statement that it has run. One made while the table was
// small reads the whole table, and goes on doing so when a campaign has brought 50,000 rows, until
// the next ANALYZE, a minute later at best. Measured: a lane dropped from 1,500 to 180 emails per
// second.
//
// jit: with enable_seqscan off, a plan that must read a table has a very high cost and
// would be compiled before it reads ten rows.
//
// plan_cache_mode: otherwise each connection plans each statement five times, at the start of a burst.
func PreferIndexes(params map[string]string) {
	params["enable_seqscan"] = "off"
	params["jit"] = "off"
	params["plan_cache_mode"] = "force_generic_plan"
}
