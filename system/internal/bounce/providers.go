package bounce

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
)

// metadataName holds the reference in SendGrid's unique arguments and in Postmark's metadata.
const metadataName = "message_ref"

var errNotJSON = errors.New("the body is not the provider's JSON")

// decode skips a field of another type: other applications on the account put their own data into events.
func decode(body []byte, into any) error {
	err := json.Unmarshal(body, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); err == nil || ok && wrong.Field != "" {
		return nil
	}
	return errNotJSON
}

// sendGrid reads batches of the signed event webhook:
// https://www.twilio.com/docs/sendgrid/for-developers/tracking-events/event
type sendGrid struct{ key *ecdsa.PublicKey }

// sendGridKey returns nil for a text that is no verification key.
func sendGridKey(text string) *ecdsa.PublicKey {
	der, _ := base64.StdEncoding.DecodeString(text) // the next line fails too
	parsed, _ := x509.ParsePKIXPublicKey(der)
	key, _ := parsed.(*ecdsa.PublicKey)
	return key
}

func (s sendGrid) read(header http.Header, body []byte) ([]report, error) {
	signature, err := base64.StdEncoding.DecodeString(header.Get("X-Twilio-Email-Event-Webhook-Signature"))
	sum := sha256.Sum256(append([]byte(header.Get("X-Twilio-Email-Event-Webhook-Timestamp")), body...))
	if err != nil || !ecdsa.VerifyASN1(s.key, sum[:], signature) {
		return nil, errUnauthorized
	}
	var events []struct {
		Event, Type, Email, Status, Reason string

		Ref       string `json:"message_ref"`
		SMTPID    string `json:"smtp-id"`
		MessageID string `json:"sg_message_id"`
	}
	if err := decode(body, &events); err != nil {
		return nil, err
	}
	reports := make([]report, len(events))
	for i, e := range events {
		id, _, _ := strings.Cut(e.MessageID, ".") // the rest names SendGrid's servers
		r := report{refs: []string{e.Ref, e.SMTPID}, recipient: e.Email, providerID: id, detail: join(e.Type, e.Reason)}
		switch {
		case e.Event == "bounce":
			r.kind = bounceKind(e.Status, e.Reason, e.Email, e.Type == "bounce" || e.Type == "")
		case e.Event == "spamreport":
			r.kind = complaint
		case e.Event == "dropped" && (e.Reason == "Bounced Address" || e.Reason == "Spam Reporting Address" || e.Reason == "Invalid"):
			r.kind = blocklisted
		case e.Event == "dropped":
			r.kind = dropped
		}
		reports[i] = r
	}
	return reports, nil
}

// maxPostmarkValue is the longest value of Postmark's metadata, so a reference takes several fields.
const maxPostmarkValue = 80

func postmarkField(i int) string { return metadataName + strconv.Itoa(i+1) }

// readPostmark reads the bounce and spam complaint webhooks: https://postmarkapp.com/developer/webhooks/bounce-webhook
func readPostmark(_ http.Header, body []byte) ([]report, error) {
	var e struct {
		Type, Email, Details, MessageID string
		Metadata                        map[string]string
	}
	if err := decode(body, &e); err != nil {
		return nil, err
	}
	metadata := map[string]string{}
	for name, value := range e.Metadata { // they were names of headers, whose case a relay may change
		metadata[strings.ToLower(name)] = value
	}
	var ref strings.Builder
	for i := 0; metadata[postmarkField(i)] != ""; i++ {
		ref.WriteString(metadata[postmarkField(i)])
	}
	r := report{refs: []string{ref.String()}, recipient: e.Email, providerID: e.MessageID, detail: join(e.Type, e.Details)}
	switch e.Type { // Transient is a delay
	case "HardBounce", "BadEmailAddress":
		r.kind = bounceKind("", e.Details, e.Email, true)
	case "SoftBounce", "DnsError", "Blocked", "DMARCPolicy", "SpamNotification", "VirusNotification":
		r.kind = bounceKind("", e.Details, e.Email, false)
	case "SpamComplaint":
		r.kind = complaint
	case "SMTPApiError", "ManuallyDeactivated":
		r.kind = dropped
	}
	return []report{r}, nil
}

// mailgun reads its webhooks: https://documentation.mailgun.com/docs/mailgun/user-manual/webhooks/webhook-payloads
// Their signature does not cover the event, so here too the reference is what ties one to an email.
type mailgun struct{ key string }

func (m mailgun) read(_ http.Header, body []byte) ([]report, error) {
	var payload struct {
		Signature struct {
			Timestamp        json.Number
			Token, Signature string
			Parent           string `json:"parent-signature"` // of an event of a subaccount
		}
		Data struct {
			Event, Severity, Reason, Recipient string

			Message struct {
				Headers struct {
					MessageID string `json:"message-id"`
				}
			}
			Status struct {
				Code                 json.Number
				Message, Description string
				Enhanced             string `json:"enhanced-code"`
			} `json:"delivery-status"`
		} `json:"event-data"`
	}
	_ = json.Unmarshal(body, &payload) // what is no JSON has no signature
	mac := hmac.New(sha256.New, []byte(m.key))
	_, _ = mac.Write([]byte(payload.Signature.Timestamp.String() + payload.Signature.Token)) // never fails
	want := []byte(hex.EncodeToString(mac.Sum(nil)))
	if !hmac.Equal(want, []byte(payload.Signature.Signature)) && !hmac.Equal(want, []byte(payload.Signature.Parent)) {
		return nil, errUnauthorized
	}
	e := payload.Data
	reply := strings.TrimSpace(e.Status.Code.String() + " " + cmp.Or(e.Status.Message, e.Status.Description))
	r := report{refs: []string{e.Message.Headers.MessageID}, recipient: e.Recipient, detail: join(e.Reason, reply)}
	switch {
	case e.Event == "complained":
		r.kind = complaint
	case e.Event != "failed" || e.Severity != "permanent":
	case e.Reason == "suppress-bounce" || e.Reason == "suppress-complaint":
		r.kind = blocklisted
	case e.Reason == "suppress-unsubscribe":
		r.kind = dropped
	default:
		r.kind = bounceKind(e.Status.Enhanced, reply, e.Recipient, e.Reason == "bounce" || e.Reason == "hardfail")
	}
	return []report{r}, nil
}
