package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
	"mailproof/system/intake/campaign"
)

func reader(i int) string { return fmt.Sprintf("reader%d@example.test", i) }

func offers(from, to int) string {
	var sb strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&sb, `{"to":%q,"data":{"headline":"Half price","text":"Tonight.","link":"https://example.test/x"}}`+"\n", reader(i))
	}
	return sb.String()
}

// sendRaw returns what the command prints.
func (p *place) sendRaw(id string, body string, args ...string) string {
	p.t.Helper()
	cmd := p.command("", nil, append([]string{"campaign", "send", id, "--template", "offer"}, args...)...)
	var out, stderr bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(body), &out, &stderr
	require.NoError(p.t, cmd.Run(), stderr.String())
	require.NotContains(p.t, stderr.String(), "@example.test")
	return out.String()
}

func (p *place) send(id string, body string, args ...string) campaign.Receipt {
	p.t.Helper()
	var r campaign.Receipt
	require.NoError(p.t, json.Unmarshal([]byte(p.sendRaw(id, body, args...)), &r))
	return r
}

func (p *place) campaign(verb, id string) campaign.State {
	p.t.Helper()
	var s campaign.State
	p.dlq(&s, "campaign", verb, id)
	return s
}

func (p *place) awaitIdle(id string, states ...string) campaign.State {
	p.t.Helper()
	var last map[string]int64
	p.eventually("campaign "+id+" is idle", func() (bool, string) {
		last = map[string]int64{}
		rows, err := p.pool.Query(p.t.Context(), `SELECT lower(status), count(*) FROM notifications WHERE campaign_id = $1 GROUP BY 1`, id)
		require.NoError(p.t, err)
		for rows.Next() {
			var status string
			var n int64
			require.NoError(p.t, rows.Scan(&status, &n))
			last[status] = n
		}
		require.NoError(p.t, rows.Err())
		for _, s := range states {
			delete(last, s)
		}
		return len(last) == 0, fmt.Sprint(last)
	})
	return p.campaign("show", id)
}

func (p *place) requireOneEach(id string, mails int) {
	p.t.Helper()
	for i := range mails {
		require.Equal(p.t, 1, p.mail.Verdict(contract.CampaignKey(id, reader(i))).Copies, reader(i))
	}
}

func TestCampaignIsFinishedByTheSweeper(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	const mails = 20
	cmd := p.command("failpoint", map[string]string{"FAILPOINTS": "campaign.after-insert=kill"}, "campaign", "send", "spring", "--template", "offer")
	cmd.Stdin = strings.NewReader(offers(0, mails))
	require.ErrorContains(t, cmd.Run(), "killed")
	require.Equal(t, mails, p.count(`SELECT count(*) FROM notifications WHERE published_at IS NULL`))
	p.start(map[string]string{"NOTIFYD_SWEEPER": "on", "NOTIFYD_SWEEPER_INTERVAL": "200ms", "NOTIFYD_SWEEPER_GRACE": "500ms"})
	p.awaitIdle("spring", "sent")
	p.requireOneEach("spring", mails)
}

// purge empties a queue, and returns how many messages it had.
func (p *place) purge(queue string) int {
	p.t.Helper()
	url, _, _ := strings.Cut(p.env["NOTIFYD_AMQP_URLS"], ",")
	conn, err := amqp091.Dial(url)
	require.NoError(p.t, err)
	defer func() { require.NoError(p.t, conn.Close()) }()
	ch, err := conn.Channel()
	require.NoError(p.t, err)
	messages, err := ch.QueuePurge(queue, false)
	require.NoError(p.t, err)
	return messages
}

