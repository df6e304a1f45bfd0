//go:build postfix

package postfixtest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/internal/testwait"
)

var servers = teststack.Shared{Spec: infra.Spec{RabbitNodes: 1}}

// prepareServers makes room in Postgres for all services, and a virtual host for each event.
func prepareServers(t *testing.T) {
	stack := servers.Stack(t)
	query(t, stack.Postgres().URL("postgres"), "ALTER SYSTEM SET max_connections = 1500", pgx.RowTo[int])
	require.NoError(t, stack.Postgres().Restart(t.Context()))
	var names []string
	for _, e := range events {
		names = append(names, e.name)
	}
	require.NoError(t, stack.RabbitMQ().CreateVhost(t.Context(), names...))
}

func query[T any](t *testing.T, url, sql string, scan pgx.RowToFunc[T]) []T {
	conn, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	rows, _ := conn.Query(t.Context(), sql) // the next line returns its error
	values, err := pgx.CollectRows(rows, scan)
	require.NoError(t, err)
	return values
}

// service is a process of notifyd or monolithd. It is told only addresses, a login and its template.
type service struct {
	t        *testing.T
	program  string
	settings map[string]string // without the program's prefix
	ca       *authority
	url      string
	database string
	process  *exec.Cmd
}

const template = `{{define "subject"}}Your receipt{{end}}{{define "body"}}Thank you.{{end}}`

func newService(t *testing.T, program, name, smtpAddr string, ca *authority) *service {
	templates, httpAddr := t.TempDir(), newAddr()
	require.NoError(t, os.WriteFile(filepath.Join(templates, "receipt.en.txt"), []byte(template), 0o644))
	s := &service{t: t, program: program, ca: ca, url: "http://" + httpAddr, database: servers.EmptyDatabase(t) + "&search_path=mailproof"}
	s.settings = map[string]string{
		"DATABASE_URL": s.database, "HTTP_ADDR": httpAddr, "HTTP_AUTH": "loopback", "TEMPLATES": templates, "MAIL_FROM": "tickets@example.test",
		"SMTP_ADDR": smtpAddr, "SMTP_TLS": "starttls", "SMTP_USER": user, "SMTP_PASSWORD": oldPassword,
	}
	if program == "notifyd" {
		stack := servers.Stack(t)
		require.NoError(t, stack.Kafka().CreateTopic(t.Context(), name, 1))
		require.NoError(t, stack.Kafka().CreateTopic(t.Context(), name+".mail", 1))
		s.settings["AMQP_URLS"] = strings.Join(stack.RabbitMQ().URLs(name), ",")
		s.settings["KAFKA_BROKERS"] = strings.Join(stack.Kafka().Brokers(), ",")
		s.settings["KAFKA_TOPIC"] = name
		s.settings["KAFKA_GROUP"] = name
		s.settings["MAIL_EVENTS_TOPIC"] = name + ".mail"
		out, err := s.command("migrate").CombinedOutput()
		require.NoError(t, err, string(out))
	}
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *service) command(args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(root, s.program), args...)
	cmd.Env = []string{"SSL_CERT_FILE=" + s.ca.file}
	for name, value := range s.settings {
		cmd.Env = append(cmd.Env, strings.ToUpper(s.program)+"_"+name+"="+value)
	}
	return cmd
}

var client = &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// start returns when the service is ready.
func (s *service) start() {
	log, err := os.OpenFile(filepath.Join(s.t.ArtifactDir(), s.program+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	require.NoError(s.t, err)
	s.process = s.command()
	s.process.Stdout, s.process.Stderr = log, log
	require.NoError(s.t, s.process.Start())
	require.NoError(s.t, log.Close())
	testwait.UntilNoError(s.t, func() error {
		response, err := client.Get(s.url + "/readyz")
		if err != nil {
			return err
		}
		return success(response)
	}, "%s is ready; its log is %s", s.program, log.Name())
}

func (s *service) stop() {
	require.NoError(s.t, s.process.Process.Signal(syscall.SIGTERM))
	require.NoError(s.t, s.process.Wait())
}

// request asks for an email, and repeats that while the service restarts. The email is not urgent, so that
// the alert urgent-waiting cannot stand in for that of an outage.
func (s *service) request(key, recipient string) error {
	body := fmt.Sprintf(`{"key": %q, "to": %q, "template": "receipt"}`, key, recipient)
	for first := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		response, err := client.Post(s.url+"/notifications", "application/json", strings.NewReader(body))
		if err == nil {
			err = success(response)
		}
		if err == nil || time.Since(first) > time.Minute {
			return err
		}
	}
}

// success closes a response, and returns an error unless its status is 2xx.
func success(response *http.Response) error {
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	return err
}

func (s *service) unfinished() int {
	return query(s.t, s.database, `SELECT count(*) FROM notifications WHERE status NOT IN ('SENT', 'DEAD')`, pgx.RowTo[int])[0]
}

// failures are by recipient.
func (s *service) failures() map[string][]failure {
	const sql = `SELECT n.recipient, f.ended_at, f.number, f.counted, f.reply
		FROM failed_attempts f JOIN notifications n ON n.id = f.notification_id ORDER BY f.position`
	failures := map[string][]failure{}
	for _, f := range query(s.t, s.database, sql, pgx.RowToStructByPos[failure]) {
		failures[f.Recipient] = append(failures[f.Recipient], f)
	}
	return failures
}

func (s *service) alerts() []alert {
	return query(s.t, s.database, `SELECT kind, created_at, details FROM alerts ORDER BY id`, pgx.RowToStructByPos[alert])
}
