package support

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/ops/trace"
	"mailproof/system/platform/httpserver"
)

func TestSearchFindsWhatPeopleType(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	spring, summer := contract.CampaignKey("spring", "anna@example.test"), contract.CampaignKey("summer", "anna@example.test")
	long := "x@"
	for len(long) < 10_000 { // too long for an entry of an index
		long += rand.Text()
	}
	for _, m := range [][2]string{
		{"ticket:b1", "Anna@Example.test"},
		{"request:invoice-7", "anna@example.test"},
		{spring, "ANNA@example.test"},
		{summer, "anna@example.test"},
		{contract.CampaignKey("spring", "hanna@example.test"), "hanna@example.test"},
		{"request:umlaut", "jörg@bücher.test"},
		{"request:punycode", "jo@xn--bcher-kva.test"},
		{"request:de", "+4915112345678"},
		{"request:de-other", "+4917012345678"},
		{"request:us", "+14155550123"},
		{"request:us-other", "+12155550123"},
		{"request:fr", "+33612345678"},
		{"ticket:long", long},
		{"ticket:4155550199", "bob@example.test"},
	} {
		s.add(m[0], m[1], "")
	}
	s.attempt(spring, delivery.Sent, "")
	s.do("message", s.form(s.open(spring), "send-again"))
	annas := []string{spring + ":resend:1", summer, spring, "request:invoice-7", "ticket:b1"}
	for typed, want := range map[string][]string{
		"anna@example.test": annas, " ANNA@EXAMPLE.TEST ": annas, "Anna B <anna@example.test>": annas, "mailto:anna@example.test": annas,
		"JÖRG@xn--bcher-kva.test": {"request:umlaut"}, "jo@Bücher.test": {"request:punycode"},
		"+4915112345678": {"request:de"}, "0151 1234 5678": {"request:de"}, "0049 (0) 151/1234-5678": {"request:de"},
		"\u202a+49\u00a0151\u201112345678\u202c": {"request:de"}, "tel:+49-151-12345678": {"request:de"},
		"(415) 555-0123": {"request:us"}, "1.415.555.0123": {"request:us"}, "555-0123": {"request:us-other", "request:us"},
		"06 12 34 56 78": {"request:fr"}, "+33 06 12 34 56 78": {"request:fr"}, "+44 415 555 0123": nil,
		"b1": {"ticket:b1"}, "ticket:b1": {"ticket:b1"}, "invoice-7": {"request:invoice-7"}, "4155550199": {"ticket:4155550199"},
		spring: {spring + ":resend:1", spring}, "anna": nil, "%@example.test": nil, "' OR true --": nil, "0000000": nil,
	} {
		require.Equal(t, want, s.search(typed).keys(), typed)
	}
	require.Contains(t, s.search("nobody@example.test").text(), "No message found")
	for _, bad := range []string{"%00", "%ff", "%zz", strings.Repeat("a", maxField+1)} {
		require.Equal(t, http.StatusBadRequest, s.do("?q="+bad, nil).status, bad)
	}
}

func TestListsArePaged(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const n = 2*pageSize + 3
	for i := range n {
		key := fmt.Sprint("request:", i)
		if i%3 == 0 {
			key = contract.CampaignKey(fmt.Sprint("c", i), "anna@example.test")
		}
		s.add(key, "anna@example.test", "")
		require.NoError(t, parked.Park(t.Context(), s.db, parked.Event{Topic: "t", Offset: int64(i), Reason: "undecodable"}))
	}
	follow := func(list, pattern string) (items []string) {
		for link := []string{""}; link != nil; {
			r := s.get(strings.Split(list, "?")[0] + link[0])
			if link[0] == "" {
				r = s.get(list)
			}
			require.LessOrEqual(t, len(r.all(pattern)), pageSize)
			items, link = append(items, r.all(pattern)...), r.all(`href="([^"]*)" rel="next"`)
		}
		return items
	}
	for list, status := range map[string]string{"?q=anna@example.test": "PENDING", "dead": "DEAD", "unknown": "UNKNOWN", "parked": "PENDING"} {
		s.exec(`UPDATE notifications SET status = $1, created_at = '2026-01-01', changed_at = '2026-01-01'`, status) // ties
		items := follow(list, `(?:message\?key=|<b>Event )([^"<]+)`)
		require.Len(t, items, n, list)
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(items))), n, list)
	}
}