func TestCampaignArrivesWholeAfterItsQueueWasPurged(t *testing.T) {
	t.Parallel()
	const mails = 20
	for name, repair := range map[string]func(*place){
		"by the sweeper": func(p *place) {
			p.start(map[string]string{"NOTIFYD_SWEEPER": "on", "NOTIFYD_SWEEPER_INTERVAL": "200ms", "NOTIFYD_SWEEPER_GRACE": "500ms"})
		},
		"by a repeated upload": func(p *place) {
			require.Equal(p.t, mails, p.send("spring", offers(0, mails)).Known)
			p.start(map[string]string{"NOTIFYD_SWEEPER": "off"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPlace(t, smtp.Options{})
			p.send("spring", offers(0, mails))
			require.Zero(t, p.count(`SELECT count(*) FROM notifications WHERE published_at IS NOT NULL`))
			require.Positive(t, p.purge(contract.QueueChunks))
			repair(p)
			p.awaitIdle("spring", "sent")
			p.requireOneEach("spring", mails)
		})
	}
}

// OB-11: what waits past its time is not sent. One alert tells of the campaign.
func TestCampaignExpires(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.start(map[string]string{"NOTIFYD_MARKETING_RATE": "20", "NOTIFYD_SWEEPER": "on", "NOTIFYD_SWEEPER_INTERVAL": "500ms"})
	const mails = 300 // fifteen seconds of work
	expires := time.Now().Add(time.Hour).Truncate(time.Second)
	p.send("spring", offers(0, mails), "--expires-at", expires.Format(time.RFC3339))
	require.Equal(t, mails, p.count(`SELECT count(*) FROM notifications WHERE expires_at = $1`, expires))
	p.awaitState(contract.CampaignKey("spring", reader(0)), "SENT")
	// The hour passes. Rows that a worker has in hand are left out: to wait for them could deadlock.
	_, err := p.pool.Exec(t.Context(), `UPDATE notifications SET expires_at = clock_timestamp()
		WHERE id IN (SELECT id FROM notifications WHERE status = 'PENDING' FOR UPDATE SKIP LOCKED)`)
	require.NoError(t, err)
	s := p.awaitIdle("spring", "sent", "expired")
	require.EqualValues(t, mails, s.Total)
	require.GreaterOrEqual(t, s.Counts["expired"], int64(1))
	require.Zero(t, p.count(`SELECT count(*) FROM notifications WHERE first_claimed_at > expires_at`))
	copies := 0
	for i := range mails {
		copies += p.mail.Verdict(contract.CampaignKey("spring", reader(i))).Copies
	}
	require.EqualValues(t, s.Counts["sent"], copies)
	p.eventually("the alert is raised", func() (bool, string) {
		n := p.count(`SELECT count(*) FROM alerts WHERE kind = 'mail-expired' AND dedupe_key = 'campaign:spring'`)
		return n == 1, fmt.Sprint(n)
	})
	require.Equal(t, 1, p.count(`SELECT count(*) FROM alerts`))
	p.awaitEmpty(0)
}

// Emails for later wait in their rows. Each gets one message, when it is due, and no
// sweeper helps.
func TestScheduledCampaignCostsOneMessagePerEmail(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	const mails = 600 // more than one round publishes
	after := time.Now().Add(8 * time.Second)
	p.send("spring", offers(0, mails), "--send-after", after.Format(time.RFC3339Nano))
	p.awaitIdle("spring", "sent")
	require.Zero(t, p.count(`SELECT count(*) FROM notifications WHERE first_claimed_at < send_after`))
	p.awaitEmpty(0)
	_, metrics := n.get("/metrics")
	delivered := regexp.MustCompile(`notifyd_deliveries_total{lane="marketing",redelivered="false"} (\d+)`).FindStringSubmatch(metrics)
	// A busy machine makes the mail server slow, so some emails may be postponed. Those that wait in a retry queue get a
	// new message. Those that stay in their lane keep their message, and the log shows the shortest wait for them.
	log := n.text()
	postponed := strings.Count(log, `"error":"postponed: `)
	stayed := len(regexp.MustCompile(`"error":"postponed: .*"wait":"1µs"`).FindAllString(log, -1))
	require.Equal(t, fmt.Sprint(mails+postponed-stayed), delivered[1], "messages that reached a worker")
	p.requireOneEach("spring", mails)
}

func TestCampaignCommandNamesTheLine(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	file := filepath.Join(t.TempDir(), "recipients.ndjson")
	require.NoError(t, os.WriteFile(file, []byte(offers(0, 3)+`{"to":"anna"}`+"\n"+offers(3, 5)), 0o600))
	cmd := p.command("", nil, "campaign", "send", "spring", "--template", "offer", "--file", file)
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	require.Error(t, cmd.Run())
	require.Contains(t, stderr.String(), "line 4")
	require.NotContains(t, stderr.String(), "anna")
	var r campaign.Receipt
	require.NoError(t, json.Unmarshal(out.Bytes(), &r))
	require.Equal(t, campaign.Receipt{Campaign: "spring"}, r)
}

func TestCampaignFlagsDecideTheColumnsInDoubt(t *testing.T) {
	t.Parallel()
	send := func(flags ...string) (string, error) {
		var out bytes.Buffer
		cmd := command(&out)
		cmd.SetArgs(append([]string{"campaign", "send", "spring", "--template", "offer", "--headline", "H", "--text", "T", "--dry-run"}, flags...))
		cmd.SetIn(strings.NewReader("email;GDPR;Gift, wrapped\na@x.test;Yes, please;no\nb@x.test;No;yes\nc@x.test;OK;no\n"))
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	_, err := send()
	require.Regexp(t, `(?s)"GDPR".*"Gift, wrapped".*--send-if.*--ignore-column`, err)
	out, err := send("--send-if", "GDPR=Yes, please", "--send-if", "GDPR=OK", "--ignore-column", "Gift, wrapped")
	require.NoError(t, err)
	require.Regexp(t, `(?s)"new": 2,.*"opted_out": 1,`, out)
}

func TestCampaignDryRunNeedsNoServer(t *testing.T) {
	t.Parallel()
	var out, stderr bytes.Buffer
	cmd := command(&out)
	cmd.SetArgs([]string{"campaign", "send", "spring", "--template", "offer", "--headline", "H", "--text", "T", "--dry-run"})
	cmd.SetIn(strings.NewReader("email;name\na@x.test;A\n;B\nc@x.test;C\nd;D\n"))
	cmd.SetErr(&stderr)
	require.Error(t, cmd.ExecuteContext(t.Context()))
	require.Regexp(t, "^line 3: .*\nline 5: .*\n$", stderr.String())
	warning := regexp.MustCompile(`"sending will be refused: NOTIFYD_UNSUBSCRIBE_URL is not set.*"`).FindString(out.String())
	require.JSONEq(t, `{"campaign":"spring","read":2,"new":2,"known":0,"dry_run":true,"bad":2,"warnings":[`+warning+`]}`, out.String())
}

// The input stays open, so only the signal can end the command.
func TestCampaignIsInterruptedBeforeItsListEnds(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	cmd := p.command("", nil, "campaign", "send", "spring", "--template", "offer")
	var stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = io.Discard, &stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	_, err = io.WriteString(in, offers(0, 10_000)) // more than a pipe holds, so the command is reading
	require.NoError(t, err)
	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.Error(t, cmd.Wait())
	require.Contains(t, stderr.String(), "send the whole list again")
	require.Zero(t, p.count(`SELECT count(*) FROM notifications`))
}

func TestCampaignIsInterruptedAndNotCorrected(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.migrate()
	// The lock makes the first batch wait for the signal.
	const mails = 20 * contract.MaxChunk
	tx, err := p.pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `LOCK TABLE notifications IN SHARE MODE`)
	require.NoError(t, err)
	cmd := p.command("", nil, "campaign", "send", "spring", "--template", "offer")
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(offers(0, mails)), io.Discard, &stderr
	require.NoError(t, cmd.Start())
	p.eventually("a batch is being stored", func() (bool, string) {
		return p.count(`SELECT count(*) FROM pg_locks WHERE NOT granted AND relation = 'notifications'::regclass
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`) > 0, ""
	})
	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.NoError(t, tx.Rollback(t.Context()))
	require.Error(t, cmd.Wait())
	require.Contains(t, stderr.String(), "notifyd campaign stop spring")
	// Each inserted row has its message: no sweeper helps.
	p.start(map[string]string{"NOTIFYD_SWEEPER": "off"})
	require.GreaterOrEqual(t, p.awaitIdle("spring", "sent").Counts["sent"], int64(contract.MaxChunk))

	again := func(body string, args ...string) string {
		cmd := p.command("", nil, append([]string{"campaign", "send", "spring", "--template", "offer"}, args...)...)
		var out bytes.Buffer
		cmd.Stdin, cmd.Stdout = strings.NewReader(body), &out
		require.NoError(t, cmd.Run())
		return out.String()
	}
	require.NotContains(t, again(offers(0, 1)), "warnings")
	require.Regexp(t, "(?s)another text.*another time", again(reader(0), "--headline", "H", "--text", "T", "--send-after", "2100-01-01T00:00:00Z"))
}

func TestCampaignFromASpreadsheetOverHTTP(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	n.get("/healthz") // learns the address
	post := func(query, list string) (int, string) {
		url := "http://" + n.addr + "/campaigns/spring/mails?template=offer&headline=H&text=T&expires_at=2100-01-01T00:00:00.123456789Z" + query
		resp, err := http.Post(url, "text/csv", strings.NewReader(list))
		require.NoError(t, err)
		defer func() { _ = resp.Body.Close() }()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.StatusCode, string(body)
	}
	list := "\ufeffE-Mail;Name\r\n" + reader(0) + ";Anna Müller\r\n" + reader(1) + ";\r\n;\r\n"
	status, body := post("&dry_run=true", list+"x\r\ny\r\n")
	require.Equal(t, http.StatusBadRequest, status)
	require.Regexp(t, `"bad_lines":\[{"line":5,.*{"line":6,`, body)
	_, body = post("", list)
	require.JSONEq(t, `{"campaign":"spring","read":2,"new":2,"known":0}`, body)
	p.awaitIdle("spring", "sent")
	_, body = post("", list)
	require.JSONEq(t, `{"campaign":"spring","read":2,"new":0,"known":2}`, body)
	p.requireOneEach("spring", 2)
}
