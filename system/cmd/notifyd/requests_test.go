package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/providers"
	"mailproof/fakes/smtp"
	"mailproof/system/contract"
)

const requestToken = "token-of-the-requests"

// withTemplate adds a template for email and SMS that shows the field code.
func (p *place) withTemplate(name string) {
	p.t.Helper()
	if p.env["NOTIFYD_TEMPLATES"] == "" {
		p.env["NOTIFYD_TEMPLATES"], p.env["NOTIFYD_HTTP_TOKEN"] = p.t.TempDir(), requestToken
	}
	for file, text := range map[string]string{
		".en.txt": `{{define "subject"}}About ` + name + `{{end}}{{define "body"}}Code {{.code}}.{{end}}`, ".en.sms": `Code {{.code}}.`,
	} {
		require.NoError(p.t, os.WriteFile(filepath.Join(p.env["NOTIFYD_TEMPLATES"], name+file), []byte(text), 0o600))
	}
}

func (p *place) withTwilio(rules ...providers.Builder) *providers.Server {
	twilio := providers.NewTwilio(p.t, rules...)
	maps.Copy(p.env, map[string]string{
		"NOTIFYD_TWILIO_URL": twilio.URL, "NOTIFYD_TWILIO_ACCOUNT_SID": "AC1", "NOTIFYD_TWILIO_AUTH_TOKEN": "secret", "NOTIFYD_TWILIO_FROM": "+15005550006",
	})
	return twilio
}

// resetRequest is the JSON of a request, with fields that are added or replaced.
func resetRequest(key string, more ...any) string {
	fields := map[string]any{"key": key, "to": key + "@example.test", "template": "reset", "data": map[string]string{"code": key}}
	for i := 0; i < len(more); i += 2 {
		fields[more[i].(string)] = more[i+1]
	}
	body, _ := json.Marshal(fields)
	return string(body)
}

func (p *place) produceRequest(key string, kind contract.EventType, request string) {
	p.t.Helper()
	p.produceRaw(key, fmt.Appendf(nil, `{"event_type":%q,"version":1,"notification":%s}`, kind, request))
}

func (n *process) callWithToken(method, path, body string) (int, string, error) {
	req, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.await("listening")["addr"].(string)+path, strings.NewReader(body))
	require.NoError(n.t, err)
	req.Header.Set("Authorization", "Bearer "+requestToken)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(answer), err
}

func (n *process) answers(method, path, body string, status int, says string) {
	n.t.Helper()
	got, answer, err := n.callWithToken(method, "/notifications"+path, body)
	require.NoError(n.t, err)
	require.Equal(n.t, status, got, answer)
	require.Contains(n.t, answer, says)
}

// received returns the emails by their dedupe keys. None may have come twice.
func (p *place) received() map[string]string {
	p.t.Helper()
	mails := map[string]string{}
	for _, a := range p.mail.LedgerSince(0) {
		if a.Stored {
			require.NotContains(p.t, mails, a.Key)
			mail, _ := p.mail.Mail(a.ID)
			mails[a.Key] = string(mail)
		}
	}
	return mails
}

