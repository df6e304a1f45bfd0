// Package alerts notifies operators: a row in the table alerts, a line on level ERROR
// in the log, and a webhook when there is one (M6-04).
//
// An alert is identified by kind, subject and occurrence. It guarantees that
// raising the same one again, after a crash or by the sweeper, changes nothing:
// the row is the record of it, and only the call that makes the row logs it.
// [Raiser.Raise] returns nil only when the row is committed. The row also says
// whether the webhook has got it: one process at a time tries to post it, until one succeeds. There are two exceptions. While [MailUnknown]
// waits for the reader of Postfix's log, the email's own row is its record. [NotReady] is
// posted without a row while Postgres cannot store one.
//
// It must not import the parts that raise alerts.
package alerts

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/platform/logging"
)

type Kind string

const (
	MailDead           Kind = "mail-dead"           // attempts used up or a permanent refusal
	MailUnknown        Kind = "mail-unknown"        // the outcome is unknown
	MailExpired        Kind = "mail-expired"        // not sent before its expiry
	EventParked        Kind = "event-parked"        // an event is malformed, or fails while others succeed
	MessageUndecodable Kind = "message-undecodable" // a message is malformed, or has no row
	MessageFailed      Kind = "message-failed"      // a message whose handling panics or always fails
	TaskPanicked       Kind = "task-panicked"       // a panic in a request or a background task
	QueueConflict      Kind = "queue-conflict"      // a queue exists with other arguments
	EventDead          Kind = "event-dead"          // a mail event that Kafka refuses
	SenderRejected     Kind = "sender-rejected"     // the mail server rejects the sender
	// MailServerUnavailable: the mail server accepts no email, or cannot be reached.
	MailServerUnavailable Kind = "mail-server-unavailable"
	// ProviderLimit: sending is slowed down to the provider's rate, or marketing has used its daily quota.
	ProviderLimit Kind = "provider-limit"
	// CampaignFailing: a large share of a campaign has failed permanently.
	CampaignFailing Kind = "campaign-failing"
	// SMSFailed: Twilio accepted an SMS, and then could not deliver it.
	SMSFailed Kind = "sms-failed"
	// SMSCap: a cap refuses SMS. It is raised once for each cap and day.
	SMSCap Kind = "sms-cap"
	// ProviderFailover: emails go through the backup provider.
	ProviderFailover Kind = "provider-failover"
	// ProviderForced: an operator has forced the primary, so the backup cannot take over.
	ProviderForced Kind = "provider-forced"
	// BackupFailed: the backup provider fails its probe or its emails, or has rejected an email for good.
	BackupFailed Kind = "backup-failed"
	// UrgentWaiting: an urgent email that is due or unanswered has waited for a minute.
	UrgentWaiting Kind = "urgent-waiting"
	// MailOutage: tickets or requested emails to several recipients have failed, and none was accepted for a minute.
	MailOutage Kind = "mail-outage"
	// InstanceCutOff: one process has been unable to connect or log in for a minute, while another seems to work.
	InstanceCutOff Kind = "instance-cut-off"
	// EventsDeleted: Kafka has deleted or lost events before the bridge read them.
	EventsDeleted Kind = "events-deleted"
	// RelayRejectsAll: a relay calls every address bad, so its replies suppress nobody.
	RelayRejectsAll Kind = "relay-rejects-all"
	// LogReaderFailing: for a minute, no reader of Postfix's log has both run and found the recent emails.
	LogReaderFailing Kind = "log-reader-failing"
	// LaneLate: a ticket has waited for two minutes, an urgent SMS for one, or another requested message for five.
	LaneLate Kind = "lane-late"
	// NotReady: a check in the body of /readyz has failed for a minute.
	NotReady Kind = "not-ready"
)

func Kinds() []string {
	var out []string
	for _, k := range []Kind{
		MailDead, MailUnknown, MailExpired, EventParked, MessageUndecodable, MessageFailed, TaskPanicked, QueueConflict, EventDead,
		CampaignFailing,
		SenderRejected, MailServerUnavailable, ProviderLimit, SMSFailed, SMSCap, ProviderFailover, ProviderForced, BackupFailed, UrgentWaiting,
		MailOutage, InstanceCutOff, EventsDeleted, RelayRejectsAll, LogReaderFailing, LaneLate, NotReady,
	} {
		out = append(out, string(k))
	}
	return out
}

// subject is the log's name for what an alert of this kind is about.
func (k Kind) subject() string {
	switch k {
	case MailDead, MailUnknown, MailExpired:
		return logging.DedupeKey
	default:
		return "subject"
	}
}

