package main

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

// BenchmarkReceiptBehindReminders times receipts from their POST to the mail server, which takes 20 ms for each email:
// first in an idle service, and then while 500,000 reminders are due, or as many as REMINDERS says. It also compares the
// reminders' throughput with that of a backlog of other requests. Run it with -benchtime 1x.
func BenchmarkReceiptBehindReminders(b *testing.B) {
	reminders, err := strconv.Atoi(cmp.Or(os.Getenv("REMINDERS"), "500000"))
	require.NoError(b, err)
	others := min(4000, reminders/10)
	dir := b.TempDir()
	out, err := exec.CommandContext(b.Context(), "go", "build", "-o", dir, ".", "../monolithd").CombinedOutput()
	require.NoError(b, err, string(out))
	for _, service := range []string{"notifyd", "monolithd"} {
		b.Run(service, func(b *testing.B) {
			s := startReceiptShop(b, filepath.Join(dir, service))
			s.timeReceipts("warm-up")
			idle := s.timeReceipts("idle")

			s.addBacklog("other", others, false)
			s.awaitSent(others / 10)
			baseline := s.throughput(func() { s.awaitSent(others / 2) })
			s.awaitEmpty()

			s.addBacklog("reminder", reminders, true)
			s.awaitSent(others / 10)
			var behind []time.Duration
			rate := s.throughput(func() { behind = s.timeReceipts("behind") })
			require.True(b, s.hasBacklog(), "the reminders ran out: raise REMINDERS")

			usual := idle[len(idle)/2]
			slowest := slices.Max(behind)
			b.ReportMetric(1000*usual.Seconds(), "idle-ms")
			b.ReportMetric(1000*behind[len(behind)/2].Seconds(), "behind-ms")
			b.ReportMetric(1000*slowest.Seconds(), "slowest-ms")
			b.ReportMetric(rate, "reminders/s")
			b.ReportMetric(rate/baseline, "of-other-requests")
			require.LessOrEqual(b, slowest, max(2*usual, time.Second), "idle %s, behind the reminders %s", idle, behind)
		})
	}
}

// receiptShop is one running service.
type receiptShop struct {
	b    *testing.B
	pool *pgxpool.Pool
	mail *smtp.Server
	url  string
}

func startReceiptShop(b *testing.B, program string) receiptShop {
	database := servers.NewDatabase(b)
	pool, err := pgxpool.New(b.Context(), database)
	require.NoError(b, err)
	b.Cleanup(pool.Close)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	addr := listener.Addr().String()
	require.NoError(b, listener.Close())
	slow := smtp.On(smtp.StageDot, smtp.Delay).For(20 * time.Millisecond).Rule()
	_, mail := startMeasured(b, program, slow, []string{"DATABASE_URL=" + database, "HTTP_ADDR=" + addr})
	waitUntil(b, func() bool {
		response, err := http.Get("http://" + addr + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	}, "the service is ready")
	return receiptShop{b: b, pool: pool, mail: mail, url: "http://" + addr + "/notifications"}
}

// timeReceipts requests one receipt after the other, and returns their times in ascending order.
func (s receiptShop) timeReceipts(prefix string) (times []time.Duration) {
	const receipts = 20
	for i := range receipts {
		key := fmt.Sprint(prefix, i)
		body := fmt.Sprintf(`{"key":%q,"to":"%[1]s@example.test","template":"scan"}`, key)
		began := time.Now()
		response, err := http.Post(s.url, "application/json", strings.NewReader(body))
		require.NoError(s.b, err)
		require.NoError(s.b, response.Body.Close())
		require.Equal(s.b, http.StatusCreated, response.StatusCode)
		waitUntil(s.b, func() bool { return s.mail.Verdict("request:"+key).Copies > 0 }, "the receipt arrives")
		times = append(times, time.Since(began))
		time.Sleep(200 * time.Millisecond)
	}
	slices.Sort(times)
	return times
}

// addBacklog stores copies of the first receipt that fall due together.
func (s receiptShop) addBacklog(prefix string, count int, scheduled bool) {
	_, err := s.pool.Exec(s.b.Context(), `
INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, send_after, scheduled)
SELECT gen_random_uuid(), 'request:' || $1 || i, '', 'request:' || $1 || i, type, channel, $1 || i || '@mail' || i % 5 || '.test', payload,
  'PENDING', 1, attempt_limit, now(), $3
FROM notifications, generate_series(1, $2::int) i WHERE dedupe_key = 'request:idle0'`, prefix, count, scheduled)
	require.NoError(s.b, err)
	_, err = s.pool.Exec(s.b.Context(), `ANALYZE notifications`)
	require.NoError(s.b, err)
}

func (s receiptShop) awaitSent(more int) {
	want := s.mail.Totals().Stored + int64(more)
	waitUntil(s.b, func() bool { return s.mail.Totals().Stored >= want }, "emails are sent")
}

func (s receiptShop) awaitEmpty() {
	waitUntil(s.b, func() bool { return !s.hasBacklog() }, "the backlog is sent")
}

func (s receiptShop) hasBacklog() (has bool) {
	const sql = `SELECT EXISTS (SELECT FROM notifications WHERE type = 'TRANSACTIONAL' AND status IN ('PENDING', 'FAILED'))`
	require.NoError(s.b, s.pool.QueryRow(s.b.Context(), sql).Scan(&has))
	return has
}

// throughput returns the emails per second while during runs.
func (s receiptShop) throughput(during func()) float64 {
	began := time.Now()
	before := s.mail.Totals().Stored
	during()
	return float64(s.mail.Totals().Stored-before) / time.Since(began).Seconds()
}

// waitUntil polls often, because the time until done is measured.
func waitUntil(b *testing.B, done func() bool, what string) {
	const limit = 10 * time.Minute
	for began := time.Now(); !done(); time.Sleep(5 * time.Millisecond) {
		require.Less(b, time.Since(began), limit, what)
	}
}