func TestRequestsOverHTTP(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{smtp.On(smtp.StageDot, smtp.HoldUntilReleased).To("held*").Rule()}})
	p.withTemplate("reset")
	maps.Copy(p.env, map[string]string{"NOTIFYD_TRANSACTIONAL_CONSUMERS": "1", "NOTIFYD_TICKET_PREFETCH": "1"})

	// The callers never repeat what lost its answer.
	for _, c := range [][3]string{{"request.after-cancel", "/gone/cancel", ""}, {"request.after-insert", "", resetRequest("crash")}} {
		crashing := p.launch("failpoint", map[string]string{"FAILPOINTS": c[0] + "=kill"})
		crashing.await("ready")
		_, _, err := crashing.callWithToken("POST", "/notifications"+c[1], c[2])
		require.Error(t, err)
		require.True(t, crashing.killedItself())
	}
	n := p.start(nil)
	p.awaitState("request:crash", "SENT")

	status, _ := n.get("/notifications/crash")
	require.Equal(t, http.StatusUnauthorized, status)
	n.answers("POST", "", resetRequest("crash"), 200, `"status":"SENT"`)
	n.answers("POST", "", resetRequest("crash", "urgent", true), 409, "another request")
	n.answers("POST", "", resetRequest("gone"), 200, "CANCELLED")
	n.answers("POST", "/crash/cancel", "", 409, "too late")

	file := func(size int) []any {
		return []any{map[string]string{"filename": "invoice.pdf", "content": base64.StdEncoding.EncodeToString(make([]byte, size))}}
	}
	n.answers("POST", "", resetRequest("pdf", "template", "rest"), 400, "rest")
	n.answers("POST", "", resetRequest("pdf", "template", "ticket-confirmed"), 400, "ticket-confirmed")
	n.answers("POST", "", resetRequest("pdf", "data", map[string]int{}), 400, "code")
	n.answers("POST", "", resetRequest("pdf", "data", map[string]int{"code": 1, "cod": 1}), 400, `\"cod\"`)
	n.answers("POST", "", resetRequest("pdf", "subject", "x"), 400, "subject")
	n.answers("POST", "", resetRequest("pdf", "to", "a@b.test\r\nBcc: c@d.test"), 400, "to ")
	n.answers("POST", "", resetRequest("pdf", "expires_at", "2001-01-01T00:00:00Z"), 400, "in the past")
	n.answers("POST", "", resetRequest("pdf", "channel", "sms", "to", "+4915112345678"), 400, "NOTIFYD_TWILIO_URL")
	n.answers("POST", "", resetRequest("pdf", "attachments", file(contract.MaxAttachmentBytes+1)), 413, "the limit is")
	n.answers("POST", "", strings.Repeat(" ", contract.MaxRequestBytes+1), 413, "the body has more than")
	n.answers("GET", "/pdf", "", 404, "no notification")
	n.answers("POST", "", resetRequest("pdf", "attachments", file(contract.MaxAttachmentBytes)), 201, `"lane":"transactional"`)
	p.awaitState("request:pdf", "SENT")

	n.answers("POST", "/early/cancel", "", 200, "CANCELLED")
	n.answers("POST", "", resetRequest("early"), 200, "CANCELLED")
	n.answers("POST", "", resetRequest("tomorrow", "send_after", time.Now().Add(24*time.Hour)), 201, "send_after")
	n.answers("POST", "", resetRequest("soon", "send_after", time.Now().Add(time.Second)), 201, "PENDING")
	p.awaitState("request:soon", "SENT")
	require.Equal(t, 1, p.count("SELECT count(*) FROM notifications WHERE dedupe_key = 'request:soon' AND first_claimed_at >= send_after"))
	n.answers("POST", "/tomorrow/cancel", "", 200, "CANCELLED")

	// The lane stands still. An urgent email passes, also under a key that looks like a ticket's.
	n.answers("POST", "", resetRequest("held"), 201, "")
	_, err := p.mail.AwaitHold(t.Context(), nil)
	require.NoError(t, err)
	n.answers("POST", "", resetRequest("behind"), 201, "")
	n.answers("POST", "", resetRequest("ticket:b1", "to", "anna@example.test", "urgent", true), 201, `"lane":"urgent"`)
	p.produce(p.confirmed("b1"))
	p.awaitState("request:ticket:b1", "SENT")
	p.awaitState("ticket:b1", "SENT")
	n.answers("GET", "/behind", "", 200, "PENDING")
	n.answers("POST", "/behind/cancel", "", 200, "CANCELLED")
	n.answers("POST", "/held/cancel", "", 202, `"cancel_requested":true`)
	p.mail.ReleaseAll()
	p.awaitState("request:held", "SENT")
	p.awaitEmpty(0)

	mails := p.received()
	require.Len(t, mails, 6)
	require.Contains(t, mails["request:ticket:b1"], "Subject: About reset")
	require.Contains(t, mails["request:crash"], "Code crash.")
	require.True(t, strings.Contains(mails["request:pdf"], "invoice.pdf") && len(mails["request:pdf"]) > contract.MaxAttachmentBytes)
}

