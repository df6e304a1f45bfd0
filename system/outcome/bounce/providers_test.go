package bounce

import (
	"crypto/ecdsa"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func basic(password string) http.Header {
	return http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte("user:"+password))}}
}

func (f *fixture) marshal(value any) string {
	text, err := json.Marshal(value)
	require.NoError(f.t, err)
	return string(text)
}

// A provider posts an event with these fields about an email. secret is right if it is testToken.
// Each returns only those of the email's headers that the real one does.
type webhookPoster func(f *fixture, m message, fields, secret string) int

func (f *fixture) sesEvent(m message, fields string) string {
	headers := []map[string]string{{"name": "Message-ID", "value": "<0100-1@email.amazonses.com>"}}
	for name := range m.header {
		if name != "Message-Id" {
			headers = append(headers, map[string]string{"name": name, "value": m.header.Get(name)})
		}
	}
	return fmt.Sprintf(`{%s,"mail":{"messageId":"0100-1","destination":[%q],"headersTruncated":false,"headers":%s}}`,
		strings.ReplaceAll(fields, "{to}", m.to), m.to, f.marshal(headers))
}

func viaSES(f *fixture, m message, fields, secret string) int {
	return f.post("ses", `{"Type":"Notification","TopicArn":"arn:aws:sns:eu-west-1:1:mail","Message":`+f.marshal(f.sesEvent(m, fields))+`}`, basic(secret))
}

func viaRawSES(f *fixture, m message, fields, secret string) int {
	return f.post("ses", f.sesEvent(m, fields), basic(secret))
}

func (f *fixture) sendGridEvent(m message, fields string) string {
	var api struct {
		Args json.RawMessage `json:"unique_args"`
	}
	require.NoError(f.t, json.Unmarshal([]byte(m.header.Get("X-SMTPAPI")), &api))
	return fmt.Sprintf(`{"email":%q,"timestamp":1767607200,"sg_message_id":"abc.filter-1.0",%s,%s`, m.to, fields, api.Args[1:])
}

// postSendGrid signs another body if the secret is wrong.
func (f *fixture) postSendGrid(secret string, events ...string) int {
	const timestamp = "1767607260"
	body := "[" + strings.Join(events, ",\r\n") + "]\r\n"
	sum := sha256.Sum256([]byte(timestamp + body + strings.TrimPrefix(secret, testToken)))
	signature, err := ecdsa.SignASN1(rand.Reader, f.sendGrid, sum[:])
	require.NoError(f.t, err)
	return f.post("sendgrid", body, http.Header{
		"X-Twilio-Email-Event-Webhook-Timestamp": {timestamp}, "X-Twilio-Email-Event-Webhook-Signature": {base64.StdEncoding.EncodeToString(signature)},
	})
}

func viaSendGrid(f *fixture, m message, fields, secret string) int {
	return f.postSendGrid(secret, f.sendGridEvent(m, fields))
}

func viaPostmark(f *fixture, m message, fields, secret string) int {
	metadata := map[string]string{}
	for name := range m.header {
		if field, ok := strings.CutPrefix(name, "X-Pm-Metadata-"); ok {
			metadata[field] = m.header.Get(name)
			require.True(f.t, len(field) <= 20 && len(metadata[field]) <= 80 && len(metadata) <= 10, "Postmark's limits")
		}
	}
	return f.post("postmark", fmt.Sprintf(`{"ID":42,"MessageID":"883953f4","Email":%q,"Metadata":%s,%s}`, m.to, f.marshal(metadata), fields), basic(secret))
}

func viaMailgun(f *fixture, m message, fields, secret string) int {
	mac := hmac.New(sha256.New, []byte(secret))
	_, _ = mac.Write([]byte("1767607260" + "a8ce0edb"))
	return f.post("mailgun", fmt.Sprintf(`{"signature":{"timestamp":"1767607260","token":"a8ce0edb","signature":"%x"},
		"event-data":{"timestamp":1767607200.5,"recipient":%q,"message":{"headers":{"message-id":%q}},%s}}`,
		mac.Sum(nil), m.to, strings.Trim(m.header.Get("Message-ID"), "<>"), fields), http.Header{})
}

func sesBounce(bounceType, subType, recipient string) string {
	return fmt.Sprintf(`"notificationType":"Bounce","bounce":{"bounceType":%q,"bounceSubType":%q,"bouncedRecipients":[{"emailAddress":"{to}"%s}]}`,
		bounceType, subType, recipient)
}

