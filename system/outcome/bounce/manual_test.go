package bounce

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/outcome/resendhook"
)

// viaResend takes the type of the event, and further fields of its data after a comma.
func viaResend(f *fixture, m message, fields, secret string) int {
	handler, err := resendhook.New(resendhook.Config{
		Secret: "whsec_" + base64.StdEncoding.EncodeToString([]byte(testToken)), Store: f.Store.Outcomes(), Reports: resendhook.Reports{DB: f.DB}, Suppressions: resendhook.Suppressions{DB: f.DB, Store: f.Store},
		Tag: "key", KeyOf: func(tag string) (string, bool) { return tag, true }, Count: f.seen, Log: f.Log, Timeout: time.Minute,
	})
	require.NoError(f.t, err)
	eventType, _, _ := strings.Cut(fields, ",")
	body := fmt.Sprintf(`{"type":%q,"data":{"email_id":"a","to":[%q],"tags":{"key":%q}%s}}`, eventType, m.to, m.row.DedupeKey, fields[len(eventType):])
	timestamp := fmt.Sprint(time.Now().Unix())
	mac := hmac.New(sha256.New, []byte(secret))
	_, _ = mac.Write([]byte("1." + timestamp + "." + body))
	request, response := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)), httptest.NewRecorder()
	request.Header = http.Header{"Svix-Id": {"1"}, "Svix-Timestamp": {timestamp}, "Svix-Signature": {"v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))}}
	handler.ServeHTTP(response, request)
	return response.Code
}

// viaEmail takes the part of a report that precedes the original.
func viaEmail(f *fixture, m message, report, _ string) int {
	return f.post("email", multipartReport(report, part("message/rfc822", m.raw)), http.Header{})
}

var sources = map[string]webhookPoster{
	"email": viaEmail, "ses": viaSES, "sendgrid": viaSendGrid, "postmark": viaPostmark, "mailgun": viaMailgun, "resend": viaResend,
}

// events are those that each source sends for one case. A source that cannot report the case is left out.
type events map[string][]string

// permanent is a bounce that each provider calls permanent.
func permanent(reply string) events {
	return events{
		"email":    {statusPart(recipient("{to}", "failed", "5.0.0", "smtp; "+reply))},
		"ses":      {sesBounce("Permanent", "General", fmt.Sprintf(`,"diagnosticCode":%q`, reply))},
		"sendgrid": {fmt.Sprintf(`"event":"bounce","type":"bounce","reason":%q`, reply)},
		"postmark": {fmt.Sprintf(`"Type":"HardBounce","Details":%q`, reply)},
		"mailgun":  {mailgunFailure("permanent", "bounce", 550, reply[4:])},
		"resend":   {fmt.Sprintf(`email.bounced,"bounce":{"type":"Permanent","subType":"General","diagnosticCode":[%q]}`, reply)},
	}
}

const resendsAutomaticReply = `email.bounced,"bounce":{"type":"Transient","subType":"General"}`

var manualCases = map[string]events{
	"unknown or closed mailbox":                   permanent("550 5.1.1 <{to}>: User unknown"),
	"unknown domain":                              permanent("550 Host unknown (Name server: example.test: host not found)"),
	"unknown host outside the recipient's domain": permanent("550 Host unknown (Name server: smpt.provider.test: host not found)"),
	"full mailbox":                                permanent("552 5.2.2 Mailbox full"),
	"policy rejection":                            permanent("550 5.7.1 Rejected by policy"),
	"block of the sender":                         permanent("521 5.2.1 : AOL will not accept delivery of this message."),
	"expiry in a queue":                           permanent("554 5.4.7 Delivery time expired"),
	"dead member of an alias":                     ofOtherAddress("member@example.test"),
	"forward to a dead address":                   permanent("550 5.1.1 <former@else.test>: User unknown"),
	"address on the provider's suppression list": {
		"ses": {sesBounce("Permanent", "OnAccountSuppressionList", "")}, "sendgrid": {`"event":"dropped","reason":"Bounced Address"`},
		"postmark": {`"Type":"SMTPApiError"`}, "mailgun": {mailgunFailure("permanent", "suppress-bounce", 605, "")}, "resend": {"email.suppressed"},
	},
	"drop after an unsubscribe from all emails": {
		"ses": {sesBounce("Permanent", "UnsubscribedRecipient", "")}, "sendgrid": {`"event":"dropped","reason":"Unsubscribed Address"`},
		"mailgun": {mailgunFailure("permanent", "suppress-unsubscribe", 606, "")},
	},
	"drop after an unsubscribe from one topic": {
		"sendgrid": {`"event":"dropped","reason":"Unsubscribed Address","asm_group_id":7`},
		"mailgun":  {mailgunFailure("permanent", "suppress-unsubscribe", 606, "") + `,"tags":["news"]`},
	},
	"spam complaint": {
		"email": {part("message/feedback-report", "Feedback-Type: abuse\r\n")}, "ses": {`"eventType":"Complaint"`}, "sendgrid": {`"event":"spamreport"`},
		"postmark": {`"Type":"SpamComplaint"`}, "mailgun": {`"event":"complained"`}, "resend": {"email.complained"},
	},
	"unsubscribe from all emails": {
		"ses":      {`"eventType":"Subscription","subscription":{"newTopicPreferences":{"unsubscribeAll":true}}`},
		"sendgrid": {`"event":"unsubscribe"`}, "mailgun": {`"event":"unsubscribed"`},
		"postmark": {`"RecordType":"SubscriptionChange","Origin":"Recipient","SuppressSending":true,"SuppressionReason":"ManualSuppression"`},
		"resend":   {`contact.updated,"id":"c1","email":"{to}","unsubscribed":true`},
	},
	"unsubscribe from one topic": {
		"ses":      {`"eventType":"Subscription","subscription":{"newTopicPreferences":{"unsubscribeAll":false}}`},
		"sendgrid": {`"event":"group_unsubscribe","asm_group_id":7`}, "mailgun": {`"event":"unsubscribed","tags":["news"]`},
		"resend": {`contact.updated,"id":"c2","email":"{to}","unsubscribed":false`},
	},
	"delay notice": {
		"email": {statusPart(recipient("{to}", "delayed", "4.4.1", ""))}, "ses": {`"eventType":"DeliveryDelay"`}, "sendgrid": {`"event":"deferred"`},
		"postmark": {`"Type":"Transient"`}, "mailgun": {mailgunFailure("temporary", "generic", 451, "")}, "resend": {"email.delivery_delayed"},
	},
	"out-of-office reply": {
		"email": {part("text/plain", "I am away.")}, "ses": {sesBounce("Transient", "General", "")}, "postmark": {`"Type":"AutoResponder"`},
		"resend": {"email.delivered", resendsAutomaticReply},
	},
}

func ofOtherAddress(dead string) events {
	all := permanent("550 5.1.1 <" + dead + ">: Recipient address rejected: User unknown")
	all["email"] = []string{statusPart(unknownUser(dead))}
	return all
}

// manualTable returns the columns Bounced and Suppressed for each case that the manual names.
func manualTable(t *testing.T) map[string][2]bool {
	t.Helper()
	page, err := os.ReadFile("../../../docs/system/bounces-and-complaints.md")
	require.NoError(t, err)
	_, table, _ := strings.Cut(string(page), "|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	cases := map[string][2]bool{}
	for row := range strings.Lines(table) {
		cells := strings.Split(strings.Trim(row, "| \n"), " | ")
		for name := range strings.SplitSeq(cells[0], ", ") {
			cases[name] = [2]bool{cells[1] == "yes", cells[2] == "yes"}
		}
	}
	return cases
}

func TestEverySourceFollowsTheManualsTable(t *testing.T) {
	t.Parallel()
	f, table, emails := newFixture(t), manualTable(t), 0
	require.Len(t, table, len(manualCases))
	for name, want := range table {
		require.Contains(t, manualCases, name)
		for source, reports := range manualCases[name] {
			emails++
			m := f.sent(fmt.Sprint("guest", emails))
			report := func() [2]bool {
				for _, fields := range reports {
					require.Equal(t, http.StatusOK, sources[source](f, m, strings.ReplaceAll(fields, "{to}", m.to), testToken))
				}
				effects := f.effects(m)
				return [2]bool{strings.Contains(effects, "EmailBounced"), strings.Contains(effects, "suppressed:")}
			}
			assert.Equal(t, want, report(), "%s from %s", name, source)
			assert.Equal(t, strings.HasSuffix(name, "from all emails"), strings.HasSuffix(f.effects(m), ":unsubscribed"), "%s from %s", name, source)
			_, err := f.Store.Suppressions().Lift(t.Context(), m.to, "")
			require.NoError(t, err)
			assert.Equal(t, [2]bool{want[0], false}, report(), "%s from %s, repeated after a lift", name, source)
		}
	}
}

func TestResendsBounceWithoutAReplyCountsUntilTheDelivery(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.sent("anna")
	for _, step := range [][2]string{
		{resendsAutomaticReply, "EmailBounced"},
		{"email.delivered", "EmailSent"},
		{resendsAutomaticReply, "EmailSent"},
		{permanent("550 5.1.1 User unknown")["resend"][0], "EmailBounced"},
	} {
		require.Equal(t, http.StatusOK, viaResend(f, m, step[0], testToken))
		require.Equal(t, step[1], f.decisiveEvent(m), step[0])
	}
}

func TestARelayThatBouncesEverythingSuppressesNobody(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i := range 55 {
		m := f.accept(f.sendingAs(fmt.Sprint("ticket:", i), fmt.Sprintf("c%d@mail%d.test", i, i%5)))
		f.postEmail(m.hardBounce())
	}
	require.Equal(t, "0", f.query(`SELECT count(*)::text FROM suppressions`))
	require.Equal(t, "relay-rejects-all", f.query(`SELECT string_agg(kind, ' ') FROM alerts`))
	require.Equal(t, 55, f.seen.count("report bounced"))
}