func TestRequestsOverKafka(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.withTemplate("reset")
	n := p.start(nil)
	ask := func(key string, more ...any) {
		p.produceRequest("k", contract.NotificationRequested, resetRequest(key, more...))
	}
	cancelBooking := func(booking string) {
		cancel := p.confirmed(booking)
		cancel.EventType = contract.BookingCancelled
		body, _ := json.Marshal(cancel)
		p.produceRaw("k", body)
	}
	tomorrow := time.Now().Add(24 * time.Hour).Truncate(time.Second)
	ask("once", "name", "Ann", "reply_to", "help@shop.test")
	ask("once", "name", "Ann", "reply_to", "help@shop.test")
	ask("once", "urgent", true)
	ask("misspelt", "sendafter", tomorrow)
	ask("new", "template", "invoice")
	ask("expired", "expires_at", "2001-01-01T00:00:00Z")
	p.produceRaw("k", []byte(`{"event_type":"NotificationRequested","version":1,"occurred_at":"2001-01-01T00:00:00Z","notification":`+resetRequest("stale")+`}`))
	p.produceRequest("k", contract.NotificationCancelled, `{"key":"early"}`)
	ask("early")
	ask("reminder", "booking_id", "b1", "send_after", tomorrow)
	cancelBooking("b1")
	p.awaitState("request:reminder", "CANCELLED")
	ask("late-reminder", "booking_id", "b1")
	both := p.confirmed("b3")
	both.Version, both.Channels, both.Data.Phone = 2, []contract.Channel{contract.Email, contract.SMS}, "+4915112345678"
	p.produce(both)
	for key, status := range map[string]string{
		"request:once": "SENT", "request:expired": "EXPIRED", "request:stale": "EXPIRED", "request:early": "CANCELLED",
		"request:late-reminder": "CANCELLED", "ticket:b3": "SENT",
	} {
		p.awaitState(key, status)
	}
	n.answers("POST", "", resetRequest("once", "name", "Ann", "reply_to", "help@shop.test"), 200, "SENT")
	require.Contains(t, p.received()["request:once"], "To: Ann <once@example.test>\r\nReply-To: help@shop.test\r\n")
	require.Equal(t, 2, p.count("SELECT count(*) FROM alerts WHERE kind = 'mail-expired'"))
	require.Equal(t, 4, p.count("SELECT count(*) FROM alerts WHERE kind = 'event-parked'"))
	for _, reason := range []string{"another request", "sendafter", "invoice", "SMS is not set up"} {
		require.Equal(t, 1, p.count("SELECT count(*) FROM parked_events WHERE position($1 IN reason) > 0", reason), reason)
	}
	parkedID := func(where string) string { return fmt.Sprint(p.count("SELECT id FROM parked_events WHERE " + where)) }

	// A reminder waits for a parked cancellation, and afterwards for its own time again.
	ask("kept", "booking_id", "b2", "send_after", tomorrow)
	p.awaitState("request:kept", "PENDING")
	p.produceRaw("b2", []byte(`{"event_type":"BookingCancelled","booking_id":"b2"}`))
	p.eventually("it is held", func() (bool, string) {
		return p.count("SELECT count(*) FROM cancellation_holds WHERE parked") == 1, ""
	})
	p.parked("discard", parkedID("booking_id = 'b2'"), "--why", "not cancelled")
	require.Equal(t, 1, p.count("SELECT count(*) FROM notifications WHERE dedupe_key = 'request:kept' AND send_after = $1", tomorrow))

	n.kill()
	p.withTemplate("invoice")
	twilio := p.withTwilio()
	p.parked("replay", parkedID("reason LIKE '%invoice%'"), parkedID("reason LIKE '%SMS%'"))
	p.start(nil)
	p.awaitState("request:new", "SENT")
	p.awaitState("ticket:b3:sms", "SENT")
	p.awaitEmpty(0)
	require.Len(t, p.received(), 3)
	require.Len(t, twilio.SMS(), 1)
}

