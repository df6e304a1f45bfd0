package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/fakes/smtp"
	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/notifyd"
	"mailproof/system/notifyd/config"
	"mailproof/system/wiring"
)

// The tests run the binary as a process against a real Postgres, RabbitMQ and
// Kafka, which the first test starts, and the fake mail server.
var servers = teststack.Shared{Spec: infra.Spec{RabbitNodes: 1}, Migrate: func(ctx context.Context, url string) error {
	return notifyd.Migrate(ctx, config.Config{Settings: wiring.Settings{DatabaseURL: url, Pool: 4}}, slog.New(slog.DiscardHandler))
}}

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // they wait far more than they compute
	os.Exit(servers.Run(m))
}

// binaries by their build tag; "" is the release build.
var binaries = map[string]*struct {
	sync.Mutex
	path string
}{"": {}, "failpoint": {}}

// binary builds notifyd once for each tag.
func binary(t *testing.T, tag string) string {
	t.Helper()
	b := binaries[tag]
	b.Lock()
	defer b.Unlock()
	if b.path != "" {
		return b.path
	}
	path := filepath.Join(servers.Dir(t), "notifyd-"+tag)
	args := append(append([]string{"build", "-ldflags=-w"}, raceFlags()...), "-tags", tag, "-o", path, ".")
	build := exec.CommandContext(t.Context(), "go", args...)
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))
	b.path = path
	return path
}

// place is a database, virtual host and topic of one test, and a mail server.
type place struct {
	t     *testing.T
	mail  *smtp.Server
	pool  *pgxpool.Pool
	vhost string
	topic string
	kafka *kgo.Client
	env   map[string]string
}

// vhosts are virtual hosts that no test has used.
var vhosts struct {
	sync.Mutex
	made  int
	fresh []string
}

// newVhost returns one of them. Each call of the broker's tool makes as many as there are
// and one: many cost little more than one, but a broker that has many restarts more slowly,
// and the first test restarts it.
func newVhost(t *testing.T) string {
	t.Helper()
	vhosts.Lock()
	defer vhosts.Unlock()
	if len(vhosts.fresh) == 0 {
		names := make([]string, vhosts.made+1)
		for i := range names {
			names[i] = fmt.Sprintf("notifyd%d", vhosts.made+i)
		}
		require.NoError(t, servers.Stack(t).RabbitMQ().CreateVhost(t.Context(), names...))
		vhosts.made, vhosts.fresh = vhosts.made+len(names), names
	}
	name := vhosts.fresh[0]
	vhosts.fresh = vhosts.fresh[1:]
	// Idle quorum queues need CPU time too. On a busy machine, those of all tests would starve the broker.
	t.Cleanup(func() { require.NoError(t, servers.Stack(t).RabbitMQ().DeleteVhost(context.Background(), name)) })
	return name
}

// newPlace has the tables.
func newPlace(t *testing.T, opt smtp.Options) *place {
	t.Helper()
	return newPlaceOn(t, servers.NewDatabase(t), opt)
}

