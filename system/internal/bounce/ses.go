package bounce

import (
	"bytes"
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"strings"

	"mailproof/system/notify/logging"
)

// ses reads the notifications and published events of Amazon SES, in SNS's envelope or raw:
// https://docs.aws.amazon.com/ses/latest/dg/notification-contents.html
type ses struct{ log *slog.Logger }

type sesRecipient struct{ EmailAddress, Action, Status, DiagnosticCode string }

type sesEvent struct {
	NotificationType, EventType string

	Mail struct {
		MessageID   string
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
	if r.kind != (kind{}) && len(e.Mail.Headers) == 0 {
		return []report{r}, errNoHeaders // it can still suppress its address
	}
	return []report{r}, nil
}

func (e sesEvent) report() report {
	r := report{providerID: e.Mail.MessageID}
	if len(e.Mail.Destination) == 1 { // as in each email of ours
		r.recipient = e.Mail.Destination[0]
	}
	for _, h := range e.Mail.Headers {
		if strings.EqualFold(h.Name, refHeader) || strings.EqualFold(h.Name, "Message-ID") {
			r.refs = append(r.refs, h.Value)
		}
	}
	switch cmp.Or(e.NotificationType, e.EventType) {
	case "Delivery":
		r.kind, r.deliveredTo = delivered, e.Delivery.Recipients
	case "Bounce":
		to := first(e.Bounce.BouncedRecipients)
		r.kind, r.detail = e.bounceKind(to), join(e.Bounce.BounceType, e.Bounce.BounceSubType, to.DiagnosticCode)
		r.failed = []string{mailbox(to.EmailAddress)} // the Final-Recipient, if SES got a bounce email
	case "Complaint":
		r.kind, r.detail = feedbackKind(e.Complaint.ComplaintFeedbackType), join(e.Complaint.ComplaintFeedbackType, e.Complaint.ComplaintSubType)
		if strings.Contains(e.Complaint.ComplaintSubType, "Suppress") {
			r.kind = blocklistedComplainer
		}
	case "Reject":
		r.kind, r.detail = dropped, e.Reject.Reason
	}
	return r
}

func (e sesEvent) bounceKind(to sesRecipient) kind {
	provider := map[string]verdict{"Permanent": saysHard, "Transient": saysSoft}[e.Bounce.BounceType]
	quotesServer := to.Status != "" || to.DiagnosticCode != ""
	switch subType := e.Bounce.BounceSubType; {
	case strings.Contains(subType, "Suppress"):
		return blocklisted
	case subType == "UnsubscribedRecipient":
		return dropped
	case to.Action == "delayed":
		return kind{}
	case subType == "MailboxFull":
		return softBounce
	case provider != saysHard && subType == "General" && !quotesServer: // how SES reports an out-of-office reply
		return kind{}
	}
	return bounceKind(to.Status, to.DiagnosticCode, to.EmailAddress, provider)
}

func first[T any](list []T) (value T) {
	if len(list) > 0 {
		value = list[0]
	}
	return value
}
