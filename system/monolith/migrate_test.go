package monolith

import (
	"context"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/system/notifyd"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/migrate"
	"mailproof/system/wiring"
)

// database is a shop's own, on which no monolithd has started.
type database struct{ *shop }

func newDatabase(t *testing.T, sql string) database {
	d := database{&shop{t: t, db: servers.EmptyDatabase(t)}}
	d.exec(sql)
	return d
}

func (d database) config(url string) Config {
	cfg, err := Load(map[string]string{
		Prefix + "DATABASE_URL": url, Prefix + "SMTP_ADDR": "127.0.0.1:1", Prefix + "MAIL_FROM": "orders@example.test", Prefix + "STATEMENT_TIMEOUT": "1m",
	})
	require.NoError(d.t, err)
	return cfg
}

func (d database) migrate(url string) error {
	return Migrate(d.t.Context(), d.config(url), slog.New(slog.DiscardHandler))
}

// migrateUnchecked does what 7a906158 did.
func (d database) migrateUnchecked() error {
	pool, err := pgxpool.New(d.t.Context(), d.db)
	require.NoError(d.t, err)
	defer pool.Close()
	for _, t := range tables() {
		if err := migrate.Up(d.t.Context(), pool, t); err != nil {
			return err
		}
	}
	return nil
}

// schemaOfCommands returns the schema in which a command works.
func (d database) schemaOfCommands(url string) (schema string) {
	require.NoError(d.t, Operate(d.t.Context(), d.config(url), slog.New(slog.DiscardHandler), func(ctx context.Context, o Operator) error {
		return o.s.pool.QueryRow(ctx, `SELECT current_schema()`).Scan(&schema)
	}))
	return schema
}

func (d database) installations() string {
	return one[string](d.shop, `SELECT coalesce(string_agg(schemaname, ' ' ORDER BY schemaname), '') FROM pg_tables WHERE tablename = 'goose_delivery'`)
}

func (d database) namesInPublic() string {
	return one[string](d.shop, `SELECT coalesce(string_agg(name, ' ' ORDER BY name), '') FROM (
		SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace
		UNION SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace) AS names(name)`)
}

func (d database) setSearchPath(path string) {
	d.exec(`ALTER ROLE CURRENT_USER IN DATABASE ` + one[string](d.shop, `SELECT current_database()`) + ` SET search_path = ` + path)
}

// newRole returns a role without any right, and a URL for it.
func (d database) newRole() (role, roleURL string) {
	role = "mail_" + strings.ReplaceAll(uuid.New().String(), "-", "")
	d.exec(`CREATE ROLE ` + role + ` LOGIN PASSWORD 'secret'`)
	u, err := url.Parse(d.db)
	require.NoError(d.t, err)
	u.User = url.UserPassword(role, "secret")
	return role, u.String()
}

// remedy returns the SQL at the end of a refusal, which begins with first.
func remedy(t *testing.T, err error, first string) string {
	t.Helper()
	require.ErrorIs(t, err, wiring.ErrSchema)
	_, rest, ok := strings.Cut(err.Error(), first)
	require.True(t, ok, err)
	return first + rest
}

const shopsTables = `CREATE TABLE orders (id int); CREATE TABLE alerts (id int); CREATE TABLE notifications (id int); CREATE TABLE outbox (id int)`

func TestProcessesThatStartAtOnceShareASchemaOfTheirOwn(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shopsTables+`; CREATE SCHEMA shop`)
	d.setSearchPath("shop, public")
	var starts errgroup.Group
	for range 3 {
		starts.Go(func() error { return d.migrate(d.db) })
	}
	require.NoError(t, starts.Wait())
	require.Equal(t, "mailproof", d.installations())
	require.Equal(t, "alerts notifications orders outbox", d.namesInPublic())
	require.Equal(t, "mailproof", d.schemaOfCommands(d.db))

	cfg := config.Config{Settings: wiring.Settings{DatabaseURL: d.db, Pool: 4}}
	require.NoError(t, notifyd.Migrate(t.Context(), cfg, slog.New(slog.DiscardHandler)), "it takes over")
	require.Equal(t, "mailproof", d.installations())
	require.True(t, one[bool](d.shop, `SELECT to_regclass('mailproof.outbox') IS NOT NULL AND to_regclass('mailproof.parked_events') IS NOT NULL`))
}

