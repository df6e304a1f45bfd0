package monolith

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
)

var allLanguages = flag.Bool("all-languages", false, `also test examples/sql, which "make sql-examples" installs`)

// sqlExample runs an example's refund, and returns "true", "false" or the SQLSTATE of the error that it passed on.
type sqlExample func(t *testing.T, login *pgx.ConnConfig, order, customer, amount string) string

func goExample(t *testing.T, login *pgx.ConnConfig, order, customer, amount string) string {
	db := stdlib.OpenDB(*login)
	defer func() { require.NoError(t, db.Close()) }()
	isStored, err := refundOrder(t.Context(), db, order, customer, amount)
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.Code
	}
	require.NoError(t, err)
	return fmt.Sprint(isStored)
}

func programExample(folder, program string, args ...string) sqlExample {
	return func(t *testing.T, login *pgx.ConnConfig, order, customer, amount string) string {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Args = append(cmd.Args, order, customer, amount)
		cmd.Dir = filepath.Join("../../examples/sql", folder)
		cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "PGHOST="+login.Host, fmt.Sprint("PGPORT=", login.Port),
			"PGDATABASE="+login.Database, "PGUSER="+login.User, "PGPASSWORD="+login.Password)
		cmd.Stderr = t.Output()
		answer, err := cmd.Output()
		require.NoError(t, err, "%s", answer)
		return strings.TrimSpace(string(answer))
	}
}

func TestSQLExamplesOfTheManual(t *testing.T) {
	t.Parallel()
	examples := map[string]sqlExample{"go": goExample}
	if *allLanguages {
		examples["python"] = programExample("python", "venv/bin/python", "main.py")
		examples["php"] = programExample("php", "php", "main.php")
		examples["java"] = programExample("java", "java", "-cp", "target/classes:target/dependency/*", "Main")
	}
	for language, refund := range examples {
		t.Run(language, func(t *testing.T) { testSQLExample(t, refund) })
	}
}

func testSQLExample(t *testing.T, refund sqlExample) {
	const customer, amount = "anna@example.test", `15 € for "Anna's" \ <show>`
	templates := resetTemplate(t)
	text := `{{define "subject"}}{{.amount}}{{end}}{{define "body"}}Refunded.{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(templates, "refund.en.txt"), []byte(text), 0o600))
	s := startShop(t, map[string]string{"TEMPLATES": templates})

	role := s.newRole()
	s.grantAsTheManual(role)
	s.exec(`ALTER ROLE ` + role + ` LOGIN PASSWORD 'secret';
		CREATE TABLE public.refunds (id text PRIMARY KEY); GRANT INSERT ON public.refunds TO ` + role)
	login, err := pgx.ParseConfig(s.db)
	require.NoError(t, err)
	login.User = role
	login.Password = "secret"
	delete(login.RuntimeParams, "search_path")
	refunds := func() int { return one[int](s, `SELECT count(*) FROM public.refunds`) }
	reminder := func() string {
		return one[string](s, `SELECT status FROM notifications WHERE dedupe_key = 'request:reminder-42'`)
	}
	s.exec(`SELECT request_email($1)`, resetJSON("reminder-42", `,"send_after":"2090-01-01T00:00:00Z"`))

	// The commit fails only if the row and the request are in one transaction.
	s.exec(`CREATE FUNCTION public.refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF mailproof.email_status('refund-42') IS NOT NULL THEN RAISE SQLSTATE 'SH001'; END IF;
			RETURN NULL;
		END $$;
		CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON public.refunds INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.refuse()`)
	require.Equal(t, "SH001", refund(t, login, "42", customer, amount), "a rollback")
	s.sendAnother()
	require.Zero(t, s.copiesOfRequest("refund-42"))
	require.Zero(t, refunds())
	require.Equal(t, "PENDING", reminder())
	s.exec(`DROP TRIGGER refuse ON public.refunds`)

	require.Equal(t, "true", refund(t, login, "42", customer, amount), "a commit")
	s.awaitState("request:refund-42", "SENT")
	require.Equal(t, 1, refunds())
	require.Equal(t, "CANCELLED", reminder())

	require.Equal(t, "true", refund(t, login, "42", customer, amount), "a repeat")

	s.exec(`DELETE FROM public.refunds`)
	require.Equal(t, "false", refund(t, login, "42", customer, "16 EUR"), "a conflict")
	require.Equal(t, "MP400", refund(t, login, "43", "nobody", amount), "an invalid request")
	require.Zero(t, refunds(), "a refused request takes the shop's row with it")

	s.sendAnother()
	var received []string
	for _, attempt := range s.mail.Ledger() {
		if attempt.Recipient == customer {
			received = append(received, attempt.Subject)
		}
	}
	require.Equal(t, []string{amount}, received)
}