// Alert is one thing that a person must see.
type Alert struct {
	Kind Kind
	// Subject is a dedupe key, "topic/partition/offset", or a lane.
	Subject string
	// Occurrence distinguishes the incidents of a subject. For an email it is the version of its row.
	Occurrence string
	EventID    string
	Attempts   int
	Detail     string
	// Quiet keeps the alert from the webhook. It is stored, counted and logged like any other.
	Quiet bool
}

// storable returns the alert with texts that Postgres accepts in the columns and in the
// index: a subject can be an id that anybody wrote into a message.
func (a Alert) storable() Alert {
	a.Subject, a.Occurrence = logging.Plain(a.Subject, 2000), logging.Plain(a.Occurrence, 200)
	a.Detail = logging.Plain(a.Detail, 4000)
	a.EventID = logging.Plain(a.EventID, 2000)
	return a
}

// Table keeps alerts; the same kind, key and incident make one row. It reports
// whether the row is new.
type Table interface {
	RaiseIncident(ctx context.Context, kind, key, incident, details string) (bool, error)
}

type Counter interface{ Alert(kind string) }

// Raiser raises alerts.
type Raiser struct {
	table Table
	log   *slog.Logger
	count Counter
	hook  *webhook
}

// New makes a raiser; url "" means no webhook. Run must run in some process for the
// webhook to be called.
func New(table Table, log *slog.Logger, count Counter, url string) *Raiser {
	r := &Raiser{table: table, log: log, count: count}
	if url != "" {
		r.hook = &webhook{url: url, client: &http.Client{Timeout: postTimeout}}
	}
	return r
}

// Raise records alerts. After an error it is not known which rows are there:
// raise all of them again.
func (r *Raiser) Raise(ctx context.Context, alerts ...Alert) error {
	_, err := r.RaiseNew(ctx, alerts...)
	return err
}

// RaiseNew is Raise, and says how many of them had not been raised before.
func (r *Raiser) RaiseNew(ctx context.Context, alerts ...Alert) (int, error) {
	fresh, err := r.store(ctx, r.table, alerts)
	for _, a := range fresh {
		r.announce(a)
	}
	return len(fresh), err
}

// store returns the alerts that are new, in their order, also if it fails after them.
func (r *Raiser) store(ctx context.Context, table Table, alerts []Alert) (fresh []Alert, err error) {
	rows := make([]delivery.Incident, len(alerts))
	for i, a := range alerts {
		a = a.storable()
		rows[i] = delivery.Incident{
			Kind: string(a.Kind), Key: a.Subject, Occurrence: a.Occurrence, Details: a.Detail,
			EventID: a.EventID, Attempts: a.Attempts, ForPosting: r.hook != nil && !a.Quiet,
		}
	}
	inserted, err := Insert(ctx, table, rows)
	isNew := make(map[delivery.Incident]bool, len(inserted))
	for _, row := range inserted {
		isNew[row] = true
	}
	for i, row := range rows {
		if isNew[row] {
			fresh = append(fresh, alerts[i].storable())
			delete(isNew, row)
		}
	}
	return fresh, err
}

// RaiseIn records alerts inside the caller's transaction. Call announce after the commit: it logs
// and counts the new ones.
func (r *Raiser) RaiseIn(ctx context.Context, table Table, alerts ...Alert) (announce func(), err error) {
	fresh, err := r.store(ctx, table, inOrder(alerts))
	if err != nil {
		return nil, err
	}
	return func() {
		for _, a := range fresh {
			r.announce(a)
		}
	}, nil
}

// inOrder sorts alerts and removes duplicates, so that transactions that raise the same ones cannot deadlock.
func inOrder(alerts []Alert) []Alert {
	byRow := func(a, b Alert) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Occurrence, b.Occurrence))
	}
	sorted := slices.SortedStableFunc(slices.Values(alerts), byRow)
	return slices.CompactFunc(sorted, func(a, b Alert) bool { return byRow(a, b) == 0 })
}

func (r *Raiser) announce(a Alert) {
	r.count.Alert(string(a.Kind))
	r.log.Error("alert", "kind", string(a.Kind), a.Kind.subject(), a.Subject, logging.EventID, a.EventID,
		logging.Attempts, a.Attempts, "detail", a.Detail)
}

// PostUnstored logs and posts an alert that the table could not store. If that succeeds, raise it later with Quiet, for
// the record.
func (r *Raiser) PostUnstored(ctx context.Context, a Alert, raisedAt time.Time) error {
	a = a.storable()
	r.log.Error("alert not stored", "kind", string(a.Kind), a.Kind.subject(), a.Subject, "detail", a.Detail)
	if r.hook == nil {
		return nil
	}
	return r.hook.post(ctx, a, raisedAt)
}
