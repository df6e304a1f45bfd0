package pgsession_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"testing/fstest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/system/platform/migrate"
	"mailproof/system/platform/pgsession"
)

var unusual = []string{
	"default_transaction_isolation = serializable", "synchronous_commit = off", "TimeZone = 'Asia/Kathmandu'", "DateStyle = 'German, DMY'",
	"IntervalStyle = iso_8601", "bytea_output = escape", "array_nulls = off", "standard_conforming_strings = off", "client_encoding = LATIN1",
}

// databaseWith returns the URL of a new database with these defaults.
func databaseWith(t *testing.T, defaults ...string) string {
	t.Helper()
	url := servers.EmptyDatabase(t)
	conn, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	for _, setting := range defaults {
		_, err := conn.Exec(t.Context(), fmt.Sprintf("ALTER DATABASE %q SET %s", conn.Config().Database, setting))
		require.NoError(t, err)
	}
	require.NoError(t, conn.Close(t.Context()))
	return url
}

func show(t *testing.T, pool *pgxpool.Pool, name string) (value string) {
	t.Helper()
	require.NoError(t, pool.QueryRow(t.Context(), "SHOW "+name).Scan(&value))
	return value
}

func TestAPoolWorksWhateverTheDefaultsAre(t *testing.T) {
	t.Parallel()
	url := databaseWith(t, unusual...)
	for _, mode := range []string{"cache_statement", "exec", "simple_protocol"} {
		pool, err := pgsession.Pool(t.Context(), url+"&default_query_exec_mode="+mode, "test", 1, 0)
		require.NoError(t, err)
		defer pool.Close()
		require.Equal(t, "read committed", show(t, pool, "transaction_isolation"))
		require.Equal(t, "local", show(t, pool, "synchronous_commit"))

		at := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
		var got struct {
			At       time.Time
			Event    string
			Duration time.Duration
			Bytes    []byte
			Letters  int
			Null     bool
		}
		require.NoError(t, pool.QueryRow(t.Context(),
			`SELECT $1::timestamptz, to_json($1::timestamptz) #>> '{}', $2::interval, $3::bytea, length($4::text), ($5::text[])[1] IS NULL`,
			at, time.Minute, []byte{0, 255}, `ö\`, []*string{nil}).Scan(&got.At, &got.Event, &got.Duration, &got.Bytes, &got.Letters, &got.Null), mode)
		require.Equal(t, []any{at, "2026-03-04T05:06:07+00:00", time.Minute, []byte{0, 255}, 2, true},
			[]any{got.At.UTC(), got.Event, got.Duration, got.Bytes, got.Letters, got.Null}, mode)
	}
}

func TestAWaitForAStandbyIsKept(t *testing.T) {
	t.Parallel()
	pool, err := pgsession.Pool(t.Context(), databaseWith(t, "synchronous_commit = remote_apply"), "test", 1, 0)
	require.NoError(t, err)
	defer pool.Close()
	require.Equal(t, "remote_apply", show(t, pool, "synchronous_commit"))
}

func TestAMigrationHasTheSettingsAndNoTimeout(t *testing.T) {
	t.Parallel()
	url := databaseWith(t, append([]string{"statement_timeout = '1h'"}, unusual...)...)
	files := fstest.MapFS{"m/00001_seen.sql": {Data: []byte(`-- +goose Up
CREATE TABLE seen AS SELECT current_setting('transaction_isolation') || ', ' || current_setting('statement_timeout');`)}}
	require.NoError(t, migrate.UpURL(t.Context(), url, migrate.Schema{Name: "test", Files: files, Dir: "m", VersionTable: "versions", Lock: 1}))
	pool, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	defer pool.Close()
	var seen string
	require.NoError(t, pool.QueryRow(t.Context(), "TABLE seen").Scan(&seen))
	require.Equal(t, "read committed, 0", seen)
}

// A plain pool sets nothing, like one behind a pooler that shares sessions.
func TestTheRemedyEndsTheWarning(t *testing.T) {
	t.Parallel()
	url := databaseWith(t, unusual...)
	plain, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	defer plain.Close()
	direct, err := pgsession.Pool(t.Context(), url, "test", 1, 0)
	require.NoError(t, err)
	defer direct.Close()
	warning := func(pool *pgxpool.Pool) []byte {
		var log bytes.Buffer
		require.NoError(t, pgsession.WarnOfMissing(t.Context(), pool, slog.New(slog.NewJSONHandler(&log, nil))))
		return log.Bytes()
	}
	require.Empty(t, warning(direct))

	var line struct{ Remedy string }
	require.NoError(t, json.Unmarshal(warning(plain), &line))
	require.Contains(t, line.Remedy, "SET default_transaction_isolation = 'read committed';")
	_, err = direct.Exec(t.Context(), line.Remedy)
	require.NoError(t, err)
	plain.Reset()
	require.Empty(t, warning(plain))
}
