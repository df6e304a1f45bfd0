package postfixlog

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	netmail "net/mail"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	deliverytables "mailproof/system/delivery/migrations"
	"mailproof/system/outbox"
	"mailproof/system/outcome/bounce"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/pgsession"
	"mailproof/system/render"
	"mailproof/system/testkit/explaintest"
	"mailproof/system/wiring/migrations"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}, Migrate: func(ctx context.Context, url string) error {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	if err := deliverytables.Up(ctx, pool); err != nil {
		return err
	}
	if err := outbox.Migrate(ctx, url); err != nil {
		return err
	}
	return migrations.Up(ctx, pool)
}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

// shop is a database whose tickets are sent at most once, and whose other emails at least once.
type shop struct {
	Config
	t        testing.TB
	signer   *bounce.Service
	render   func(delivery.Row) ([]byte, error)
	woken    atomic.Int64
	lines    []string          // of the log
	queueIDs map[string]string // by key
}

func newShop(t testing.TB) *shop {
	pool, err := pgsession.Pool(t.Context(), servers.NewDatabase(t), "reader", 4, 0)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	s := &shop{t: t, signer: &bounce.Service{DB: pool}, queueIDs: map[string]string{}}
	s.Config = Config{Options: Options{Complete: true}, Messages: s, Timeout: 10 * time.Minute, Retention: retention, Log: slog.New(slog.DiscardHandler), Out: io.Discard}
	s.Config = s.on(pool)
	require.NoError(t, s.signer.Load(t.Context()))
	renderer, err := render.NewRenderer(render.RendererConfig{From: "shop@shop.test"})
	require.NoError(t, err)
	s.render = s.signer.Renderer(renderer.Render)
	return s
}

func (s *shop) on(pool *pgxpool.Pool) Config {
	cfg := s.Config
	cfg.DB = pool
	cfg.Store = delivery.New(pool, delivery.Config{
		Lease: time.Hour, MaxAttempts: 3, RetryDelays: []time.Duration{time.Hour}, Events: "mail.events",
		Policies: map[contract.MailType]delivery.Policy{contract.Transactional: delivery.AtLeastOnce},
	})
	return cfg
}

func (s *shop) Publish(_ context.Context, messages ...amqp.Message) error {
	s.woken.Add(int64(len(messages)))
	return nil
}

func (s *shop) exec(sql string, args ...any) {
	_, err := s.DB.Exec(s.t.Context(), sql, args...)
	require.NoError(s.t, err)
}

func (s *shop) count(from string) (n int) {
	require.NoError(s.t, s.DB.QueryRow(s.t.Context(), "SELECT count(*) FROM "+from).Scan(&n))
	return n
}

func (s *shop) row(key string) delivery.Row {
	row, err := s.Store.ByKey(s.t.Context(), key)
	require.NoError(s.t, err)
	return row
}

// claim returns a SENDING row with its email.
func (s *shop) claim(key string) delivery.Row {
	ctx := s.t.Context()
	made, err := s.Store.Intake().Insert(ctx, []delivery.NewRow{{
		DedupeKey: key, BookingID: key, EventID: key, Type: contract.TicketConfirmation, Channel: contract.Email, Recipient: strings.ReplaceAll(key, ":", ".") + "@Example.test", Generation: 1,
	}})
	require.NoError(s.t, err)
	claim, err := s.Store.Attempts().Claim(ctx, made[0].ID, uuid.New())
	require.NoError(s.t, err)
	raw, err := s.render(*claim.Row)
	require.NoError(s.t, err)
	_, err = s.Store.Attempts().StoreRendered(ctx, claim.Row.ID, claim.Row.Token, raw)
	require.NoError(s.t, err)
	return s.row(key)
}