func TestAnswerComesFirst(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for i, c := range []struct {
		ends          delivery.Status
		report, short string
		says          string
		actions       []string
	}{
		{"", "", "Not yet", "in the queue", nil},
		{delivery.Failed, "", "Not yet", "the mailbox is full", nil},
		{delivery.Sent, "", "Sent", "no bounce", []string{"send-again"}},
		{delivery.Sent, "bounced", "No", "550 5.1.1 User unknown", []string{"send-again", "handled"}},
		{delivery.Sent, "complained", "Yes", "spam", []string{"send-again"}},
		{delivery.Sent, "of-a-later-source", "Sent", "of-a-later-source", []string{"send-again"}},
		{delivery.Dead, "", "No", "452 4.2.2 Mailbox full", []string{"replay", "discard"}},
		{delivery.Unknown, "", "Perhaps", "no reply", []string{"send-again", "found", "discard-unknown"}},
	} {
		key := fmt.Sprint("ticket:", i)
		s.add(key, "anna@example.test", "")
		if c.ends != "" {
			s.attempt(key, c.ends, "permanent at rcpt: 452 4.2.2: Mailbox full")
		}
		if c.report != "" {
			s.report(key, c.report, "550 5.1.1 User unknown")
		}
		r := s.open(key)
		require.Equal(t, []string{c.short}, r.all(`<h1>(.*)</h1>`), c)
		require.Equal(t, []string{c.short}, s.search(key).all(`class="badge \w+">([^<]*)`), c)
		require.Contains(t, strings.ReplaceAll(r.text(), "2: M", "2 M"), c.says)
		require.Equal(t, c.actions, r.actions(), c)

		_, err := s.store.Intake().Cancel(t.Context(), delivery.CancelRequest{
			BookingID: fmt.Sprint(i), DedupeKey: key, Generation: 1, Type: contract.TicketConfirmation, Channel: contract.Email,
		})
		require.NoError(t, err)
		r = s.open(key)
		require.Contains(t, r.text(), "The cancellation of")
		require.NotContains(t, r.actions(), "send-again")
		require.NotContains(t, r.actions(), "replay")
	}
	require.Equal(t, http.StatusNotFound, s.do("message?key=none", nil).status)
}

func TestSearchExplainsAMissingMessage(t *testing.T) {
	t.Parallel()
	s, ctx := newSite(t), t.Context()
	require.NoError(t, parked.Park(ctx, s.db, parked.Event{Topic: "t", Key: []byte("b7"), Reason: "undecodable"}))
	require.Contains(t, s.search("b7").text(), "parked event 1")
	require.NotContains(t, s.search("b8").text(), "parked event")

	_, err := s.store.Suppressions().Suppress(ctx, delivery.ReasonUnsubscribed, "anna@example.test")
	require.NoError(t, err)
	_, _, err = s.store.Campaigns().InsertSuppressed(ctx, "spring", []string{contract.CampaignKey("spring", "anna@example.test")})
	require.NoError(t, err)
	require.Regexp(t, "unsubscribed.*spring.*gets no marketing", s.search("Anna@example.test").text())

	_, err = s.store.Requests().Request(ctx, contract.Request{Key: "old", To: "bob@example.test", Template: "invoice"}, false)
	require.NoError(t, err)
	s.attempt("request:old", delivery.Sent, "")
	s.exec(`DELETE FROM notifications WHERE status = 'SENT'`)
	require.Regexp(t, "It was sent on.*deleted after the retention", s.search("old").text())

	s.add(contract.CampaignKey("spring", "erased@example.test"), "", "")
	require.Empty(t, s.search("erased@example.test").keys())
}

func TestOverviewShowsWhatNeedsAPerson(t *testing.T) {
	t.Parallel()
	require.Contains(t, newSite(t).get("").text(), "Nothing needs a person")
	s := newSite(t, func(c *Config, _ *httpserver.Config) {
		c.Pause = func(t contract.MailType) string { return map[contract.MailType]string{contract.Marketing: "paused"}[t] }
	})
	for i, ends := range []delivery.Status{delivery.Dead, delivery.Dead, delivery.Dead, delivery.Unknown, delivery.Failed, ""} {
		s.add(fmt.Sprint("ticket:", i), "anna@example.test", "")
		if ends != "" {
			s.attempt(fmt.Sprint("ticket:", i), ends, "")
		}
	}
	s.do("message", s.form(s.open("ticket:0"), "discard"))
	s.exec(`INSERT INTO parked_events (topic, partition, "offset", body_digest, reason) SELECT 't', 0, i, '', '' FROM generate_series(1, 1500) AS i`)
	s.exec(`INSERT INTO alerts (kind, dedupe_key, incident, details, created_at) VALUES
		('sender-rejected', 'ticket', '1', '535 5.7.8 Authentication failed', now()), ('sms-cap', 'daily cap', '1', '', now() - interval '2 days')`)
	r := s.get("")
	require.Equal(t, []string{"2", "1", "0", "0", "1000+"}, r.all(`<strong>([^<]*)`))
	require.Regexp(t, `Marketing: paused.*rejected the account.*535 5.7.8 Authentication failed.*Confirmations 1 \d+ \w+ 1 Marketing 0`, r.text())
	require.NotContains(t, r.text(), "daily cap")
}

