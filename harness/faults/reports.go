package faults

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/internal/sleep"
)

// reportSecret is every provider's password or key. SendGrid's public key and Mailgun's signature derive from it.
const reportSecret = "mailproof-harness-reports-secret"

var reportSettings = map[string]string{
	"NOTIFYD_SES_WEBHOOK_PASSWORD": reportSecret, "NOTIFYD_POSTMARK_WEBHOOK_PASSWORD": reportSecret, "NOTIFYD_MAILGUN_WEBHOOK_KEY": reportSecret,
	"NOTIFYD_RESEND_WEBHOOK_SECRET": "whsec_" + base64.StdEncoding.EncodeToString([]byte(reportSecret)),
	"NOTIFYD_SENDGRID_WEBHOOK_KEY":  "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE9M9RveVY2mLZ3BVofMg5Gs8aR15iEMDZLMmQf4pOcHftfU0vAd3FKZ1lmjtaZq6Ink2oBvaiQqi7uDaZ3/wUwg==",
	"NOTIFYD_BOUNCE_ADDRESS":        "tickets@example.test", // it opens the route for emails
}

// reportForms have a route, its words for a delivery and a complaint, and a body. Neither event changes a booking's status.
var reportForms = [][4]string{
	{"ses", "Delivery", "Complaint", `{"eventType":"$EVENT","delivery":{"recipients":[$TO]},"mail":{"headers":[{"name":"X-Message-Ref","value":"$REF"}]}}`},
	{"sendgrid", "delivered", "spamreport", `[{"event":"$EVENT","email":$TO,"message_ref":"$REF"}]`},
	{"postmark", "Delivery", "SpamComplaint", `{"RecordType":"$EVENT","Recipient":$TO,"Metadata":{"message_ref1":"$REF"}}`},
	{"mailgun", "delivered", "complained", `{"event-data":{"event":"$EVENT","recipient":$TO,"message":{"headers":{"message-id":"$REF"}}},
		"signature":{"timestamp":1,"token":"token","signature":"5426eb77a3491aef7693f6ad1ad0bdb21c99f31823fd038e916d3f22d8e12623"}}`},
	{"resend", "delivered", "complained", `{"type":"email.$EVENT","data":{"email_id":"$REF","tags":{"dedupe":"$TAG"}}}`},
	{"email", "abuse", "abuse", "Content-Type: multipart/report; boundary=b\n\n--b\nContent-Type: message/feedback-report\n\nFeedback-Type: $EVENT\n\n" +
		"--b\nContent-Type: text/rfc822-headers\n\nMessage-ID: <$REF@shop.test>\n\n--b--\n"},
}

// reportsArrive posts one report for each of the oldest stored tickets. It is slower than the customers, so it has
// reports left while an outage stops all sending. Its witness names the tickets: the run goes on until each report is accepted.
func reportsArrive(s Site, p Params) Outage {
	return Outage{Target: "webhooks", Inject: func(ctx context.Context) (Witness, error) {
		keys, began := []string(nil), time.Now()
		goesOn := func() bool {
			return time.Since(began) < p.Lasts || len(keys) == 0 && time.Since(began) < p.Lasts+p.Wait
		}
		for goesOn() && sleep.For(ctx, 100*time.Millisecond) {
			for _, a := range s.Mail.Ledger() {
				if a.Stored && !a.Open() && strings.HasPrefix(a.Key, "ticket:") && !slices.Contains(keys, a.Key) {
					s.Webhooks.repeat(nthReport(len(keys), a), 0)
					keys = append(keys, a.Key)
					break
				}
			}
		}
		w := counted(len(keys), "reports were posted")
		w.Keys = keys
		return w, ctx.Err()
	}}
}

// nthReport takes the routes and their events in turn. It carries the credentials of all providers.
func nthReport(n int, a ledger.Attempt) signedHook {
	form := reportForms[n%len(reportForms)]
	ref, _, _ := strings.Cut(strings.TrimPrefix(a.MessageID, "<"), "@")
	body := strings.NewReplacer("$EVENT", form[1+n/len(reportForms)%2], "$REF", ref, "$TO", strconv.Quote(a.Recipient),
		"$TAG", base64.RawURLEncoding.EncodeToString([]byte(a.Key))).Replace(form[3])
	hook := sign(reportSettings["NOTIFYD_RESEND_WEBHOOK_SECRET"], strconv.FormatInt(time.Now().Unix(), 10), body)
	key, _ := ecdsa.ParseRawPrivateKey(elliptic.P256(), []byte(reportSecret))      // it has 32 bytes
	signature, _ := crypto.SignMessage(key, rand.Reader, hook.body, crypto.SHA256) // fails only for a bad key
	hook.header.Set("X-Twilio-Email-Event-Webhook-Signature", base64.StdEncoding.EncodeToString(signature))
	hook.header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("harness:"+reportSecret)))
	hook.header.Set(routeHeader, form[0])
	return hook
}
