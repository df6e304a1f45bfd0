package delivery

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/setup"
	"mailproof/system/delivery/migrations"
)

// separateChecks is the last version of the schema with a constraint for each rule.
const separateChecks = 29

// violations breaks each of those constraints alone, in a PENDING row.
var violations = map[string][]string{
	"notifications_dedupe_key_check":    {"dedupe_key = ''", "dedupe_key = '', event_id = NULL, status = 'CANCELLED'"},
	"notifications_event_id_check":      {"event_id = ''"},
	"notifications_type_check":          {"type = 'LETTER'"},
	"notifications_channel_check":       {"channel = 'FAX'"},
	"notifications_status_check":        {"status = 'LOST'"},
	"notifications_generation_check":    {"generation = 0"},
	"notifications_attempts_check":      {"attempts = -1"},
	"notifications_attempt_limit_check": {"attempt_limit = -1"},
	"notifications_token_check":         {"token = -1"},
	"notifications_unsettled_check":     {"unsettled = -1"},
	"notifications_rescues_check":       {"rescues = -1"},
	"notifications_version_check":       {"version = 0"},
	"sending_has_a_lease":               {"status = 'SENDING'", "locked_until = now()"},
	"sent_has_a_time":                   {"status = 'SENT'", "sent_at = now()"},
	"no_event_is_a_tombstone":           {"event_id = NULL"},
}

func (b bench) violatedBy(assignment string) string {
	_, err := b.pool.Exec(b.t.Context(), "UPDATE notifications SET "+assignment)
	var refusal *pgconn.PgError
	require.ErrorAs(b.t, err, &refusal, assignment)
	require.Equal(b.t, "23514", refusal.Code, assignment)
	return refusal.ConstraintName
}

func (b bench) migrateDownTo(version int64) {
	schema := migrations.Schema()
	provider := must(goose.NewProvider(goose.DialectPostgres, stdlib.OpenDBFromPool(b.pool), schema.Files, goose.WithTableName(schema.VersionTable)))(b.t)
	must(provider.DownTo(b.t.Context(), version))(b.t)
	require.NoError(b.t, provider.Close())
}

func TestOneConstraintHasTheRulesOfTheSeparateOnes(t *testing.T) {
	t.Parallel()
	const checks = `SELECT count(*) FROM pg_constraint WHERE conrelid = 'notifications'::regclass AND contype = 'c'`
	today, before := newBench(t, AtMostOnce), newBench(t, AtMostOnce)
	today.ticket("b1")
	before.ticket("b1")
	before.migrateDownTo(separateChecks)
	require.Equal(t, 1, today.number(checks))
	require.Equal(t, len(violations), before.number(checks))
	for constraint, assignments := range violations {
		for _, assignment := range assignments {
			require.Equal(t, constraint, before.violatedBy(assignment))
			require.Equal(t, "notifications_valid", today.violatedBy(assignment))
		}
	}
}

// A scan would fail at the invalid row, and a rewrite would give a table a new file.
func TestTheConstraintAndLZ4NeitherScanNorRewriteATable(t *testing.T) {
	t.Parallel()
	const files = `SELECT sum(relfilenode::bigint) FROM pg_class WHERE relname IN ('notifications', 'notification_mails')`
	b := newBench(t, AtMostOnce)
	b.ticket("b1")
	b.migrateDownTo(separateChecks)
	b.exec(`ALTER TABLE notifications DROP CONSTRAINT notifications_rescues_check;
		UPDATE notifications SET rescues = -1;
		ALTER TABLE notifications ADD CONSTRAINT notifications_rescues_check CHECK (rescues >= 0) NOT VALID`)
	before := b.number(files)

	require.NoError(t, migrations.Up(t.Context(), b.pool))
	require.Equal(t, before, b.number(files))

	b.exec(`INSERT INTO notification_mails SELECT id, repeat('text', 2000)::bytea FROM notifications`)
	serverHasLZ4 := b.number(`SELECT count(*) FROM pg_settings WHERE name = 'default_toast_compression' AND 'lz4' = ANY(enumvals)`)
	require.Equal(t, serverHasLZ4, b.number(`SELECT count(*) FROM notification_mails WHERE pg_column_compression(mail) = 'lz4'`))
}

func TestADumpRestoresWithItsConstraint(t *testing.T) {
	t.Parallel()
	if os.Getenv("MAILPROOF_PROVIDER") == "containers" {
		t.Skip("it needs the pg_dump of the server's version, and the server runs in a container")
	}
	b := newBench(t, AtMostOnce)
	b.claim(b.ticket("b1"))
	b.cancel("b2", 1)
	b.exec(`ALTER TABLE notifications VALIDATE CONSTRAINT notifications_valid`) // so that the restore calls the function
	run := func(program string, input []byte, args ...string) []byte {
		cmd := exec.CommandContext(t.Context(), filepath.Join(setup.Locate().PostgresBin, program), args...)
		cmd.Stdin = bytes.NewReader(input)
		cmd.Stderr = t.Output()
		return must(cmd.Output())(t)
	}
	url := servers.EmptyDatabase(t)
	run("pg_restore", run("pg_dump", nil, "--format=custom", b.pool.Config().ConnString()), "--exit-on-error", "--dbname", url)

	restored := bench{t: t, pool: connect(t, url)}
	require.Equal(t, 2, restored.number(`SELECT count(*) FROM notifications`))
	require.Equal(t, "notifications_valid", restored.violatedBy("attempts = -1"))
}