func mailgunFailure(severity, reason string, code int, reply string) string {
	return fmt.Sprintf(`"event":"failed","severity":%q,"reason":%q,"delivery-status":{"attempt-no":1,"code":%d,"message":%q}`, severity, reason, code, reply)
}

func TestProviders(t *testing.T) {
	t.Parallel()
	f, otherApp := newFixture(t), newFixture(t)
	otherApp.secret.Store(&secret{key: []byte("another")}) // the databases of tests are copies of one
	for i, c := range []struct {
		post         webhookPoster
		fields, want string
	}{
		{viaSES, sesBounce("Permanent", "General", `,"action":"failed","status":"5.1.1","diagnosticCode":"smtp; 550 5.1.1 user unknown"`), hard},
		{viaRawSES, sesBounce("Permanent", "NoEmail", ``), hard},
		{viaSES, sesBounce("Permanent", "General", `,"status":"5.7.1","diagnosticCode":"smtp; 550 5.7.1 Rejected"`), soft},
		{viaSES, sesBounce("Permanent", "OnAccountSuppressionList", ``), listed},
		{viaSES, sesBounce("Transient", "MailboxFull", ``), soft},
		{viaSES, sesBounce("Transient", "MailboxFull", `,"diagnosticCode":"smtp; 550 5.1.1 Invalid recipient"`), soft},
		{viaSES, sesBounce("Permanent", "General", `,"diagnosticCode":"smtp; 550 5.1.1 Recipient overquota"`), soft},
		{viaSES, sesBounce("Permanent", "General", `,"diagnosticCode":"smtp; 552 Aborted"`), hard},
		{viaSES, sesBounce("Permanent", "General", `,"diagnosticCode":"smtp; 550 Access denied"`), hard},
		{viaSES, sesBounce("Transient", "General", `,"diagnosticCode":"smtp; 550 5.1.1 Niet afgeleverd"`), soft},
		{viaSES, sesBounce("Transient", "General", `,"diagnosticCode":"smtp; 550 5.4.4 Invalid domain"`), hard},
		{viaSES, strings.Replace(sesBounce("Permanent", "General", ``), "{to}", "member@else.test", 1), soft},
		{viaSES, `"eventType":"Complaint","complaint":{"complaintSubType":"OnAccountSuppressionList"}`, listedComplainer},
		{viaSES, sesBounce("Transient", "General", ``), nothing}, // out of office
		{viaSES, `"eventType":"Complaint","complaint":{"complaintFeedbackType":"abuse","complaintSubType":null}`, complained},
		{viaSES, `"notificationType":"Complaint","complaint":{}`, complained},
		{viaSES, `"notificationType":"Complaint","complaint":{"complaintFeedbackType":"not-spam"}`, nothing},
		{viaSES, `"eventType":"Reject","reject":{"reason":"Bad content"}`, failed},
		{viaSES, `"eventType":"DeliveryDelay"`, nothing},

		{viaSendGrid, `"event":"bounce","type":"bounce","status":"5.0.0","reason":"500 unknown recipient"`, hard},
		{viaSendGrid, `"event":"bounce","type":"bounce","status":"5.2.2","reason":"552 5.2.2 Out of storage"`, soft},
		{viaSendGrid, `"event":"bounce","type":"blocked","status":"5.0.0","reason":"554 Not today"`, soft},
		{viaSendGrid, `"event":"dropped","reason":"Bounced Address"`, listed},
		{viaSendGrid, `"event":"dropped","reason":"Spam Content"`, failed},
		{viaSendGrid, `"event":"dropped","reason":"Spam Reporting Address"`, listedComplainer},
		{viaSendGrid, `"event":"spamreport"`, complained},
		{viaSendGrid, `"event":"deferred","response":"450 later"`, nothing},

		{viaPostmark, `"RecordType":"Bounce","Type":"HardBounce","TypeCode":1,"Details":"No details"`, hard},
		{viaPostmark, `"RecordType":"Bounce","Type":"HardBounce","TypeCode":1,"Details":"smtp;550 5.7.1 Rejected by policy"`, soft},
		{viaPostmark, `"Type":"HardBounce","Details":"smtp;550 5.1.1 <member@else.test>: Recipient address rejected: User unknown"`, soft},
		{viaPostmark, `"Type":"HardBounce","Details":"smtp;550 5.1.1 No such user, write to <postmaster@else.test>"`, hard},
		{viaSendGrid, `"event":"bounce","type":"bounce","status":"5.1.1","reason":"550 <member@else.test>... User unknown"`, soft},
		{viaSES, sesBounce("Permanent", "General", `,"diagnosticCode":"smtp; 550 5.7.1 <{to}>: Recipient address rejected: User unknown"`), hard},
		{viaPostmark, `"RecordType":"Bounce","Type":"SoftBounce","TypeCode":4096,"Details":"smtp;552 Mailbox full"`, soft},
		{viaPostmark, `"RecordType":"Bounce","Type":"Transient","TypeCode":2`, nothing},
		{viaPostmark, `"RecordType":"Bounce","Type":"AutoResponder","TypeCode":64`, nothing},
		{viaPostmark, `"RecordType":"Bounce","Type":"SMTPApiError","TypeCode":100007`, listed},
		{viaPostmark, `"Type":"SMTPApiError","Details":"You tried to send to recipient(s) that have been marked as inactive."`, listed},
		{viaPostmark, `"Type":"SMTPApiError","Details":"The 'From' address is not a Sender Signature on your account."`, failed},
		{viaPostmark, `"Type":"ManuallyDeactivated"`, listed},
		{viaPostmark, `"Type":"Transient","Details":"smtp;554 5.4.7 delivery time expired"`, soft},
		{viaPostmark, `"Type":"Transient","Details":"smtp;400 4.4.7 Message delayed"`, nothing},
		{viaPostmark, `"RecordType":"SpamComplaint","Type":"SpamComplaint"`, complained},

		{viaMailgun, mailgunFailure("permanent", "generic", 550, "5.1.1 Nobody here"), hard},
		{viaMailgun, mailgunFailure("permanent", "bounce", 550, "Nobody here"), hard},
		{viaMailgun, mailgunFailure("permanent", "bounce", 554, "5.7.1 Not today"), soft},
		{viaMailgun, mailgunFailure("permanent", "old", 602, "Too old"), soft},
		{viaMailgun, mailgunFailure("permanent", "suppress-bounce", 605, ""), listed},
		{viaMailgun, mailgunFailure("temporary", "generic", 452, "4.2.2 Full"), nothing},
		{viaMailgun, mailgunFailure("permanent", "suppress-complaint", 607, ""), listedComplainer},
		{viaMailgun, `"delivery-status":{"code":"5.1.1"},"event":"failed","severity":"permanent","reason":"generic"`, hard},
		{viaMailgun, `"event":"complained"`, complained},
		{viaMailgun, `"event":"delivered"`, nothing},
	} {
		key, to := fmt.Sprintf("ticket:%0249d", i), fmt.Sprintf("guest%d@example.test", i) // the longest key
		m := f.accept(f.sendingAs(key, to))
		assert.Equal(t, http.StatusUnauthorized, c.post(f, m, c.fields, "wrong"), c.fields)
		assert.Equal(t, http.StatusOK, c.post(f, otherApp.sendingAs(key, to), c.fields, testToken), c.fields)
		assert.Equal(t, nothing, f.effects(m), c.fields)
		for range 2 {
			assert.Equal(t, http.StatusOK, c.post(f, m, c.fields, testToken), c.fields)
			assert.Equal(t, c.want, f.effects(m), c.fields)
		}
	}
	for _, path := range []string{"ses", "sendgrid", "postmark", "mailgun"} {
		assert.Equal(t, http.StatusUnauthorized, f.post(path, `{}`, http.Header{}), path)
	}
}

