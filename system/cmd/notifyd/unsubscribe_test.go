package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	netmail "net/mail"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/retention"
	"mailproof/system/intake/campaign"
)

// linkIn returns the link to unsubscribe of the email that the mail server has under a key.
func (p *place) linkIn(key string) *url.URL {
	p.t.Helper()
	for _, a := range p.mail.Ledger() {
		if raw, kept := p.mail.Mail(a.ID); kept && a.Key == key {
			m, err := netmail.ReadMessage(bytes.NewReader(raw))
			require.NoError(p.t, err)
			link, err := url.Parse(strings.Trim(m.Header.Get("List-Unsubscribe"), "<> "))
			require.NoError(p.t, err)
			return link
		}
	}
	require.FailNow(p.t, "no email", key)
	return nil
}

// click sends what a mail provider sends for one click.
func (n *process) click(link *url.URL) int {
	n.t.Helper()
	resp, err := http.PostForm("http://"+n.await("listening")["webhook_addr"].(string)+link.RequestURI(), url.Values{"List-Unsubscribe": {"One-Click"}})
	require.NoError(n.t, err)
	require.NoError(n.t, resp.Body.Close())
	return resp.StatusCode
}

func (p *place) exec(sql string, args ...any) {
	p.t.Helper()
	_, err := p.pool.Exec(p.t.Context(), sql, args...)
	require.NoError(p.t, err)
}

// suppressions returns the reasons by address.
func (p *place) suppressions(args ...string) map[string]delivery.SuppressionReason {
	p.t.Helper()
	var out string
	p.dlq(&out, append([]string{"suppressions", "list"}, args...)...)
	all := map[string]delivery.SuppressionReason{}
	for line := range strings.Lines(out) {
		var s delivery.Suppression
		require.NoError(p.t, json.Unmarshal([]byte(line), &s))
		all[s.Address] = s.Reason
	}
	return all
}

func TestNobodyGetsMarketingWhoMustNot(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To(reader(1)).Rule(),
		smtp.On(smtp.StageDot, smtp.Reply).Code(554).To(reader(2)).Times(1).Rule(),
	}})
	p.env["NOTIFYD_UNSUBSCRIBE_URL"] = "https://shop.example.test/{news}/out?list=1"
	n := p.start(nil)
	p.send("autumn", offers(0, 5), "--send-after", time.Now().Add(time.Hour).Format(time.RFC3339))
	p.send("spring", offers(0, 5))
	p.awaitIdle("spring", "sent", "dead")

	require.Equal(t, http.StatusOK, n.click(p.linkIn(contract.CampaignKey("spring", reader(0)))))
	_, metrics := n.get("/metrics")
	require.Contains(t, metrics, `notifyd_unsubscribes_total{result="stored"} 1`)
	var out string
	p.dlq(&out, "suppressions", "import", strings.ToUpper(reader(3)), reader(4))
	p.dlq(&out, "suppressions", "lift", reader(4))
	require.Equal(t, map[string]delivery.SuppressionReason{reader(0): "unsubscribed", reader(1): "bounced", reader(3): "imported"}, p.suppressions())

	p.exec(`UPDATE notifications SET send_after = now() WHERE campaign_id = 'autumn'`)
	state := p.awaitIdle("autumn", "sent", "cancelled")
	require.Equal(t, map[string]int64{"sent": 2, "cancelled": 3}, state.Counts)
	require.EqualValues(t, 3, state.Suppressed)
	for i, copies := range []int{0, 0, 1, 0, 1} {
		require.Equal(t, copies, p.mail.Verdict(contract.CampaignKey("autumn", reader(i))).Attempts, reader(i))
	}

	require.Equal(t, campaign.Receipt{Campaign: "winter", Read: 5, New: 5, Suppressed: 3}, p.send("winter", offers(0, 5), "--dry-run"))
	require.Equal(t, campaign.Receipt{Campaign: "winter", Read: 5, New: 5, Suppressed: 3}, p.send("winter", offers(0, 5)))
	require.Equal(t, campaign.Receipt{Campaign: "winter", Read: 6, New: 1, Known: 5, Suppressed: 3}, p.send("winter", offers(0, 6), "--dry-run"))
	p.dlq(&out, "suppressions", "import", "--dry-run", reader(3), reader(4), reader(4))
	require.JSONEq(t, `{"read":3,"new":1,"dry_run":true}`, out)
	require.EqualValues(t, 3, p.awaitIdle("winter", "sent", "cancelled").Suppressed)

	ticket := p.confirmed("reader0")
	p.produce(ticket)
	p.awaitState(ticket.DedupeKey, "SENT")
}

// rowsWith counts the rows of every table that hold a text, also in bytes.
func (p *place) rowsWith(text string) map[string]int {
	p.t.Helper()
	res, _ := p.pool.Query(p.t.Context(), `SELECT tablename FROM pg_tables WHERE schemaname = current_schema()`)
	tables, err := pgx.CollectRows(res, pgx.RowTo[string])
	require.NoError(p.t, err)
	found := map[string]int{}
	for _, table := range tables {
		if n := p.count(`SELECT count(*) FROM `+table+` t WHERE t::text ILIKE $1 OR t::text LIKE $2`, "%"+text+"%", fmt.Sprintf("%%%x%%", text)); n > 0 {
			found[table] = n
		}
	}
	return found
}