// deliver claims an email, and logs that Postfix accepted it.
func (s *shop) deliver(key string) delivery.Row {
	row := s.claim(key)
	message, err := netmail.ReadMessage(bytes.NewReader(row.Rendered))
	require.NoError(s.t, err)
	reference, _ := localPart(message.Header.Get("Message-ID"))
	s.queueIDs[key] = fmt.Sprint("A", len(s.lines))
	s.lines = append(s.lines, append(acceptedSession(s.queueIDs[key], reference), "qmgr[3]: "+s.queueIDs[key]+": removed")...)
	return row
}

func (s *shop) confirm(row delivery.Row) {
	_, err := s.Store.Attempts().Accepted(s.t.Context(), row.ID, row.Token, cmp.Or(s.queueIDs[row.DedupeKey], "B1"))
	require.NoError(s.t, err)
}

func (s *shop) loseReply(row delivery.Row) {
	_, err := s.Store.Attempts().Ambiguous(s.t.Context(), row.ID, row.Token, "no reply")
	require.NoError(s.t, err)
	s.exec(`INSERT INTO alerts (kind, dedupe_key, incident, details) VALUES ('mail-unknown', $1, $2, '')`, row.DedupeKey, fmt.Sprint(row.Token))
}

// incident leaves the emails "arrived" and "missing" UNKNOWN.
func (s *shop) incident() *shop {
	s.confirm(s.deliver("earlier"))
	s.loseReply(s.deliver("arrived"))
	s.loseReply(s.claim("missing"))
	s.confirm(s.deliver("later"))
	return s
}

func textOf(lines []string) string { return usualPrefix + strings.Join(lines, "\n"+usualPrefix) + "\n" }

// read returns the output for a log.
func (s *shop) read(log string) string {
	var out strings.Builder
	cfg := s.Config
	cfg.Out = &out
	require.NoError(s.t, Run(s.t.Context(), cfg, strings.NewReader(log)))
	return out.String()
}

func (s *shop) requireStates(arrived, missing delivery.Status) {
	s.t.Helper()
	require.Equal(s.t, []delivery.Status{arrived, missing}, []delivery.Status{s.row("arrived").Status, s.row("missing").Status})
}

func TestEachOptionChangesOnlyWhatItAllows(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	log, events := textOf(s.lines), s.count("outbox")

	s.Options = Options{Complete: true, DryRun: true}
	out := s.read(log)
	require.Contains(t, out, "arrived would become SENT")
	require.Contains(t, out, "missing would be sent again")
	s.Options = Options{Key: "missing"}
	require.Regexp(t, "missing stays UNKNOWN: .*--complete", s.read(log))
	s.requireStates(delivery.Unknown, delivery.Unknown)
	require.Equal(t, 2, s.count("alerts WHERE resolved_at IS NULL"))

	s.Options = Options{}
	s.read(log)
	s.requireStates(delivery.Sent, delivery.Unknown)
	require.Equal(t, events+1, s.count("outbox"))

	s.Options = Options{Complete: true}
	require.Contains(t, s.read(log), "0 accepted, 1 never accepted, 0 still UNKNOWN")
	s.read(log)
	s.requireStates(delivery.Sent, delivery.Pending)
	require.EqualValues(t, 1, s.woken.Load())
	require.Zero(t, s.count("alerts WHERE resolved_at IS NULL"))
}

func TestAnOldLogSaysNothingOfANewAttempt(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	log := textOf(s.lines)
	s.read(log)
	claim, err := s.Store.Attempts().Claim(t.Context(), s.row("missing").ID, uuid.New())
	require.NoError(t, err)
	s.loseReply(*claim.Row)
	s.confirm(s.deliver("latest"))
	require.Contains(t, s.read(log), "missing stays UNKNOWN: the log lacks latest")
}

func TestAnEmailThatAlwaysBreaksItsSessionWaitsForItsNextAttempt(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	s.exec(`UPDATE notifications SET attempts = 20`)
	r := newResolver(s.Config, windowOf(usualPrefix, s.lines))
	// A periodic round gives up on a slow statement.
	testwait.UntilNoError(t, func() error { return r.round(t.Context(), periodic) }, "a round succeeds")
	s.requireStates(delivery.Sent, delivery.Unknown)
	require.NoError(t, r.round(t.Context(), atEnd))
	s.requireStates(delivery.Sent, delivery.Pending)
}

