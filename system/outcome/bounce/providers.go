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
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mailproof/system/outcome/feedback"
	"mailproof/system/platform/httpserver"
)

// metadataName holds the reference in SendGrid's unique arguments and in Postmark's metadata.
const metadataName = "message_ref"

var errNotJSON = errors.New("the body is not the provider's JSON")

// decode skips a field of another type: other applications on the account put their own data into events.
func decode(body []byte, into any) error {
	err := json.Unmarshal(body, into)
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	isForeignField := ok && httpserver.RefusedField(wrong) != ""
	if err == nil || isForeignField {
		return nil
	}
	return errNotJSON
}

// sendGrid reads batches of the signed event webhook:
// https://www.twilio.com/docs/sendgrid/for-developers/tracking-events/event
type sendGrid struct{ keys []*ecdsa.PublicKey }

// sendGridKeys returns nil unless the setting consists of verification keys, separated by commas.
func sendGridKeys(setting string) (keys []*ecdsa.PublicKey) {
	for text := range strings.SplitSeq(setting, ",") {
		der, _ := base64.StdEncoding.DecodeString(text) // the next line fails too
		parsed, _ := x509.ParsePKIXPublicKey(der)
		key, ok := parsed.(*ecdsa.PublicKey)
		if !ok {
			return nil
		}
		keys = append(keys, key)
	}
	return keys
}

func (s sendGrid) read(header http.Header, body []byte) ([]report, error) {
	signature, err := base64.StdEncoding.DecodeString(header.Get("X-Twilio-Email-Event-Webhook-Signature"))
	sum := sha256.Sum256(append([]byte(header.Get("X-Twilio-Email-Event-Webhook-Timestamp")), body...))
	verifies := func(key *ecdsa.PublicKey) bool { return ecdsa.VerifyASN1(key, sum[:], signature) }
	if err != nil || !slices.ContainsFunc(s.keys, verifies) {
		return nil, errUnauthorized
	}
	var events []struct {
		Event, Type, Email, Status, Reason string
		Timestamp                          any

		Ref       string `json:"message_ref"`
		SMTPID    string `json:"smtp-id"`
		MessageID string `json:"sg_message_id"`
		EventID   string `json:"sg_event_id"`
		Group     int    `json:"asm_group_id"` // a reader can leave one group alone
	}
	if err := decode(body, &events); err != nil {
		return nil, err
	}
	reports := make([]report, len(events))
	for i, e := range events {
		id, _, _ := strings.Cut(e.MessageID, ".") // the rest names SendGrid's servers
		r := report{refs: []string{e.Ref, e.SMTPID}, recipient: e.Email, providerID: id, eventID: e.EventID, detail: join(e.Type, e.Reason)}
		switch {
		case e.Event == "processed" || e.Event == "deferred":
			r.kind = feedback.Accepted
			r.date = e.Timestamp
		case e.Event == "delivered":
			r.kind = feedback.Delivered
			r.deliveredTo = []string{e.Email}
		case e.Event == "bounce" && (e.Type == "bounce" || e.Type == ""):
			r.kind = feedback.OfBounce(e.Status, e.Reason, e.Email, feedback.SaysHard)
		case e.Event == "bounce":
			r.kind = feedback.OfBounce(e.Status, e.Reason, e.Email, feedback.SaysSoft)
		case e.Event == "spamreport":
			r.kind = feedback.Complaint
		case e.Event == "dropped" && e.Reason == "Spam Reporting Address":
			r.kind = feedback.BlocklistedComplainer
		case e.Event == "dropped" && (e.Reason == "Bounced Address" || e.Reason == "Invalid"):
			r.kind = feedback.Blocklisted
		case e.Event == "unsubscribe": // that from one group is group_unsubscribe
			r.kind = feedback.Unsubscribe
		case e.Event == "dropped" && e.Reason == "Unsubscribed Address" && e.Group == 0:
			r.kind = feedback.DroppedUnsubscribed
		case e.Event == "dropped":
			r.kind = feedback.Dropped
		}
		reports[i] = r
	}
	return reports, nil
}

// maxPostmarkValue is the longest value of Postmark's metadata, so a reference takes several fields.
const maxPostmarkValue = 80

func postmarkField(i int) string { return metadataName + strconv.Itoa(i+1) }

var (
	deliveryExpired   = regexp.MustCompile(`(?i)\b5\.4\.7\b|\b(time|message|queue)[ .]expired`)
	inactiveRecipient = regexp.MustCompile(`(?i)\binactive (recipient|address)|marked as inactive|suppress|\b406\b`)
)

