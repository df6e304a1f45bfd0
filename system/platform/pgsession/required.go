package pgsession

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// setting is a parameter of a session on which the services depend.
type setting struct {
	name, value string
	accepted    *regexp.Regexp // the values that need no change, as SHOW prints them
}

func exactly(name, value string) setting {
	return setting{name, value, regexp.MustCompile("^" + regexp.QuoteMeta(value) + "$")}
}

var requiredSettings = []setting{
	// Many statements take a lock, and must then see what its previous holder has committed.
	exactly("default_transaction_isolation", "read committed"),
	// A claim that a crash of Postgres undoes sends its email twice. Any value but "off" waits for the disk, and
	// "local" adds no wait for a standby.
	{"synchronous_commit", "local", regexp.MustCompile(`^(on|local|remote_write|remote_apply)$`)},
	// Postgres writes the times of events, and adds days to times.
	{"TimeZone", "UTC", regexp.MustCompile(`^(Etc/)?(UTC|GMT)$`)},
	// pgx relies on these wherever it exchanges values as text, as it does in the query modes for poolers.
	{"DateStyle", "ISO", regexp.MustCompile(`^ISO\b`)},
	exactly("IntervalStyle", "postgres"),
	exactly("bytea_output", "hex"),
	exactly("array_nulls", "on"),
	exactly("standard_conforming_strings", "on"),
}

// missingSettings returns the required settings that the session lacks.
func missingSettings(ctx context.Context, conn *pgconn.PgConn) ([]setting, error) {
	all := requiredSettings
	// pgx sends UTF-8. A database in another encoding stores these bytes as they are, and must go on doing so.
	if conn.ParameterStatus("server_encoding") == "UTF8" {
		all = append([]setting{exactly("client_encoding", "UTF8")}, requiredSettings...)
	}
	var sql strings.Builder
	for _, s := range all {
		fmt.Fprintf(&sql, "SHOW %s;", s.name)
	}
	results, err := conn.Exec(ctx, sql.String()).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("read the settings of the session: %w", err)
	}
	var lacking []setting
	for i, s := range all {
		if i >= len(results) || len(results[i].Rows) == 0 || !s.accepted.Match(results[i].Rows[0][0]) {
			lacking = append(lacking, s)
		}
	}
	return lacking, nil
}

// statements returns one statement for each setting. Each begins with command.
func statements(command string, settings []setting) string {
	all := make([]string, len(settings))
	for i, s := range settings {
		all[i] = fmt.Sprintf("%s %s = '%s';", command, s.name, s.value)
	}
	return strings.Join(all, " ")
}

// ApplyRequired gives a session the required settings that it lacks, so that the defaults of a server, a database or a
// role do not change what the services' SQL does. The session must not be shared with other clients.
//
// A session that has them already, as with the defaults of Postgres in UTC, costs one round trip.
func ApplyRequired(ctx context.Context, conn *pgconn.PgConn) error {
	lacking, err := missingSettings(ctx, conn)
	if err != nil || len(lacking) == 0 {
		return err
	}
	if err := conn.Exec(ctx, statements("SET", lacking)).Close(); err != nil {
		return fmt.Errorf("change the settings of the session: %w", err)
	}
	return nil
}

// WarnOfMissing logs the remedy if the pool's sessions lack a required setting, as they may behind a pooler that shares them.
func WarnOfMissing(ctx context.Context, pool *pgxpool.Pool, log *slog.Logger) error {
	return pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		lacking, err := missingSettings(ctx, conn.Conn().PgConn())
		if err != nil || len(lacking) == 0 {
			return err
		}
		// The setting of a role in one database overrides all others.
		var role, database string
		const names = "SELECT quote_ident(session_user), quote_ident(current_database())"
		if err := conn.QueryRow(ctx, names, pgx.QueryExecModeExec).Scan(&role, &database); err != nil {
			return fmt.Errorf("read the names of the role and the database: %w", err)
		}
		log.Warn("a pooler keeps required settings of Postgres from applying: use session pooling, or run the remedy and restart the pooler",
			"remedy", statements(fmt.Sprintf("ALTER ROLE %s IN DATABASE %s SET", role, database), lacking))
		return nil
	})
}