func TestSMSLanes(t *testing.T) {
	t.Parallel()
	const slow, number = "+4915100000001", "+4915112345678"
	p := newPlace(t, smtp.Options{})
	p.withTemplate("reset")
	twilio := p.withTwilio(providers.On(providers.StageStored, providers.HoldUntilReleased).To(slow))
	out, err := p.command("", map[string]string{"NOTIFYD_SMS_POLICY": "idempotent"}, "config").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "NOTIFYD_SMS_POLICY: cannot be idempotent")
	n := p.start(map[string]string{"NOTIFYD_SMS_CONSUMERS": "1", "NOTIFYD_TICKET_PREFETCH": "1"})
	ticket := func(booking string, kind contract.EventType, generation int, channels ...contract.Channel) contract.Event {
		e := p.confirmed(booking)
		e.EventType, e.Generation, e.DedupeKey = kind, generation, contract.TicketKey(booking, generation)
		if e.Channels, e.Data.Phone = channels, number; len(channels) > 0 && kind.CreatesMail() {
			e.Version = contract.EventVersionChannels
		}
		return e
	}

	// While the SMS stand still, emails and urgent SMS pass.
	n.answers("POST", "", resetRequest("slow", "channel", "SMS", "to", slow), 201, `"lane":"sms"`)
	p.awaitState("request:slow", "SENDING")
	both := ticket("b1", contract.BookingConfirmed, 1, contract.Email, contract.SMS)
	p.produce(both, both)
	p.awaitState("ticket:b1", "SENT")
	n.answers("POST", "", resetRequest("code", "channel", "SMS", "to", number, "urgent", true), 201, `"lane":"urgent-sms"`)
	p.awaitState("request:code", "SENT")
	p.awaitState("ticket:b1:sms", "PENDING")
	p.produce(ticket("b1", contract.BookingCancelled, 1, contract.Email, contract.SMS), ticket("b1", contract.BookingReopened, 2, contract.Email, contract.SMS))
	p.awaitState("ticket:b1:v2", "SENT")
	p.awaitState("ticket:b1:sms", "CANCELLED")
	_, err = twilio.AwaitHold(t.Context(), nil)
	require.NoError(t, err)
	twilio.ReleaseAll()
	p.awaitState("ticket:b1:v2:sms", "SENT")

	// A cancellation without channels is what an earlier release makes of any.
	p.produce(ticket("b2", contract.BookingCancelled, 1))
	p.awaitState("ticket:b2", "CANCELLED")
	p.produce(ticket("b2", contract.BookingConfirmed, 1, contract.Email, contract.SMS))

	// While the emails stand still, SMS pass.
	require.NoError(t, p.mail.Close())
	p.produce(p.confirmed("b3"))
	p.awaitState("ticket:b3", "FAILED")
	p.produce(ticket("b4", contract.BookingConfirmed, 1, contract.SMS))
	p.requireReported(map[string]string{
		"ticket:b1": "EmailCancelTooLate", "ticket:b1:sms": "EmailCancelled", "ticket:b1:v2": "EmailSent", "ticket:b1:v2:sms": "EmailSent",
		"ticket:b2:sms": "EmailCancelled", "ticket:b4:sms": "EmailSent",
	})
	require.Zero(t, p.count("SELECT count(*) FROM notifications WHERE dedupe_key = 'ticket:b4'"))
	texts := twilio.SMS()
	require.Len(t, texts, 4)
	var bodies string
	for _, sms := range texts {
		bodies += sms.Body
	}
	require.Contains(t, bodies, "Code code.")
	require.Contains(t, bodies, "b4")
}
