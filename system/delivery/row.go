package delivery

import (
	"time"
	"uuid"

	"mailproof/system/contract"
)

type Status string

// The states. PENDING and FAILED are the waiting states: FAILED is a row
// waiting after a failed attempt.
const (
	Pending   Status = "PENDING"
	Sending   Status = "SENDING"
	Sent      Status = "SENT"
	Failed    Status = "FAILED"
	Unknown   Status = "UNKNOWN"
	Dead      Status = "DEAD"
	Cancelled Status = "CANCELLED"
	Expired   Status = "EXPIRED"
)

// Settled reports whether the workers are done with a row in this state, so that its
// message is acked without another one. UNKNOWN counts: only the reconciler moves it on.
func (s Status) Settled() bool {
	switch s {
	case Sent, Unknown, Dead, Cancelled, Expired:
		return true
	default:
		return false
	}
}

// Waiting reports whether a row in this state waits for a worker.
func (s Status) Waiting() bool { return s == Pending || s == Failed }

// Policy says what happens to an email whose outcome is not known.
type Policy string

// The policies for an unknown outcome.
const (
	Idempotent  Policy = "idempotent"    // the mail server deduplicates: send again under the same key
	AtLeastOnce Policy = "at-least-once" // plain SMTP: a rare duplicate is better than a loss
	AtMostOnce  Policy = "at-most-once"  // no duplicate: UNKNOWN until it is reconciled
)

// Row is one notification.
type Row struct {
	ID             uuid.UUID
	DedupeKey      string
	BookingID      string
	CampaignID     *string
	EventID        *string // nil on tombstones
	Type           contract.MailType
	Channel        contract.Channel
	Recipient      string
	Payload        []byte // JSON, what the template shows
	Status         Status
	Generation     int
	Attempts       int // rises with each claim; an attempt that was free is taken back
	AttemptLimit   int
	Token          int64 // fencing token: rises with each claim, never reset
	Unresolved     int   // attempts whose outcome is unknown, column unsettled; in a SENT row also the accepted one
	CancelAsked    bool  // column cancel_requested
	LateAccepted   bool  // an earlier token's 250 came while another holds the row
	LateProviderID *string
	LockedUntil    *time.Time
	NextAttemptAt  *time.Time
	SendAfter      *time.Time
	ExpiresAt      *time.Time
	PublishedAt    *time.Time
	DLQPublishedAt *time.Time
	FirstClaimedAt *time.Time
	Rendered       []byte // the email's bytes, stored at the first claim, never changed; read by Claim, Get and ByKey only
	ProviderMsgID  *string
	LastError      *string
	Recoveries     int // by the sweeper since the last claim, column rescues
	CreatedAt      time.Time
	ChangedAt      time.Time // of the last transition
	SentAt         *time.Time
	Version        int64 // rises with each transition
	// DiscardedAt is when an operator gave it up as UNKNOWN, or replaced it by a copy.
	DiscardedAt *time.Time
	// Provider is that of the last claim: "" for the primary, "backup" or "marketing".
	Provider string
	// ProviderToken is above 0 if an unresolved attempt may have gone to another provider than the primary.
	ProviderToken int64
	// BackupRejected: the backup has rejected the email for good, so it waits for the primary. A replay clears it.
	BackupRejected bool
	// UnrenderableSince is when a process first found that its templates do not fit the message. A replay clears it.
	UnrenderableSince *time.Time
	// LateRequest is set on a tombstone once the request that it stops has arrived.
	LateRequest LateRequest
	// Scheduled is set if it was requested for a later time, as a reminder is.
	Scheduled bool
	// Unchecked is set on a claimed row that an application has written in its own transaction, unless it was checked ahead.
	// It needs the checks of a POST before it is rendered.
	Unchecked bool

	// Attachments are set only for rendering, from [Rows.Attachments].
	Attachments []contract.Attachment
}

// EventIDText is the event's id, empty for a tombstone.
func (r Row) EventIDText() string {
	if r.EventID == nil {
		return ""
	}
	return *r.EventID
}

// dest is where a row of the statements' common columns is scanned to.
func (r *Row) dest() []any {
	return []any{
		(*[16]byte)(&r.ID), &r.DedupeKey, &r.BookingID, &r.CampaignID, &r.EventID, &r.Type, &r.Channel, &r.Recipient, &r.Payload,
		&r.Status, &r.Generation, &r.Attempts, &r.AttemptLimit, &r.Token, &r.Unresolved,
		&r.CancelAsked, &r.LateAccepted, &r.LateProviderID,
		&r.LockedUntil, &r.NextAttemptAt, &r.SendAfter, &r.ExpiresAt, &r.PublishedAt, &r.DLQPublishedAt,
		&r.FirstClaimedAt, &r.ProviderMsgID, &r.LastError, &r.Recoveries, &r.CreatedAt, &r.ChangedAt, &r.SentAt, &r.Version,
		&r.DiscardedAt, &r.Provider, &r.ProviderToken, &r.BackupRejected, &r.UnrenderableSince, &r.LateRequest, &r.Scheduled, &r.Unchecked,
	}
}

// Outcome is the result of a transition.
type Outcome struct {
	// Applied is false when the caller no longer held the row: it treats its
	// message as newly delivered and looks again.
	Applied bool
	// Flagged is set, with Applied false, when a late 250 was noted on a row
	// that another worker holds: the row becomes SENT when that worker records its outcome.
	Flagged bool
	Row     Row           // the row after the statement
	Wait    time.Duration // until the next attempt, when Row.Status is FAILED
}