func TestTheHeadlineIsNotCalmWhileAnUrgentEmailIsUnanswered(t *testing.T) {
	t.Parallel()
	s := newSite(t, func(c *Config, _ *httpserver.Config) { c.Lanes = []contract.MailType{contract.Urgent} })
	s.add("request:code", "anna@example.test", "")
	s.exec(`UPDATE notifications SET type = 'URGENT', status = 'SENDING', attempts = 1, locked_until = now() + '1 h', created_at = now() + '1 h'`)
	require.Contains(t, s.get("").text(), "Nothing needs a person")
	s.exec(`UPDATE notifications SET created_at = now() - interval '61 s'`)
	require.Contains(t, s.get("").text(), "Urgent emails are late")
}

func TestNoScreenShowsContent(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const payload = `{"template":"login","data":{"code":"482913","word":"zebra","phrase":"open mailbox today","link":"https://shop.test/r/Secret"}}`
	const quoted = `554 5.7.1 refused: "482913 is your code" 482 913 4-8-2-9-1-3 NDgyOTEz ZEBRA zeb open mailbox today ` +
		`hxxps://shop.test/r/Secret shop.test/r/Sec https%3A%2F%2Fshop.test diagnosis.pdf 验证码482913`
	screens := []string{"", "dead", "unknown", "bounced", "expired", "parked", "?q=anna@example.test", "?q=%2B15550000000", "?q=b1"}
	for i, ends := range []delivery.Status{delivery.Sent, delivery.Failed, delivery.Dead, delivery.Unknown} {
		for j, to := range []string{"anna@example.test", "+15550000000"} {
			key := fmt.Sprint("request:", i, "-", j)
			s.add(key, to, payload)
			s.attempt(key, ends, quoted)
			s.report(key, "bounced", quoted)
			screens = append(screens, "message?key="+key)
		}
	}
	s.exec(`INSERT INTO notification_mails SELECT id, convert_to($1, 'UTF8') FROM notifications`, "Subject: "+quoted)
	s.exec(`INSERT INTO notification_attachments SELECT dedupe_key, 0, 'diagnosis.pdf', 'text/plain', 'zebra' FROM notifications`)
	s.exec(`INSERT INTO alerts (kind, dedupe_key, incident, details) SELECT 'mail-dead', dedupe_key, '1', $1 FROM notifications`, quoted)
	s.exec(`INSERT INTO dlq_audit (action, notification_id, dedupe_key, row_version, actor, reason)
		SELECT 'replay', id, dedupe_key, 1, 'olga', 'case 77: 482913 and https://shop.test/r/Secret did not arrive' FROM notifications`)
	unrelated := strings.Replace(quoted, "open mailbox today", "", 1) // without its message, known words stay
	s.exec(`INSERT INTO alerts (kind, dedupe_key, incident, details) VALUES ('sender-rejected', 'urgent', '1', $1)`, unrelated)
	require.NoError(t, parked.Park(t.Context(), s.db,
		parked.Event{Topic: "t", Key: []byte("b1"), Body: []byte(payload), Reason: unrelated},
		parked.Event{Topic: "u", Key: []byte(payload), Body: []byte(payload), Reason: payload}))
	for _, link := range screens {
		html := s.as(readToken).get(link).html + s.get(link).text()
		require.NotRegexp(t, `(?i)482|913|8-2|NDgy|zeb|open mailbox|shop\.test|secret|diagnosis`, html, link)
	}
	require.Regexp(t, `554 5.7.1 refused.*case 77: .* did not arrive`, s.open("request:2-0").text())
}