// readPostmark reads the delivery, bounce and spam complaint webhooks: https://postmarkapp.com/developer/webhooks/bounce-webhook
func readPostmark(_ http.Header, body []byte) ([]report, error) {
	var e struct {
		RecordType, Type, Email, Recipient, Details, MessageID string
		Metadata                                               map[string]string
		BouncedAt                                              any

		Origin, SuppressionReason, ChangedAt string
		SuppressSending                      bool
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
	switch cmp.Or(e.Type, e.RecordType) {
	case "Delivery":
		r.kind = feedback.Delivered
		r.deliveredTo = []string{e.Recipient}
	case "HardBounce", "BadEmailAddress":
		r.kind = feedback.OfBounce("", e.Details, e.Email, feedback.SaysHard)
	case "SoftBounce", "DnsError", "Blocked", "DMARCPolicy", "SpamNotification", "VirusNotification":
		r.kind = feedback.OfBounce("", e.Details, e.Email, feedback.SaysSoft)
	case "Transient":
		r.kind = feedback.Accepted
		r.date = e.BouncedAt
		if deliveryExpired.MatchString(e.Details) { // otherwise a delay
			r.kind = feedback.SoftBounce
		}
	case "SpamComplaint":
		r.kind = feedback.Complaint
	case "SubscriptionChange": // https://postmarkapp.com/developer/webhooks/subscription-change-webhook
		r.recipient = e.Recipient
		r.eventID = e.ChangedAt
		isUnsubscribe := e.SuppressSending && e.Origin == "Recipient" && e.SuppressionReason == "ManualSuppression"
		if isUnsubscribe && ref.Len() > 0 { // it covers one message stream, which must be that of our emails
			r.kind = feedback.Unsubscribe
			r.ofOneStream = true
		}
	case "ManuallyDeactivated":
		r.kind = feedback.Blocklisted
	case "SMTPApiError": // https://postmarkapp.com/developer/webhooks/smtp-api-error
		r.kind = feedback.Dropped
		if e.Details == "" || inactiveRecipient.MatchString(e.Details) { // an error of the sender must suppress nobody
			r.kind = feedback.Blocklisted
		}
	}
	return []report{r}, nil
}

// mailgun reads its webhooks: https://documentation.mailgun.com/docs/mailgun/user-manual/webhooks/webhook-payloads
// Their signature does not cover the event, so only an event with a reference counts.
type mailgun struct{ keys []string }

func (m mailgun) read(_ http.Header, body []byte) ([]report, error) {
	var payload struct {
		Signature struct {
			Timestamp        json.Number
			Token, Signature string
			Parent           string `json:"parent-signature"` // of an event of a subaccount
		}
		Data struct {
			ID, Event, Severity, Reason, Recipient string
			Tags                                   []string
			Timestamp                              any

			Message struct {
				Headers struct {
					MessageID string `json:"message-id"`
				}
			}
			Status struct {
				Code                 any // a number, or a text such as "5.1.1"
				Message, Description string
				Enhanced             string `json:"enhanced-code"`
			} `json:"delivery-status"`
		} `json:"event-data"`
	}
	err := decode(body, &payload)
	verifies := func(key string) bool {
		mac := hmac.New(sha256.New, []byte(key))
		_, _ = mac.Write([]byte(payload.Signature.Timestamp.String() + payload.Signature.Token)) // never fails
		want := []byte(hex.EncodeToString(mac.Sum(nil)))
		return hmac.Equal(want, []byte(payload.Signature.Signature)) || hmac.Equal(want, []byte(payload.Signature.Parent))
	}
	if err != nil || !slices.ContainsFunc(m.keys, verifies) { // what is no JSON has no signature
		return nil, errUnauthorized
	}
	e, code := payload.Data, ""
	if e.Status.Code != nil {
		code = fmt.Sprint(e.Status.Code)
	}
	reply := strings.TrimSpace(code + " " + cmp.Or(e.Status.Message, e.Status.Description))
	r := report{refs: []string{e.Message.Headers.MessageID}, recipient: e.Recipient, eventID: e.ID, detail: join(e.Reason, reply)}
	hasTopic := slices.ContainsFunc(e.Tags, func(tag string) bool { return tag != "*" }) // a reader can leave one tag alone
	willRetry := e.Event == "failed" && e.Severity == "temporary"
	switch {
	case e.Event == "accepted" || willRetry:
		r.kind = feedback.Accepted
		r.date = e.Timestamp
	case e.Event == "delivered":
		r.kind = feedback.Delivered
		r.deliveredTo = []string{e.Recipient}
	case e.Event == "complained":
		r.kind = feedback.Complaint
	case e.Event == "unsubscribed" && !hasTopic:
		r.kind = feedback.Unsubscribe
	case e.Event != "failed" || e.Severity != "permanent":
	case e.Reason == "suppress-complaint":
		r.kind = feedback.BlocklistedComplainer
	case e.Reason == "suppress-bounce":
		r.kind = feedback.Blocklisted
	case e.Reason == "suppress-unsubscribe" && !hasTopic:
		r.kind = feedback.DroppedUnsubscribed
	case e.Reason == "suppress-unsubscribe":
		r.kind = feedback.Dropped
	default:
		provider := map[string]feedback.Verdict{"bounce": feedback.SaysHard, "hardfail": feedback.SaysHard, "old": feedback.SaysSoft, "espblock": feedback.SaysSoft}[e.Reason]
		r.kind = feedback.OfBounce(cmp.Or(e.Status.Enhanced, code), reply, e.Recipient, provider)
	}
	return []report{r}, nil
}
