// Package dlq publishes a dead letter and an alert for each email that is DEAD,
// and lets operators list, replay and discard these emails.
//
// The table notifications is the source of truth. The dead-letter queue mirrors
// it: one dead letter for each DEAD row that no operator discarded and no SMS cap refused ([Syncer]).
// [Operator] therefore reads the table, never the queue.
//
// It must not decide whether an email is dead: the row says so.
package dlq

import (
	"context"
	"strconv"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/sms"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/retry"
)

// Crash points.
const (
	fpAfterPublish = "dlq.after-publish"
	fpAfterAlert   = "dlq.after-alert"
	fpAfterMark    = "dlq.after-stamp"
)

// Marker marks the dead letters of rows as published.
type Marker interface {
	MarkDLQPublished(ctx context.Context, rows []delivery.Row) error
}

type Alerts interface {
	Raise(ctx context.Context, a ...alerts.Alert) error
}

type Counter interface{ DeadLetter(lane, cause string) }

// Publisher publishes dead letters. The order is: dead letter confirmed → alert
// committed → row marked. After a crash in between, the next worker or sweeper
// that finds the unmarked row repeats all three. So a DEAD row always has at least
// one dead letter and exactly one alert per incident (M6-04). The SMS that a cap refuses
// share one alert a day, and have no dead letter.
type Publisher struct {
	Store    Marker
	Messages wakeup.Publisher
	Alerts   Alerts
	Retry    retry.Retrier
	Count    Counter
}

// Publish publishes the dead letters and alerts of DEAD rows. It repeats each step
// until it succeeds, and returns an error only when ctx ends.
func (p Publisher) Publish(ctx context.Context, rows ...delivery.Row) error {
	if len(rows) == 0 {
		return nil
	}
	var deadLetters []amqp.Message
	raised := make([]alerts.Alert, len(rows))
	for i, r := range rows {
		if raised[i] = Alert(alerts.MailDead, r); needsDeadLetter(r) {
			deadLetters = append(deadLetters, wakeup.DeadLetter(r, Reason(r)))
		}
	}
	if err := p.Messages.Publish(ctx, deadLetters...); err != nil {
		return err
	}
	for _, r := range rows {
		switch {
		case isBadAddressOfCampaign(r):
			p.Count.DeadLetter(r.Type.Lane(), "bad-address")
		case needsDeadLetter(r):
			p.Count.DeadLetter(r.Type.Lane(), "dead")
		}
	}
	failpoint.At(fpAfterPublish)
	err := p.Retry.Do(ctx, "alert", nil, func(ctx context.Context) error { return p.Alerts.Raise(ctx, raised...) })
	if err != nil {
		return err
	}
	failpoint.At(fpAfterAlert)
	err = p.Retry.Do(ctx, "mark dead letters as published", nil, func(ctx context.Context) error { return p.Store.MarkDLQPublished(ctx, rows) })
	if err != nil {
		return err
	}
	failpoint.At(fpAfterMark)
	return nil
}

// needsDeadLetter reports a DEAD row that waits for an operator. An SMS that a cap refused does not.
func needsDeadLetter(r delivery.Row) bool { return r.Status == delivery.Dead && sms.CapOf(r) == "" }

// isBadAddressOfCampaign reports a DEAD row that pages nobody by itself: package campaignwatch judges their share.
func isBadAddressOfCampaign(r delivery.Row) bool {
	return r.Status == delivery.Dead && r.CampaignID != nil && blamesAddress(Reason(r), r.Recipient)
}

// Alert returns the alert for an email whose state an operator must see. Finding
// the same state again gives the same alert; the state after a replay gives a new one.
func Alert(kind alerts.Kind, r delivery.Row) alerts.Alert {
	if kind == alerts.MailExpired && r.CampaignID != nil {
		return expiredCampaign(*r.CampaignID)
	}
	if name := sms.CapOf(r); kind == alerts.MailDead && name != "" {
		return capReached(name, r)
	}
	return alerts.Alert{
		Kind: kind, Subject: r.DedupeKey, Occurrence: "version " + strconv.FormatInt(r.Version, 10),
		EventID: r.EventIDText(), Attempts: r.Attempts, Detail: Reason(r), Quiet: isBadAddressOfCampaign(r),
	}
}

// expiredCampaign returns one alert for all expired emails of a campaign, because
// the sender of the campaign asked for their expiry.
func expiredCampaign(id string) alerts.Alert {
	return alerts.Alert{
		Kind: alerts.MailExpired, Subject: "campaign:" + id, Occurrence: "expired",
		Detail: "some emails of the campaign expired before they were sent; notifyd campaign show " + id + " counts them",
	}
}

// capReached returns one alert for all SMS that a cap refuses on one day: anybody who can fill in a form
// can cause them, and they must not crowd out other alerts.
func capReached(name string, r delivery.Row) alerts.Alert {
	return alerts.Alert{
		Kind: alerts.SMSCap, Subject: name, Occurrence: r.ChangedAt.UTC().Format(time.DateOnly),
		Detail: Reason(r) + "; notifyd dlq list shows each refused SMS, and further ones of this day (UTC) raise no alert",
	}
}

// Reason returns the last error of the row, or else its state.
func Reason(r delivery.Row) string {
	if r.LastError != nil && *r.LastError != "" {
		return *r.LastError
	}
	return "state " + string(r.Status)
}