func newPlaceOn(t *testing.T, database string, opt smtp.Options) *place {
	t.Helper()
	stack, name, ctx := servers.Stack(t), newVhost(t), t.Context()
	require.NoError(t, stack.Kafka().CreateTopic(ctx, name, 2))
	require.NoError(t, stack.Kafka().CreateTopic(ctx, name+".mail", 1))
	server, err := smtp.Start(opt)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	pool, err := pgxpool.New(ctx, database)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	producer, err := kgo.NewClient(kgo.SeedBrokers(stack.Kafka().Brokers()...), kgo.DefaultProduceTopic(name))
	require.NoError(t, err)
	t.Cleanup(producer.Close)
	return &place{
		t: t, mail: server, pool: pool, vhost: name, topic: name, kafka: producer,
		env: map[string]string{
			"NOTIFYD_DATABASE_URL":          database,
			"NOTIFYD_AMQP_URLS":             strings.Join(stack.RabbitMQ().URLs(name), ","),
			"NOTIFYD_KAFKA_BROKERS":         strings.Join(stack.Kafka().Brokers(), ","),
			"NOTIFYD_KAFKA_TOPIC":           name,
			"NOTIFYD_KAFKA_GROUP":           name,
			"NOTIFYD_MAIL_EVENTS_TOPIC":     name + ".mail",
			"NOTIFYD_KAFKA_SESSION_TIMEOUT": "6s",
			"NOTIFYD_UNSUBSCRIBE_URL":       "https://example.test/unsubscribe",
			"NOTIFYD_SMTP_ADDR":             server.Addr(),
			"NOTIFYD_MAIL_FROM":             "tickets@example.test",
			"NOTIFYD_HTTP_AUTH":             "loopback",
			"NOTIFYD_WEBHOOK_ADDR":          "127.0.0.1:0",
			"NOTIFYD_RETRY_DELAYS":          "200ms,400ms,800ms",
			// Off: no test here needs the net, and none may be saved by it.
			"NOTIFYD_SWEEPER":      "off",
			"NOTIFYD_DLQ_INTERVAL": "1h",
		},
	}
}

// process is one running notifyd.
type process struct {
	t    *testing.T
	cmd  *exec.Cmd
	addr string
	exit chan error

	mu    sync.Mutex
	lines []map[string]any
	done  bool
}

func (p *place) command(tag string, extra map[string]string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary(p.t, tag), args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GORACE=atexit_sleep_ms=0"}
	for _, vars := range []map[string]string{p.env, extra} {
		for k, v := range vars {
			cmd.Env = append(cmd.Env, k+"="+v)
		}
	}
	return cmd
}

func (p *place) migrate() {
	p.t.Helper()
	out, err := p.command("", nil, "migrate").CombinedOutput()
	require.NoError(p.t, err, string(out))
}

// launch starts notifyd; nobody waits for it to be ready.
func (p *place) launch(tag string, extra map[string]string) *process {
	p.t.Helper()
	cmd := p.command(tag, extra)
	stdout, err := cmd.StdoutPipe()
	require.NoError(p.t, err)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(p.t, cmd.Start())
	n := &process{t: p.t, cmd: cmd, exit: make(chan error, 1)}
	go n.read(stdout)
	p.t.Cleanup(func() {
		n.kill()
		if strings.Contains(stderr.String(), "DATA RACE") {
			p.t.Errorf("notifyd has a data race:\n%s", stderr.String())
		}
		if p.t.Failed() {
			p.t.Logf("notifyd %d said:\n%s\n%s", cmd.Process.Pid, n.text(), stderr.String())
		}
	})
	return n
}

// start starts notifyd and waits until its whole path is up.
func (p *place) start(extra map[string]string) *process {
	p.t.Helper()
	n := p.launch("", extra)
	n.await("ready")
	return n
}

func (n *process) read(stdout io.Reader) {
	lines := bufio.NewScanner(stdout)
	for lines.Scan() {
		var line map[string]any
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			line = map[string]any{"msg": "NOT JSON: " + lines.Text()}
		}
		n.mu.Lock()
		n.lines = append(n.lines, line)
		n.mu.Unlock()
	}
	err := n.cmd.Wait()
	n.mu.Lock()
	n.done = true
	n.mu.Unlock()
	n.exit <- err
}

func (n *process) await(msg string) (line map[string]any) {
	n.t.Helper()
	testwait.Until(n.t, func() bool {
		n.mu.Lock()
		lines, done := n.lines, n.done
		n.mu.Unlock()
		for _, line = range lines {
			if line["msg"] == msg {
				return true
			}
		}
		require.False(n.t, done, "notifyd ended without logging %q", msg)
		return false
	}, "notifyd logs %q", msg)
	return line
}

func (n *process) text() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var sb strings.Builder
	for _, l := range n.lines {
		b, _ := json.Marshal(l)
		sb.Write(b)
		sb.WriteByte('\n')
	}
	return sb.String()
}

func (n *process) ended() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.done
}