func TestAServiceThatConnectsBeforeTheMigrationsFindsTheirSchema(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shopsTables)
	pool, err := wiring.NewPool(t.Context(), wiring.Notifyd, d.db, "early", 1, 0, func() {})
	require.NoError(t, err)
	defer pool.Close()
	require.NoError(t, pool.Ping(t.Context()))
	require.NoError(t, d.migrate(d.db))
	_, err = pool.Exec(t.Context(), `SELECT dedupe_key FROM notifications`)
	require.NoError(t, err)

	d.exec(`CREATE TABLE public.goose_delivery ()`) // as a start of 7a906158 would
	pool.Reset()
	_, err = pool.Exec(t.Context(), `SELECT dedupe_key FROM notifications`)
	require.NoError(t, err, "a running process keeps its installation")
	require.ErrorContains(t, d.migrate(d.db), "schemas mailproof and public both")
}

func TestAnExistingInstallationStays(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, `CREATE SCHEMA later`)
	require.NoError(t, d.migrateUnchecked())
	for _, path := range []string{"public", "later, public", "later"} {
		d.setSearchPath(path)
		require.NoError(t, d.migrate(d.db), path)
		require.Equal(t, "public", d.installations(), path)
		require.Equal(t, "public", d.schemaOfCommands(d.db), path)
	}
}

func TestTheURLChoosesAmongSeveralInstallations(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, `CREATE SCHEMA a; CREATE SCHEMA b`)
	require.ErrorContains(t, d.migrate(d.db+"&search_path=typo"), "no schema of the search_path typo exists")
	for schema, parameter := range map[string]string{"a": "&search_path=a", "b": "&options=-c%20search_path%3Db"} {
		require.NoError(t, d.migrate(d.db+parameter))
		require.Equal(t, schema, d.schemaOfCommands(d.db+parameter))
	}
	require.ErrorContains(t, d.migrate(d.db), "schemas a and b both")
	require.Equal(t, "a b", d.installations())
}

func TestAClashEndsTheStartBeforeAnyChange(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shopsTables)
	webhook, posts := alertWebhook(t)
	cfg := d.config(d.db + "&search_path=public")
	cfg.AlertWebhook = webhook
	s, err := New(cfg, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	err = s.Run(t.Context())
	require.ErrorContains(t, err, "schema public has table alerts, table notifications, table orders,")
	require.ErrorContains(t, err, "create an empty schema")
	require.EqualValues(t, 1, posts.Load())
	require.Equal(t, "alerts notifications orders outbox", d.namesInPublic())
}

func TestAnUpgradeReplacesNoFunctionOfTheShop(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.exec(`DELETE FROM goose_notify WHERE version_id >= 7; DROP TRIGGER end_replaced_sendings ON dlq_audit; DROP FUNCTION end_replaced_sendings;
		CREATE FUNCTION end_replaced_sendings() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$`)
	err := s.prepare(t.Context())
	require.ErrorContains(t, err, "has function end_replaced_sendings")
	require.ErrorContains(t, err, "rename yours")
}

func TestARoleWithoutRightsIsToldWhatItNeeds(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shopsTables)
	_, owner := d.newRole()
	d.exec(remedy(t, d.migrate(owner), "CREATE SCHEMA"))
	require.NoError(t, d.migrate(owner))
	_, stranger := d.newRole()
	require.ErrorContains(t, d.migrate(stranger), "may not use schema mailproof")
}

// The role of the tests is named mailproof.
func TestTheSchemaHidesNoTableFromARoleOfItsName(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, `CREATE TABLE orders (id int)`)
	d.setSearchPath(`"$user", public`)
	require.ErrorContains(t, d.migrate(d.db), "would hide table public.orders")
}

func TestLeftoversOfAFailedStartAreNamed(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"orders", "notifications"} {
		d := newDatabase(t, `CREATE TABLE `+table+` (id int); INSERT INTO `+table+` VALUES (1)`)
		require.ErrorContains(t, d.migrateUnchecked(), "already exists")
		d.exec(remedy(t, d.migrate(d.db), "BEGIN;"))
		require.Equal(t, table, d.namesInPublic())
		require.NoError(t, d.migrate(d.db))
		require.Equal(t, "mailproof", d.installations())
	}
}

func TestTheTablesOfNotifydAreNoLeftovers(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, `CREATE TABLE orders (id int)`)
	cfg := config.Config{Settings: wiring.Settings{DatabaseURL: d.db, Pool: 4}}
	require.NoError(t, notifyd.Migrate(t.Context(), cfg, slog.New(slog.DiscardHandler)))
	require.ErrorContains(t, d.migrate(d.db), "rename yours")
}
