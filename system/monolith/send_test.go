package monolith

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	deliverytables "mailproof/system/delivery/migrations"
	"mailproof/system/delivery/retention"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/send"
	"mailproof/system/testkit/roundtrips"
)

// reset is the email that [shop.request] asks for.
func reset(key string) send.Email {
	return send.Email{Key: key, To: key + "@example.test", Template: "reset", Data: map[string]any{"code": "42"}}
}

// startSending starts a shop with the template "reset", which only a notification wakes.
func startSending(t *testing.T, rules ...smtp.Builder) *shop {
	t.Helper()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "POLL": "1h"}, rules...)
	s.awaitListening()
	return s
}

// begin opens a transaction as another service does: on a connection without any setting of monolithd.
func begin(t *testing.T, url string, level pgx.TxIsoLevel) pgx.Tx {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	tx, err := conn.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: level})
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `SELECT`) // takes the snapshot
	require.NoError(t, err)
	return tx
}

func (s *shop) begin() pgx.Tx { return begin(s.t, s.db, pgx.ReadCommitted) }

// commit fails the test if tx was aborted.
func (s *shop) commit(tx pgx.Tx) {
	s.t.Helper()
	require.NoError(s.t, tx.Commit(s.t.Context()))
	require.NoError(s.t, tx.Conn().Close(s.t.Context()))
}

// send requests the emails in one transaction, and commits it.
func (s *shop) send(all ...send.Email) {
	s.t.Helper()
	tx := s.begin()
	for _, e := range all {
		require.NoError(s.t, send.Request(s.t.Context(), tx, e))
	}
	s.commit(tx)
}

func (s *shop) cancelIn(tx pgx.Tx, key string, want send.Outcome) pgx.Tx {
	s.t.Helper()
	got, err := send.Cancel(s.t.Context(), tx, key)
	require.NoError(s.t, err)
	require.Equal(s.t, want, got)
	return tx
}

// sendAnother shows that monolithd works, and has looked at what was committed before.
func (s *shop) sendAnother() {
	s.t.Helper()
	key := uuid.New().String()
	s.send(reset(key))
	s.awaitState("request:"+key, "SENT")
}

func (s *shop) copiesOfRequest(key string) int { return s.mail.Verdict("request:" + key).Copies }

// awaitAlerts returns the details of the newest one.
func (s *shop) awaitAlerts(kind, subject string, want int) string {
	s.t.Helper()
	const from = ` FROM alerts WHERE kind = $1 AND dedupe_key = $2`
	s.eventually(fmt.Sprint(want, " alerts ", kind, " of ", subject), func() bool { return one[int](s, `SELECT count(*)`+from, kind, subject) == want })
	return one[string](s, `SELECT details`+from+` ORDER BY id DESC LIMIT 1`, kind, subject)
}

// whileLocked runs a call that has to wait for another transaction, and calls end once it does.
func (s *shop) whileLocked(waiter pgx.Tx, call, end func() error) error {
	s.t.Helper()
	pid := waiter.Conn().PgConn().PID()
	result := make(chan error, 1)
	go func() { result <- call() }()
	s.eventually("it waits", func() bool { return one[bool](s, `SELECT pg_blocking_pids($1) <> '{}'`, pid) })
	require.NoError(s.t, end())
	return <-result
}

func requireSerializationFailure(t *testing.T, err error) {
	t.Helper()
	pg, ok := errors.AsType[*pgconn.PgError](err)
	require.True(t, ok, "the error is %v", err)
	require.Equal(t, "40001", pg.Code)
}

