package evidence

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"
)

// Terms say how and when a message is to be sent. The zero value is a booking's email, sent at once.
type Terms struct {
	SMS    bool `json:"sms,omitempty"`
	Urgent bool `json:"urgent,omitempty"`
	// Way is how another service asked for it; "": it belongs to a booking.
	Way Way `json:"way,omitempty"`
	// SendAfter and ExpiresAt are its earliest and latest time; zero: any.
	SendAfter time.Time `json:"send_after,omitzero"`
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// Event is the key that its events have in the outbox and on the topic, if that is not its own.
	Event string `json:"event,omitempty"`
	// Reminds is the key of the ticket, or of the first sending, whose cancellation also stops it.
	Reminds string `json:"reminds,omitempty"`
}

// Way is how a request reaches the mail service.
type Way string

const (
	ByHTTP  Way = "http"
	ByKafka Way = "kafka"
	// BySQL is a call of monolithd's SQL functions, in the caller's transaction.
	BySQL Way = "sql"
	// ByCommand is an operator's second sending of an email.
	ByCommand Way = "command"
)

// IsAnswered reports a way on which an acknowledgement says that the mail service has stored the call.
func (w Way) IsAnswered() bool { return w == ByHTTP || w == BySQL }

// Part is one more message that an operation is about: the SMS of a booking that also gets an email.
type Part struct {
	Key       string `json:"key"`
	Recipient string `json:"recipient"`
	Email     *Email `json:"email,omitempty"`
	Terms     Terms  `json:"terms,omitzero"`
}

// Names of the operations that are about no booking. "cancel" and "ask" can be such operations too.
const (
	// OpNotify asks for one message.
	OpNotify = "notify"
	// OpReplace gives a message other values, or asks for it if its key is new.
	OpReplace = "replace"
	// OpUnsubscribe uses the link in the email of Key. It is about all marketing for Recipient.
	OpUnsubscribe = "unsubscribe"
	// OpCommand is a command or a request by hand. It is ok if its answer is the one that the manual gives, and
	// unknown if it ended with other errors until the person gave up.
	OpCommand = "command"
	// OpFound is an operator's word that the customer has the email of Key.
	OpFound = "found"
	// OpCancelFailed says that Postgres had rejected the cancellation of Key before Call, so the mail service had it.
	OpCancelFailed = "cancel-failed"
)

// Replaces reports a committed [OpReplace] whose answer says that the message has its values.
func (o *Op) Replaces() bool {
	return o.Name == OpReplace && o.Outcome == OpOK && slices.Contains([]string{"requested", "replaced", "unchanged"}, o.Answer)
}

// ProducerOneBatch is the [TopicRecord.Producer] of a request and its cancellation that were written in one batch.
const ProducerOneBatch = "one-batch"

// TransportSMS is the [Attempt.Transport] of an SMS. Its text is the first of Texts.
const TransportSMS = "twilio"

// AttachmentPart describes an attachment among [Attempt.Parts]. An email with attachments lists no other parts.
func AttachmentPart(name, mediaType string, data []byte) string {
	return fmt.Sprintf("attachment %q, %s, %s", name, mediaType, FileSum(data))
}

// FileSum identifies the content of a file. An [AttachmentPart] ends with it.
func FileSum(data []byte) string {
	return fmt.Sprintf("%d bytes, SHA-256 %x", len(data), sha256.Sum256(data))
}