func TestOnlyAnUnresolvedAttemptIsSettledBeforeItsRetry(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	waiting, deferred := s.deliver("waiting"), s.deliver("deferred")
	s.deliver("killed")
	s.exec(`UPDATE notifications SET type = 'TRANSACTIONAL'`)
	s.loseReply(waiting)
	require.Equal(t, delivery.Failed, s.row("waiting").Status)
	_, err := s.Store.Attempts().Transient(t.Context(), deferred.ID, deferred.Token, delivery.Refusal{Err: "451"})
	require.NoError(t, err)

	s.read(textOf(s.lines))
	require.Equal(t, delivery.Sent, s.row("waiting").Status)
	require.True(t, s.row("killed").LateAccepted)
	require.Equal(t, delivery.Failed, s.row("deferred").Status)
}

func TestWhatTheRowsSayAboutAbsence(t *testing.T) {
	t.Parallel()
	const (
		ofMissing = `UPDATE notifications SET %s WHERE dedupe_key = 'missing'`
		ofOther   = `UPDATE notifications SET %s WHERE dedupe_key = 'other'`
	)
	for change, want := range map[string]delivery.Status{
		fmt.Sprintf(ofMissing, "cancel_requested = true"):                      delivery.Cancelled,
		fmt.Sprintf(ofMissing, "provider_token = token"):                       delivery.Unknown,
		fmt.Sprintf(ofMissing, "created_at = '2000-01-01'"):                    delivery.Unknown,
		fmt.Sprintf(ofMissing, "channel = 'SMS'"):                              delivery.Unknown,
		fmt.Sprintf(ofMissing, "discarded_at = now()"):                         delivery.Unknown,
		`UPDATE notification_mails SET mail = E'\r\nMessage-ID: <old@a>'`:      delivery.Unknown,
		fmt.Sprintf(ofOther, "recipient = 'not@logged'"):                       delivery.Unknown,
		fmt.Sprintf(ofOther, "recipient = 'not@logged', provider_token = 1"):   delivery.Pending,
		fmt.Sprintf(ofOther, "recipient = 'not@logged', provider_msg_id = ''"): delivery.Pending,
		fmt.Sprintf(ofOther, "created_at = '2000-01-01'"):                      delivery.Pending,
	} {
		s := newShop(t)
		s.confirm(s.deliver("earlier"))
		missing := s.claim("missing")
		s.confirm(s.deliver("other"))
		s.loseReply(missing)
		s.confirm(s.deliver("later"))
		s.exec(change)
		out := s.read(textOf(s.lines))
		require.Equal(t, want, s.row("missing").Status, "%s\n%s", change, out)
	}
}

func TestARowWithoutAQueueIDIsNoBoundary(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	s.exec(`UPDATE notifications SET provider_msg_id = $1 WHERE dedupe_key = 'later'`, s.signer.Reference(s.row("later")))
	require.Contains(t, s.read(textOf(s.lines)), "missing stays UNKNOWN: no later email")
	s.confirm(s.deliver("latest"))
	require.Contains(t, s.read(textOf(s.lines)), "missing is sent again")
}

func TestOnlyARequestsKeyNeedsNoProofOfItsAge(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.exec(`INSERT INTO notification_requests (dedupe_key, digest) VALUES ('request:a', sha256(''))`)
	for _, key := range []string{"request:a", "request:a:resend:1", "request:of-an-event", "ticket"} {
		s.loseReply(s.deliver(key))
	}
	s.exec(`UPDATE notifications SET status = 'FAILED', next_attempt_at = now() WHERE dedupe_key = 'ticket'`)
	out := s.read(strings.ReplaceAll(textOf(s.lines), usualPrefix, prefixAt(time.Now().Add(-30*day))))
	require.Contains(t, out, "request:a is SENT")
	require.Regexp(t, "ticket stays FAILED: .*"+mayBeOlder, out)
	require.Contains(t, out, "1 accepted, 0 never accepted, 2 still UNKNOWN")
}