func TestEachProviderInAnyOrder(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, c := range []struct {
		post   webhookPoster
		events [3]string // soft, hard, complaint
	}{
		{viaSES, [3]string{sesBounce("Transient", "MailboxFull", ""), sesBounce("Permanent", "General", ""), `"eventType":"Complaint"`}},
		{viaSendGrid, [3]string{`"event":"bounce","type":"blocked"`, `"event":"bounce","type":"bounce"`, `"event":"spamreport"`}},
		{viaPostmark, [3]string{`"Type":"SoftBounce"`, `"Type":"HardBounce"`, `"Type":"SpamComplaint"`}},
		{viaMailgun, [3]string{mailgunFailure("permanent", "old", 602, ""), mailgunFailure("permanent", "bounce", 550, ""), `"event":"complained"`}},
	} {
		for order, want := range map[string]string{"010": hard, "101": hard, "201": "bounced complained EmailBounced suppressed:complained"} {
			m := f.sent(fmt.Sprint("guest", i, "-", order))
			for _, digit := range order {
				require.Equal(t, http.StatusOK, c.post(f, m, c.events[digit-'0'], testToken))
			}
			assert.Equal(t, want, f.effects(m), "%s in order %s", c.events, order)
		}
	}
	require.Equal(t, "12", f.query(`SELECT count(*)::text FROM provider_reports WHERE reason LIKE 'hard bounce%'`))
	require.Equal(t, 12, f.seen.count("report bounced"))
}

func TestOneEventOfABatchDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	early, last := f.sending("early"), f.sent("last")
	events := []string{f.sendGridEvent(early, `"event":"bounce"`), `{"event":"bounce","email":"x@y.test","status":5,"type":{},"message_ref":[1]}`}
	for range 5000 {
		events = append(events, `{"event":"delivered","email":"someone@example.test","smtp-id":"<1@other.test>"}`)
	}
	events = append(events, fmt.Sprintf(`{"event":"bounce","smtp-id":%q}`, last.header.Get("Message-ID")))
	require.Equal(t, http.StatusServiceUnavailable, f.postSendGrid(testToken, events...))
	require.Equal(t, hard, f.effects(last))
	require.Equal(t, "bounced suppressed:bounced", f.effects(early), "the event waits for SENT")

	_, err := f.Store.Attempts().Ambiguous(t.Context(), early.row.ID, early.row.Token, "no reply")
	require.NoError(t, err)
	require.Equal(t, "SENT", f.status(early), "the report has proved it")
	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, events...))
	require.Equal(t, hard, f.effects(early))
	require.Equal(t, hard, f.effects(last))
}

func TestSNS(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var fetched atomic.Bool
	sns := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { fetched.Store(true) }))
	defer sns.Close()
	url := sns.URL + "/?Action=ConfirmSubscription&Token=2336412f37"
	confirmation := `{"Type":"SubscriptionConfirmation","Message":"Visit it.","SubscribeURL":"` + url + `"}`

	response, err := http.Post(f.url+"/webhooks/ses", "text/plain", strings.NewReader(confirmation))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Contains(t, response.Header.Get("WWW-Authenticate"), "Basic", "SNS waits for the challenge")
	require.Empty(t, f.seen.text())

	require.Equal(t, http.StatusOK, f.post("ses", confirmation, basic(testToken)))
	require.Contains(t, f.seen.text(), url)
	require.False(t, fetched.Load())

	const validated = "Successfully validated SNS topic for Amazon SES event publishing."
	require.Equal(t, http.StatusOK, f.post("ses", validated, basic(testToken)))
	require.Equal(t, http.StatusOK, f.post("ses", `{"Type":"Notification","Message":"`+validated+`"}`, basic(testToken)))
	require.Zero(t, f.seen.count(Unreadable))

	require.Equal(t, http.StatusOK, f.post("ses", "{"+sesBounce("Permanent", "General", "")+"}", basic(testToken)))
	require.Contains(t, f.seen.text(), "Include original email headers")
}

func TestWrongSettingsAreNamed(t *testing.T) {
	t.Parallel()
	require.Empty(t, Settings{BounceAddress: "bounces@shop.test"}.CheckBounces())
	for name, s := range map[string]Settings{
		"BOUNCE_ADDRESS": {BounceAddress: "Shop <b@shop.test>"}, "SES_WEBHOOK_PASSWORD": {SESWebhookPassword: "short"},
		"POSTMARK_WEBHOOK_PASSWORD": {PostmarkWebhookPassword: "short"}, "SENDGRID_WEBHOOK_KEY": {SendGridWebhookKey: "SG.an-api-key"},
		"MAILGUN_WEBHOOK_KEY": {MailgunWebhookKey: testToken + "\n"}, "EMAIL_WEBHOOK_PASSWORD": {EmailWebhookPassword: "short"},
	} {
		require.ErrorContains(t, first(s.CheckBounces()), name+": ")
	}
}