func TestOthersTextStaysText(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const markup = `"'><img src=x>`
	key := "ticket:" + markup
	s.add(key, markup+"@example.test", "")
	s.attempt(key, delivery.Dead, markup)
	form := s.form(s.open(key), "discard")
	form.Set("actor", markup)
	form.Set("why", markup)
	for _, r := range []response{s.get("dead"), s.search(markup), s.do("message", form)} {
		require.Contains(t, r.text(), markup)
		require.NotContains(t, r.html, "<img")
		require.Contains(t, r.header.Get("Content-Security-Policy"), "default-src 'none'")
	}
}

func TestRedactionKeepsWhatExplainsAReply(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]string{
		"permanent at rcpt: 550 5.1.1: <bob@x.test>: Recipient address rejected: User unknown": "550 5.1.1: […] Recipient address rejected: User unknown",
		"smtp; 550-5.7.1 Blocked, see https://x.test/a b1 b2":                                  "smtp; 550-5.7.1 Blocked, see […]",
		"permanent at response: 400 : error 21211: Invalid 'To' Phone Number":                  "400 : error 21211: Invalid 'To' Phone Number",
		"Twilio's error 30008": "Twilio's error 30008",
		"transient at connect: dial tcp 10.0.0.1:25: connect: connection refused": "dial tcp […] connect: connection refused",
		"your code is 451 250": "your code is […]",
	} {
		require.Equal(t, want, redact(reply, nil))
	}
	replies, err := os.ReadFile("../../provider/testdata/replies.txt")
	require.NoError(t, err)
	words := strings.Fields(string(replies))
	shown := slices.DeleteFunc(strings.Fields(redact(string(replies), nil)), func(w string) bool { return w == hidden })
	require.Greater(t, float64(len(shown))/float64(len(words)), 0.7)
}

func TestOwnAlertsStayReadable(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.exec(`INSERT INTO alerts (kind, dedupe_key, incident, details) VALUES
		('sms-cap', 'daily cap', '1', 'raise NOTIFYD_SMS_DAILY_CAP'), ('provider-limit', 'rate', '1', '90 of 100 were sent. Its last reply: 421 slow down, 482913')`)
	require.Contains(t, s.get("").text(), "raise NOTIFYD_SMS_DAILY_CAP")
	require.Contains(t, s.get("").text(), "90 of 100 were sent. Its last reply: 421 slow down, […]")
}

func TestTimelineKeepsTheRefusalAfterAReplay(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:b1", "anna@example.test", "")
	s.attempt("ticket:b1", delivery.Dead, "554 Relay access denied")
	s.exec(`INSERT INTO alerts (kind, dedupe_key, incident, details) SELECT 'mail-dead', dedupe_key, '1', last_error FROM notifications`)
	require.Len(t, s.open("ticket:b1").all(`<li>.*(Relay access denied)`), 1)
	s.do("message", s.form(s.open("ticket:b1"), "replay"))
	s.attempt("ticket:b1", delivery.Sent, "")
	require.Regexp(t, "Relay access denied.*replayed it.*accepted", s.open("ticket:b1").text())
}

func TestListsShowAHold(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:b1", "anna@example.test", "")
	s.exec(`INSERT INTO cancellation_holds VALUES ('booking:b1', '', 1, true)`)
	for _, r := range []response{s.search("anna@example.test"), s.open("ticket:b1")} {
		require.Contains(t, r.text(), "It is on hold")
		require.NotContains(t, r.text(), "in the queue")
	}
}

func TestEventOfAReplayIsNoFailure(t *testing.T) {
	t.Parallel()
	m := trace.Mail{Events: []delivery.OutboxEvent{{Type: "EmailFailed", Replayed: true, PublishedAt: new(time.Now())}}}
	require.Contains(t, timelineOf(delivery.Row{Status: delivery.Pending}, m)[0].Text, "was replayed")
}

func TestADeliveredEmailHasArrivedUnlessItBounces(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const key, arrived = "ticket:b1", "It arrived at the recipient"
	s.add(key, "anna@example.test", "")
	s.attempt(key, delivery.Sent, "")
	require.NotContains(t, s.open(key).text(), arrived)
	s.exec(`INSERT INTO provider_deliveries SELECT id FROM notifications`)
	require.Contains(t, s.open(key).text(), arrived)
	require.Contains(t, s.search("anna@example.test").text(), arrived)
	s.report(key, "bounced", "")
	require.NotContains(t, s.open(key).text(), arrived)
}