// kill ends it with SIGKILL; an ended one is left alone.
func (n *process) kill() {
	if !n.ended() {
		_ = n.cmd.Process.Kill()
		n.awaitExit()
	}
}

func (n *process) awaitExit() error {
	n.t.Helper()
	testwait.Until(n.t, n.ended, "notifyd ends")
	err := <-n.exit
	n.exit <- err
	return err
}

func (n *process) killedItself() bool {
	var exit *exec.ExitError
	return errors.As(n.awaitExit(), &exit) && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
}

func (n *process) get(path string) (int, string) {
	n.t.Helper()
	if n.addr == "" {
		n.addr = n.await("listening")["addr"].(string)
	}
	resp, err := http.Get("http://" + n.addr + path)
	require.NoError(n.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(n.t, err)
	return resp.StatusCode, string(body)
}

// produce writes events and returns when Kafka has them.
func (p *place) produce(events ...contract.Event) {
	p.t.Helper()
	for _, e := range events {
		value, err := json.Marshal(e)
		require.NoError(p.t, err)
		p.produceRaw(e.BookingID, value)
	}
}

func (p *place) produceRaw(key string, value []byte) {
	p.t.Helper()
	err := p.kafka.ProduceSync(p.t.Context(), &kgo.Record{Key: []byte(key), Value: value}).FirstErr()
	require.NoError(p.t, err)
}

func (p *place) confirmed(booking string) contract.Event {
	return contract.Event{
		EventID: uuid.NewV7().String(), EventType: contract.BookingConfirmed, Version: 1, OccurredAt: time.Now(),
		BookingID: booking, Generation: 1, DedupeKey: contract.TicketKey(booking, 1),
		Data: contract.EventData{Recipient: booking + "@example.test", Name: "Anna", Event: "Concert", Seats: []string{"A1"}},
	}
}

// state is the row of a key as the database has it.
type state struct {
	Status       string
	Attempts     int
	DLQPublished bool
	Error        string
}

func (p *place) awaitState(key, status string) state {
	p.t.Helper()
	var s state
	p.eventually(fmt.Sprintf("%s is %s", key, status), func() (bool, string) {
		err := p.pool.QueryRow(p.t.Context(), `SELECT status, attempts, dlq_published_at IS NOT NULL, coalesce(last_error, '')
			FROM notifications WHERE dedupe_key = $1`, key).Scan(&s.Status, &s.Attempts, &s.DLQPublished, &s.Error)
		if err != nil {
			return false, err.Error()
		}
		return s.Status == status, fmt.Sprintf("%+v", s)
	})
	return s
}

func (p *place) count(sql string, args ...any) int {
	p.t.Helper()
	var n int
	require.NoError(p.t, p.pool.QueryRow(p.t.Context(), sql, args...).Scan(&n))
	return n
}

// eventually is [testwait.UntilNoError] for a check that also returns what it has seen.
func (p *place) eventually(what string, check func() (ok bool, seen string)) {
	p.t.Helper()
	testwait.UntilNoError(p.t, func() error {
		if ok, seen := check(); !ok {
			return errors.New(seen)
		}
		return nil
	}, "%s", what)
}

// queues by their names, all from one moment.
func (p *place) queues() map[string]infra.Queue {
	p.t.Helper()
	list, err := servers.Stack(p.t).RabbitMQ().Queues(p.t.Context(), p.vhost)
	require.NoError(p.t, err)
	queues := map[string]infra.Queue{}
	for _, q := range list {
		queues[q.Name] = q
	}
	return queues
}

// awaitEmpty waits until no message is left but n dead letters: in a retry
// queue "messages" counts those on their way, which ready and unacked do not.
func (p *place) awaitEmpty(deadLetters int) {
	p.t.Helper()
	p.eventually("the queues are empty", func() (bool, string) {
		for _, q := range p.queues() {
			want := 0
			if q.Name == contract.QueueDLQ {
				want = deadLetters
			}
			if q.Messages != want {
				return false, fmt.Sprintf("%+v", q)
			}
		}
		return true, ""
	})
}