func TestSendExampleOfTheManual(t *testing.T) {
	t.Parallel()
	templates := t.TempDir()
	text := `{{define "subject"}}Your refund{{end}}{{define "body"}}We have refunded {{.amount}}.{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(templates, "refund.en.txt"), []byte(text), 0o600))
	s := startShop(t, map[string]string{"TEMPLATES": templates, "POLL": "1h"})
	s.awaitListening()
	s.exec(`CREATE TABLE refunds (id text PRIMARY KEY, revoked boolean)`)
	db, err := pgxpool.New(t.Context(), s.db)
	require.NoError(t, err)
	defer db.Close()

	for range 2 {
		require.NoError(t, refund(t.Context(), db, "r1", "ann@example.test", "15 EUR"))
		s.awaitState("request:refund-r1", "SENT")
	}
	require.ErrorIs(t, refund(t.Context(), db, "r1", "ann@example.test", "16 EUR"), send.ErrConflict)
	receipt, err := revoke(t.Context(), db, "r1")
	require.NoError(t, err)
	require.Equal(t, send.TooLate, receipt)
	require.Len(t, s.mail.Ledger(), 1)
	sent, _ := s.mail.Mail(s.mail.Ledger()[0].ID)
	require.Contains(t, string(sent), "We have refunded 15 EUR.")
}

func TestSendWakesMonolithdThatHasABroker(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "POLL": "1h", "AMQP_URLS": silent(t)})
	s.awaitListening()
	s.sendAnother()
}

func TestSendRolledBackDoesNothing(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	later := reset("later")
	later.SendAfter = time.Now().Add(time.Hour)
	s.send(later)
	s.sendAnother()
	require.Zero(t, s.copiesOfRequest("later"))

	tx := s.begin()
	require.NoError(t, send.Request(t.Context(), tx, reset("undone")))
	s.cancelIn(tx, "later", send.Cancelled)
	s.cancelIn(tx, "unknown", send.Cancelled)
	require.NoError(t, tx.Rollback(t.Context()))

	s.exec(`UPDATE notifications SET send_after = now() WHERE dedupe_key = 'request:later'`)
	s.send(reset("unknown"))
	s.awaitState("request:later", "SENT")
	s.awaitState("request:unknown", "SENT")
	require.Zero(t, s.copiesOfRequest("undone"))
	s.request("undone", `,"urgent":true`, http.StatusCreated)
}

func TestSendSharesItsKeysWithPOST(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": imageTemplate(t)})
	const more = ordinaryFields + `,"urgent":true,"locale":"en","send_after":"2020-01-01T01:00:00+01:00","expires_at":"2099-01-01T00:00:00Z"`
	same := func(key string) send.Email {
		return send.Email{
			Key: key, To: key + "@example.test", Template: "reset", Locale: "en", Urgent: true,
			Data: struct {
				Code int `json:"code"`
			}{42},
			Name: "Zoë Zeller", ReplyTo: "Help <help@shop.test>",
			SendAfter: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), ExpiresAt: time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC),
			Attachments: []send.Attachment{{Filename: "qr.png", Content: []byte("PNG"), ContentID: "qr"}},
		}
	}
	s.request("posted", more, http.StatusCreated)
	s.send(same("posted"), same("sent"), same("sent"))
	s.request("sent", more, http.StatusOK)
	s.request("sent", ordinaryFields, http.StatusConflict)
	for _, key := range []string{"posted", "sent"} {
		s.awaitState("request:"+key, "SENT")
		other := same(key)
		other.Attachments[0].Content = []byte("GIF")
		tx := s.begin()
		require.ErrorIs(t, send.Request(t.Context(), tx, other), send.ErrConflict)
		s.commit(tx)
	}
	require.Len(t, s.mail.Ledger(), 2)
	for _, row := range s.mail.Ledger() {
		sent, _ := s.mail.Mail(row.ID)
		require.Contains(t, string(sent), "qr.png")
		require.Contains(t, string(sent), "help@shop.test")
	}
}

func TestSendErrorsLeaveTheTransactionUsable(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	tx := s.begin()
	require.NoError(t, send.Request(t.Context(), tx, reset("before")))
	for name, spoil := range map[string]func(*send.Email){
		"no key":              func(e *send.Email) { e.Key = "" },
		"no recipient":        func(e *send.Email) { e.To = "" },
		"not UTF-8":           func(e *send.Email) { e.To = "a\xff@example.test" },
		"data not UTF-8":      func(e *send.Email) { e.Data = map[string]string{"code": "Jos\xe9"} },
		"no address":          func(e *send.Email) { e.To = "ann" },
		"a name as address":   func(e *send.Email) { e.To = "Ann <ann@example.test>" },
		"no reply address":    func(e *send.Email) { e.ReplyTo = "nobody" },
		"no template":         func(e *send.Email) { e.Template = "" },
		"a list as data":      func(e *send.Email) { e.Data = []int{1} },
		"no JSON":             func(e *send.Email) { e.Data = func() {} },
		"a NUL":               func(e *send.Email) { e.Data = map[string]string{"code": "\x00"} },
		"an empty attachment": func(e *send.Email) { e.Attachments = []send.Attachment{{Filename: "a.pdf"}} },
		"expired":             func(e *send.Email) { e.ExpiresAt = time.Now().Add(-time.Hour) },
	} {
		e := reset("free")
		spoil(&e)
		require.ErrorIs(t, send.Request(t.Context(), tx, e), send.ErrInvalid, name)
	}
	_, err := send.Cancel(t.Context(), tx, "no key")
	require.ErrorIs(t, err, send.ErrInvalid)
	require.NoError(t, send.Request(t.Context(), tx, reset("free")))
	s.commit(tx)
	s.awaitState("request:before", "SENT")
	s.awaitState("request:free", "SENT")
}

func TestSendOrdersTransactionsWithOneKey(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	ctx := t.Context()
	race := func(key string, level pgx.TxIsoLevel, isUrgent bool, end func(pgx.Tx, context.Context) error) error {
		first := s.begin()
		require.NoError(t, send.Request(ctx, first, reset(key)))
		second := begin(t, s.db, level)
		e := reset(key)
		e.Urgent = isUrgent
		err := s.whileLocked(second, func() error { return send.Request(ctx, second, e) }, func() error { return end(first, ctx) })
		s.commit(second)
		s.awaitState("request:"+key, "SENT")
		return err
	}
	require.NoError(t, race("same", pgx.ReadCommitted, false, pgx.Tx.Commit))
	require.ErrorIs(t, race("other", pgx.ReadCommitted, true, pgx.Tx.Commit), send.ErrConflict)
	require.NoError(t, race("undone", pgx.ReadCommitted, true, pgx.Tx.Rollback))
	requireSerializationFailure(t, race("snapshot", pgx.RepeatableRead, false, pgx.Tx.Commit))
	require.Len(t, s.mail.Ledger(), 4)
}

func TestSendLosesToACancellationBeforeItsCommit(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	ctx := t.Context()
	s.commit(s.cancelIn(s.begin(), "before", send.Cancelled))
	s.send(reset("before"))

	tx := s.begin()
	require.NoError(t, send.Request(ctx, tx, reset("together")))
	s.commit(s.cancelIn(tx, "together", send.Cancelled))

	cancelling := s.cancelIn(s.begin(), "open", send.Cancelled)
	tx = s.begin()
	require.NoError(t, s.whileLocked(tx, func() error { return send.Request(ctx, tx, reset("open")) }, func() error { return cancelling.Commit(ctx) }))
	s.commit(tx)

	tx = begin(t, s.db, pgx.RepeatableRead)
	s.commit(s.cancelIn(s.begin(), "unseen", send.Cancelled))
	requireSerializationFailure(t, send.Request(ctx, tx, reset("unseen")))
	s.commit(tx)

	tx = s.begin()
	require.NoError(t, send.Request(ctx, tx, reset("during")))
	status, answer := s.call("POST", "/notifications/during/cancel", "")
	require.Equal(t, http.StatusAccepted, status, answer)
	s.commit(tx)

	for _, key := range []string{"before", "together", "open", "unseen", "during"} {
		s.awaitState("request:"+key, "CANCELLED")
	}
	s.sendAnother()
	require.Len(t, s.mail.Ledger(), 1)
}

func TestSendCancelsDuringAnAttempt(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "RETRY_DELAYS": "1h"},
		smtp.On(smtp.StageDot, smtp.HoldUntilReleased), smtp.On(smtp.StageDot, smtp.Reply).Code(451).To("refused@*"),
		smtp.On(smtp.StageStored, smtp.Drop).To("lost@*"))
	for _, c := range []struct {
		key, recorded, end string
		outcome            send.Outcome
	}{
		{"accepted", "SENT", "SENT", send.TooLate},
		{"refused", "FAILED", "CANCELLED", send.Cancelled},
		{"lost", "FAILED", "UNKNOWN", send.Undecided},
	} {
		s.send(reset(c.key))
		hold, err := s.mail.AwaitHold(t.Context(), func(h smtp.Hold) bool { return strings.HasPrefix(h.Recipient, c.key) })
		require.NoError(t, err)
		tx := s.cancelIn(s.begin(), c.key, send.Undecided)
		s.mail.Release(hold.ID)
		s.awaitState("request:"+c.key, c.recorded) // the open transaction does not keep the worker waiting
		s.commit(tx)
		s.awaitState("request:"+c.key, c.end)
		s.commit(s.cancelIn(s.begin(), c.key, c.outcome))
	}
	s.awaitAlerts("mail-unknown", "request:lost", 1)
}

// A cancellation locks no EXPIRED row, so only the key can order it and an operator's copy.
func TestSendCancelsOrMeetsAnOperatorsCopy(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	s.send(reset("ann"), reset("bob"))
	s.exec(`UPDATE notifications SET status = 'EXPIRED'`)
	s.operate(func(ctx context.Context, o Operator) {
		sendAgain := func(key string) error {
			_, err := o.Dead().SendAgain(ctx, dlq.Request{Key: key, Actor: "anna", Why: "a test"})
			return err
		}

		oldSnapshot := begin(t, s.db, pgx.RepeatableRead)
		require.NoError(t, sendAgain("request:ann"))
		_, err := send.Cancel(ctx, oldSnapshot, "ann")
		requireSerializationFailure(t, err)

		open := s.cancelIn(s.begin(), "bob", send.Cancelled)
		copied := make(chan error, 1)
		go func() { copied <- sendAgain("request:bob") }()
		s.eventually("send-again waits or has ended", func() bool {
			const isBlocking = `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE $1 = ANY(pg_blocking_pids(pid)))`
			return len(copied) > 0 || one[bool](s, isBlocking, open.Conn().PgConn().PID())
		})
		s.commit(open)
		require.ErrorContains(t, <-copied, "it is cancelled")
	})
}

// The snapshot shows a waiting email, which was sent since.
func TestSendDoesNotCancelFromAnOldSnapshot(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	s.send(reset("ann"))
	tx := begin(t, s.db, pgx.RepeatableRead)
	s.run().awaitState("request:ann", "SENT")
	_, err := send.Cancel(t.Context(), tx, "ann")
	requireSerializationFailure(t, err)
	s.commit(s.cancelIn(begin(t, s.db, pgx.RepeatableRead), "ann", send.TooLate))
}

func TestSendFromALongTransactionIsNotMissed(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	tx := begin(t, s.db, pgx.RepeatableRead)
	brief := reset("brief")
	brief.ExpiresAt = time.Now().Add(time.Minute)
	require.NoError(t, send.Request(t.Context(), tx, reset("long")))
	require.NoError(t, send.Request(t.Context(), tx, brief))
	_, err := tx.Exec(t.Context(), `UPDATE notifications SET created_at = created_at - interval '1 hour',
		send_after = send_after - interval '1 hour', expires_at = expires_at - interval '1 hour'`)
	require.NoError(t, err)
	s.sendAnother()
	s.commit(tx)
	s.awaitState("request:long", "SENT")
	s.awaitAlerts("mail-expired", "request:brief", 1)
	require.Zero(t, s.copiesOfRequest("brief"))
}

// The locked rows are more than a window of the workers.
func TestSendOpenCancellationsStopNobody(t *testing.T) {
	t.Parallel()
	const locked = 500
	s := newShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	var all []send.Email
	for i := range locked {
		all = append(all, reset(fmt.Sprint("k", i)))
	}
	s.send(all...)
	s.exec(`UPDATE notifications SET attempt_limit = 5 WHERE id IN (SELECT id FROM notifications LIMIT $1)`, locked/2)
	tx := s.begin()
	for _, e := range all {
		s.cancelIn(tx, e.Key, send.Cancelled)
	}
	s.run().sendAnother()
	require.Len(t, s.mail.Ledger(), 1)
	require.NoError(t, tx.Rollback(t.Context()))
	s.eventually("all are sent", func() bool { return len(s.mail.Ledger()) == locked+1 })
}

// A suppression stops only marketing, and an erasure only what was requested before it.
func TestSendToASuppressedOrErasedRecipient(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	s.send(reset("ann"))
	ann, err := retention.NewPerson([]string{"ann@example.test"})
	require.NoError(t, err)
	s.operate(func(ctx context.Context, o Operator) {
		_, err := o.Erase(ctx, ann, false)
		require.NoError(t, err)
	})
	s.run().send(reset("ann"))
	require.Equal(t, "CANCELLED {}", one[string](s, `SELECT status || ' ' || recipient || payload::text FROM notifications`))

	again := reset("again")
	again.To = "ann@example.test"
	s.send(again)
	s.awaitState("request:again", "SENT")
	require.Len(t, s.mail.Ledger(), 1)
}

func TestSendRefusesADatabaseWithoutMonolithd(t *testing.T) {
	t.Parallel()
	ofNotifyd := servers.EmptyDatabase(t)
	pool, err := pgxpool.New(t.Context(), ofNotifyd)
	require.NoError(t, err)
	defer pool.Close()
	require.NoError(t, deliverytables.Up(t.Context(), pool))
	earlier := newShop(t, nil)
	earlier.exec(`DROP FUNCTION request_prepared`)
	failed := newShop(t, nil)
	failed.exec(`DROP TABLE email_reservations`)
	for url, advice := range map[string]string{
		servers.EmptyDatabase(t): "MONOLITHD_DATABASE_URL", ofNotifyd: "MONOLITHD_DATABASE_URL", earlier.db: "upgrade", failed.db: "has not finished",
	} {
		tx := begin(t, url, pgx.ReadCommitted)
		err := send.Request(t.Context(), tx, reset("ann"))
		require.ErrorIs(t, err, send.ErrNoMonolithd)
		require.ErrorContains(t, err, advice)
		_, err = send.Cancel(t.Context(), tx, "ann")
		require.ErrorIs(t, err, send.ErrNoMonolithd)
		require.NoError(t, tx.Commit(t.Context()))
	}
}

// The service has the rights that the manual names, and a table "notifications" in a schema of its own.
func TestSendWithAnotherRoleAndSearchPath(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	s.exec(`CREATE SCHEMA own; CREATE TABLE own.notifications ()`)
	role := s.newRole()
	s.grantAsTheManual(role)
	s.send(reset("sent"), reset("unknown"))
	s.awaitState("request:sent", "SENT")
	s.awaitState("request:unknown", "SENT")
	s.exec(`UPDATE notifications SET status = 'UNKNOWN', sent_at = NULL WHERE dedupe_key = 'request:unknown'`)

	tx := s.begin()
	_, err := tx.Exec(t.Context(), `SET search_path = own; SET ROLE `+role)
	require.NoError(t, err)
	file := reset("file")
	file.Attachments = []send.Attachment{{Filename: "a.pdf", Content: []byte("%PDF-")}}
	s.cancelIn(tx, "early", send.Cancelled)
	for _, e := range []send.Email{file, reset("early"), reset("sent"), reset("stopped")} {
		require.NoError(t, send.Request(t.Context(), tx, e))
	}
	s.cancelIn(tx, "stopped", send.Cancelled)
	s.cancelIn(tx, "sent", send.TooLate)
	s.cancelIn(tx, "unknown", send.Undecided)
	s.replaceIn(tx, reminder("moved", time.Hour), send.Requested)
	_, err = send.CancelReference(t.Context(), tx, "order-1")
	require.NoError(t, err)
	_, err = send.Status(t.Context(), tx, "moved")
	require.NoError(t, err)
	var path string
	require.NoError(t, tx.QueryRow(t.Context(), `SHOW search_path`).Scan(&path))
	require.Equal(t, "own", path)
	s.commit(tx)
	s.awaitState("request:file", "SENT")
}

// Behind a transaction pooler, a service may use any of these modes of pgx.
func TestSendWithoutPreparedStatements(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	for _, mode := range []string{"cache_describe", "describe_exec", "exec", "simple_protocol"} {
		tx := begin(t, s.db+"&default_query_exec_mode="+mode, pgx.ReadCommitted)
		e := reset(mode)
		e.ExpiresAt = time.Now().Add(time.Hour)
		e.Attachments = []send.Attachment{{Filename: "a.pdf", Content: []byte("%PDF-\x00\xff")}}
		s.cancelIn(tx, mode+"-early", send.Cancelled)
		for _, e := range []send.Email{e, e, reset(mode + "-early")} {
			require.NoError(t, send.Request(t.Context(), tx, e), mode)
		}
		s.commit(tx)
		s.awaitState("request:"+mode, "SENT")
	}
	require.Equal(t, 4, one[int](s, `SELECT count(*) FROM notification_attachments WHERE content = $1`, []byte("%PDF-\x00\xff")))
}

func TestSendRequestsAllOrNone(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	s.send(reset("ann"))
	other, malformed, file := reset("ann"), reset("dan"), reset("eve")
	other.Urgent = true
	malformed.To = "dan"
	file.Attachments = []send.Attachment{{Filename: "a.pdf", Content: []byte("a")}, {Filename: "b.pdf", Content: []byte("b")}}
	tx := s.begin()
	require.ErrorIs(t, send.RequestEach(t.Context(), tx, []send.Email{reset("bob"), other}), send.ErrConflict)
	require.ErrorIs(t, send.RequestEach(t.Context(), tx, []send.Email{reset("bob"), malformed}), send.ErrInvalid)
	require.ErrorIs(t, send.RequestEach(t.Context(), tx, []send.Email{reset("bob"), reset("bob")}), send.ErrInvalid)
	require.NoError(t, send.RequestEach(t.Context(), tx, nil))
	require.NoError(t, send.RequestEach(t.Context(), tx, []send.Email{reset("cat"), reset("ann"), file}))
	s.commit(tx)
	s.awaitState("request:cat", "SENT")
	s.awaitState("request:eve", "SENT")
	require.Equal(t, "ann cat eve", one[string](s, `SELECT string_agg(substr(dedupe_key, 9), ' ' ORDER BY dedupe_key) FROM notification_requests`))
	require.Equal(t, "a.pdf a b.pdf b", one[string](s, `SELECT string_agg(filename || ' ' || convert_from(content, 'UTF8'), ' ' ORDER BY position) FROM notification_attachments`))
}

func TestSendStatusIsThatOfGET(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	e := reset("ann")
	e.Reference = "order-1"
	s.send(e)
	s.awaitState("request:ann", "SENT")
	tx := s.begin()
	state, err := send.Status(t.Context(), tx, "ann")
	require.NoError(t, err)
	_, got := s.call("GET", "/notifications/ann", "")
	require.Equal(t, []any{"SENT", "order-1", "transactional", 1}, []any{state.Status, state.Reference, state.Lane, state.Attempts})
	require.Equal(t, got["sent_at"], state.SentAt.Format(time.RFC3339Nano))
	require.Equal(t, got, one[map[string]any](s, `SELECT email_status('ann')`))
	_, err = send.Status(t.Context(), tx, "nobody")
	require.ErrorIs(t, err, send.ErrNotFound)
}

// The table is tiny when its plans are made, and each call reads or fails.
func TestSendCostsTheSameThroughoutATransaction(t *testing.T) {
	t.Parallel()
	const calls = 400
	s := newShop(t, nil)
	s.send(reset("first"))
	s.exec(`VACUUM ANALYZE`)
	tx := s.begin()
	usage := func() (rows, locks, kilobytes int) {
		require.NoError(t, tx.QueryRow(t.Context(), `SELECT
			(SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relname ~ '^(notification|cancel)'),
			(SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid()),
			(SELECT sum(total_bytes) / 1024 FROM pg_backend_memory_contexts)::integer`).Scan(&rows, &locks, &kilobytes))
		return rows, locks, kilobytes
	}
	work := func(from, to int) {
		for i := from; i < to; i++ {
			e := reset(fmt.Sprint("k", i))
			e.Reference = e.Key
			require.NoError(t, send.Request(t.Context(), tx, e))
			require.NoError(t, send.Request(t.Context(), tx, reset("first")))
			e.Urgent = true
			require.ErrorIs(t, send.Request(t.Context(), tx, e), send.ErrConflict)
			s.replaceIn(tx, e, send.Replaced)
			_, err := send.Status(t.Context(), tx, e.Key)
			require.NoError(t, err)
			_, err = send.CancelReference(t.Context(), tx, e.Reference)
			require.NoError(t, err)
			s.cancelIn(tx, e.Key, send.Cancelled)
		}
	}
	work(0, 10)
	rowsBefore, locksBefore, kilobytesBefore := usage()
	work(10, 10+calls)
	rows, locks, kilobytes := usage()
	require.Less(t, rows-rowsBefore, 100*calls)
	require.Less(t, locks-locksBefore, 5)
	require.Less(t, kilobytes-kilobytesBefore, 2*calls)
}

func TestSendTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	pool, trips := roundtrips.Pool(t, s.db)
	tx, err := pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	var before int
	for _, key := range []string{"prepares", "counts"} {
		before = trips.Count()
		e := reset(key)
		e.Attachments = []send.Attachment{{Filename: "a.pdf", Content: []byte("a")}}
		require.NoError(t, send.Request(t.Context(), tx, e))
		s.cancelIn(tx, key, send.Cancelled)
	}
	require.Equal(t, 2, trips.Count()-before)
}
