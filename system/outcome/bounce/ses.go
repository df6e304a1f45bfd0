package bounce

import (
	"bytes"
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"strings"

	"mailproof/system/outcome/feedback"
	"mailproof/system/platform/logging"
)

// ses reads the notifications and published events of Amazon SES, in SNS's envelope or raw:
// https://docs.aws.amazon.com/ses/latest/dg/notification-contents.html
type ses struct{ log *slog.Logger }

type sesRecipient struct{ EmailAddress, Action, Status, DiagnosticCode string }

type sesEvent struct {
	NotificationType, EventType string

	Mail struct {
		MessageID   string
		Timestamp   any // when SES accepted the email
		Destination []string
		Headers     []struct{ Name, Value string }
	}
	Bounce struct {
		BounceType, BounceSubType string
		BouncedRecipients         []sesRecipient
	}
	Complaint struct{ ComplaintFeedbackType, ComplaintSubType string }
	Delivery  struct{ Recipients []string }
	Reject    struct{ Reason string }

	Subscription struct {
		Timestamp           string
		NewTopicPreferences struct{ UnsubscribeAll bool }
	}
}

// topicValidated begins the plain text that SES publishes when a topic becomes an event destination.
const topicValidated = "Successfully validated SNS topic"

var errNoHeaders = errors.New(`the notification has no headers: turn on "Include original email headers" in SES`)

func (s ses) read(_ http.Header, body []byte) ([]report, error) {
	var envelope struct{ Type, Message, SubscribeURL, TopicArn string }
	_ = decode(body, &envelope) // what is no envelope is decoded as an event below
	switch envelope.Type {
	case "": // raw message delivery
	case "Notification":
		body = []byte(envelope.Message)
	case "SubscriptionConfirmation":
		s.log.Warn("SNS asks to confirm a subscription: check the topic, then open the URL",
			"topic", logging.Plain(envelope.TopicArn, 500), "subscribe_url", logging.Plain(envelope.SubscribeURL, 2000))
		fallthrough
	default:
		return []report{{}}, nil
	}
	if bytes.HasPrefix(body, []byte(topicValidated)) {
		return []report{{}}, nil
	}
	var e sesEvent
	if err := decode(body, &e); err != nil {
		return nil, err
	}
	r := e.report()
	needsHeaders := r.kind != (feedback.Kind{}) && r.kind != feedback.Accepted // the delivery or bounce that follows warns
	if needsHeaders && len(e.Mail.Headers) == 0 {
		return []report{r}, errNoHeaders // it can still suppress its address
	}
	return []report{r}, nil
}

func (e sesEvent) report() report {
	r := report{providerID: e.Mail.MessageID, date: e.Mail.Timestamp}
	if len(e.Mail.Destination) == 1 { // as in each email of ours
		r.recipient = e.Mail.Destination[0]
	}
	for _, h := range e.Mail.Headers {
		if strings.EqualFold(h.Name, refHeader) || strings.EqualFold(h.Name, "Message-ID") {
			r.refs = append(r.refs, h.Value)
		}
	}
	switch cmp.Or(e.NotificationType, e.EventType) {
	case "Send", "DeliveryDelay":
		r.kind = feedback.Accepted
	case "Delivery":
		r.kind = feedback.Delivered
		r.deliveredTo = e.Delivery.Recipients
	case "Bounce":
		to := first(e.Bounce.BouncedRecipients)
		r.kind, r.detail = e.bounceKind(to), join(e.Bounce.BounceType, e.Bounce.BounceSubType, to.DiagnosticCode)
		r.failed = []string{mailbox(to.EmailAddress)} // the Final-Recipient, if SES got a bounce email
	case "Complaint":
		r.kind = feedback.OfFeedbackType(e.Complaint.ComplaintFeedbackType)
		r.detail = join(e.Complaint.ComplaintFeedbackType, e.Complaint.ComplaintSubType)
		if strings.Contains(e.Complaint.ComplaintSubType, "Suppress") {
			r.kind = feedback.BlocklistedComplainer
		}
	case "Subscription":
		r.eventID = e.Subscription.Timestamp
		if e.Subscription.NewTopicPreferences.UnsubscribeAll {
			r.kind = feedback.Unsubscribe
		}
	case "Reject":
		r.kind = feedback.Dropped
		r.detail = e.Reject.Reason
	}
	return r
}

func (e sesEvent) bounceKind(to sesRecipient) feedback.Kind {
	if to.Action == "delayed" {
		return feedback.Accepted
	}
	k := feedback.TypedBounce{
		Type: e.Bounce.BounceType, SubType: e.Bounce.BounceSubType, Status: to.Status, Diagnostic: to.DiagnosticCode, Recipient: to.EmailAddress,
	}.Kind()
	if k == feedback.DroppedUnsubscribed && e.hasTopic() {
		return feedback.Dropped
	}
	return k
}

// hasTopic reports that the email belongs to one topic of a contact list, which may be all that its reader has left.
func (e sesEvent) hasTopic() bool {
	for _, h := range e.Mail.Headers {
		if strings.EqualFold(h.Name, "X-SES-LIST-MANAGEMENT-OPTIONS") {
			return strings.Contains(strings.ToLower(h.Value), "topic=")
		}
	}
	return false
}

func first[T any](list []T) (value T) {
	if len(list) > 0 {
		value = list[0]
	}
	return value
}