func TestEmailsAreDecidedBeforeTheirLinesLeaveTheWindow(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	s.windowSize = 12
	s.read(textOf(slices.Concat(s.lines, slices.Repeat(acceptedSession("B1", "another"), 30))))
	s.requireStates(delivery.Sent, delivery.Pending)
}

func TestAnOpenInputIsDecidedAfterAnOutageOfPostgres(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	var dials atomic.Int64
	config := s.DB.Config()
	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if dials.Add(1) <= 2 {
			return nil, syscall.ECONNREFUSED
		}
		return dial(ctx, network, addr)
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	log, tail := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- Run(ctx, s.on(pool), log) }()
	_, err = io.WriteString(tail, textOf(s.lines))
	require.NoError(t, err)
	testwait.Until(t, func() bool { return len(ended) > 0 || s.count("alerts WHERE resolved_at IS NULL") == 0 }, "the alerts end")
	stop()
	require.NoError(t, <-ended)
	require.NoError(t, tail.Close())
	s.requireStates(delivery.Sent, delivery.Pending)
}

func TestBadInputIsNamedOrSkipped(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	require.ErrorIs(t, Run(t.Context(), s.Config, strings.NewReader("\xfd7zXZ\x00")), errNoPostfix)
	require.ErrorIs(t, Run(t.Context(), s.Config, iotest.ErrReader(syscall.EISDIR)), syscall.EISDIR)
	s.read(strings.Repeat("x", 1<<20) + "\n" + strings.ReplaceAll(textOf(s.lines), "\n", "\r\n"))
	s.requireStates(delivery.Sent, delivery.Pending)

	s.Key = "misspelt"
	require.ErrorContains(t, Run(t.Context(), s.Config, strings.NewReader("")), "misspelt")
	s.exec("DROP TABLE bounce_key")
	require.ErrorContains(t, Run(t.Context(), s.Config, strings.NewReader("")), "bounce_key")
}

// fill stores emails that were claimed a millisecond apart. state is an SQL expression of the email's number i.
func (s *shop) fill(rows int, state string) {
	s.exec(`
INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit,
  token, unsettled, provider_msg_id, first_claimed_at, sent_at, changed_at)
SELECT lpad(to_hex(i), 32, '0')::uuid, i, '', i, 'MARKETING', 'EMAIL', i || '@example.test', '{}', state, 1, 3,
  1, (state <> 'PENDING')::int, upper(lpad(to_hex(i), 11, '0')), at, CASE WHEN state = 'SENT' THEN at END, at
FROM generate_series(1, $1) AS i, LATERAL (SELECT now() - interval '1 ms' * ($1 - i) AS at, `+state+` AS state) AS r`, rows)
	s.exec("ANALYZE")
}

func TestNoStatementScansTheTable(t *testing.T) {
	t.Parallel()
	rows := explaintest.Rows(t, 10_000)
	s := newShop(t)
	s.fill(rows, `CASE WHEN i % 2 = 0 THEN 'SENT' ELSE 'PENDING' END`)
	middle := s.row(fmt.Sprint(rows / 2)).ChangedAt
	tx, err := s.DB.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	e := explaintest.New(t, tx, "outcome/postfixlog", rows)
	e.Explain("postfix_unresolved", sqlUnresolved, runningFor)
	e.Explain("postfix_running", sqlRunning)
	e.Explain("postfix_last_before", sqlLastBefore, middle)
	e.Explain("postfix_first_claimed_after", sqlFirstClaimedAfter, middle)
	e.Explain("postfix_sent_within", sqlSentWithin, middle, middle.Add(20*time.Millisecond))
	e.Explain("postfix_sent_around", sqlSentAround, middle)
	e.Explain("postfix_last_sent", sqlLastSent, 0*time.Second, time.Hour, time.Hour)
	e.Check(func(string) int64 { return 50 })
}