func TestEraseLeavesNothingAndSendsNothingAgain(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	ticket, other := p.confirmed("b1"), p.confirmed("xreader0")
	ticket.Data.Recipient, ticket.Data.Name = "Reader0@example.test", "Zebedee"
	p.produce(ticket, other)
	p.produceRaw("b2", []byte(`{"data":{"recipient":"reader0\u0040example.test","name":"Zebedee"`))
	p.send("spring", offers(0, 1), "--name", "Zebedee")
	p.send("autumn", offers(0, 1), "--name", "Zebedee", "--send-after", time.Now().Add(time.Hour).Format(time.RFC3339))
	p.awaitState(ticket.DedupeKey, "SENT")
	p.awaitState(other.DedupeKey, "SENT")
	p.awaitIdle("spring", "sent")
	p.eventually("the event is parked", func() (bool, string) { return p.count(`SELECT count(*) FROM parked_events`) == 1, "" })
	link := p.linkIn(contract.CampaignKey("spring", reader(0)))
	require.Equal(t, http.StatusOK, n.click(link))
	var out string
	p.dlq(&out, "send-again", ticket.DedupeKey, "--actor", "support", "--why", "Zebedee called")
	p.awaitState(ticket.DedupeKey+":resend:1", "SENT")
	p.exec(`INSERT INTO alerts (kind, dedupe_key, incident, details) VALUES ('mail-dead', $1, '1', 'Zebedee is gone')`, ticket.DedupeKey)
	p.exec(`INSERT INTO provider_reports SELECT id, 'bounced', '1', 'no Zebedee here' FROM notifications WHERE dedupe_key = $1`, ticket.DedupeKey)
	p.exec(`INSERT INTO notification_attachments VALUES ($1, 1, 'a.txt', 'text/plain', 'Zebedee')`, ticket.DedupeKey)
	require.Len(t, p.rowsWith("Zebedee"), 7)

	var report, dry retention.EraseReport
	p.dlq(&dry, "erase", reader(0), "--dry-run")
	require.Equal(t, retention.EraseReport{Messages: 4, Cancelled: 1, ParkedEvents: 1, Alerts: 1, AuditEntries: 1, ProviderReports: 1, DryRun: true}, dry)
	p.dlq(&report, "erase", reader(0))
	require.Equal(t, retention.EraseReport{Messages: 4, Cancelled: 1, ParkedEvents: 1, Alerts: 1, AuditEntries: 1, ProviderReports: 1}, report)

	// None of these brings the person back.
	require.Equal(t, http.StatusOK, n.click(link))
	require.Equal(t, 1, p.send("spring", offers(0, 1), "--name", "Zebedee").Known)
	require.Equal(t, 1, p.send("winter", offers(0, 1), "--name", "Zebedee").Suppressed)
	refusal, err := p.command("", nil, "send-again", ticket.DedupeKey, "--actor", "support", "--why", "again").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(refusal), "its data was erased")
	behind := p.confirmed("b1")
	behind.Generation, behind.DedupeKey = 2, contract.TicketKey("b1", 2)
	p.produce(ticket, behind)
	p.awaitState(behind.DedupeKey, "SENT")

	require.Equal(t, 1, p.mail.Verdict(ticket.DedupeKey).Copies)
	require.Empty(t, p.rowsWith("Zebedee"))
	require.Equal(t, map[string]int{"notifications": 1, "notification_mails": 1}, p.rowsWith("reader0@"), "only xreader0")
	require.Equal(t, map[string]delivery.SuppressionReason{"": "unsubscribed"}, p.suppressions(reader(0)))
	p.dlq(&out, "parked", "list")
}

func TestWithoutAnUnsubscribeURLOnlyAQueuedCampaignGoesOn(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.env["NOTIFYD_UNSUBSCRIBE_URL"] = "https://mail.shop.example.test/u"
	p.send("queued", offers(0, 2))
	current, earlier := contract.CampaignKey("queued", reader(0)), contract.CampaignKey("queued", reader(1))
	p.exec(`UPDATE notifications SET payload = payload - 'unsubscribe_url' WHERE dedupe_key = $1`, earlier)
	require.NotContains(t, p.sendRaw("queued", offers(0, 2)), "warnings", "the URL is no other text")
	delete(p.env, "NOTIFYD_UNSUBSCRIBE_URL")
	n := p.start(nil)

	out, err := p.command("", nil, "campaign", "send", "new", "--template", "offer").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "NOTIFYD_UNSUBSCRIBE_URL is not set")
	url := "http://" + n.await("listening")["addr"].(string) + "/campaigns/new/mails?template=offer&headline=H&text=T"
	response, err := http.Post(url, "text/csv", strings.NewReader("a@example.test\n"))
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusBadRequest, response.StatusCode)
	require.Contains(t, string(answer), "NOTIFYD_UNSUBSCRIBE_URL is not set")

	require.Equal(t, map[string]int64{"sent": 2}, p.awaitIdle("queued", "sent").Counts)
	require.Equal(t, 2, p.count(`SELECT count(*) FROM notifications`))
	require.Contains(t, p.linkIn(current).String(), "https://mail.shop.example.test/u?key=")
	require.Contains(t, p.linkIn(earlier).String(), "https://example.test/unsubscribe?key=")
	require.Equal(t, http.StatusOK, n.click(p.linkIn(current)))
}
