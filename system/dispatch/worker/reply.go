package worker

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/provider"
	"mailproof/system/provider/smtpreply"
)

const (
	// alertAlone is how many rejections of one message raise an alert, if there is no other message to compare it with.
	alertAlone = 3
	// IncidentGap is how long a lane must run before its next pause is a new incident, with an alert of its own. A
	// server that accepts some emails can stop the lane every few seconds.
	IncidentGap = 10 * time.Minute
)

// reportReply reports a provider's reply to the scheduler and the budget. It adds to the result what the scheduler concludes
// from this reply and earlier replies: the cost of a refusal, and any alert.
func (w *Worker) reportReply(c *claimed, res *result) {
	w.weighAtBackup(c, res)
	f, _ := provider.FailureOf(res.err)
	reply := scheduler.Reply{
		Result: res.kind, Cause: res.err, ServerTime: res.took, RetryAfter: f.RetryAfter,
		Refused: res.outcome() == transient || res.outcome() == senderRejected, Costs: !res.refusal.Free,
		MayPassSome: f.Limit == provider.LimitQuota || f.Inferred, BackupRejected: res.refusal.BackupRejected,
	}
	var record scheduler.Record
	w.dispatcher.step(func() {
		record = c.entry.Replied(reply)
		w.finishPermit(&c.permit, w.replyForBudget(c, *res, record))
	})
	if reply.Refused {
		c.applyRecord(record, res)
	}
	concernsOthers := res.kind.ConcernsEverybody() || record.Recipients > 1 || record.Refusals >= alertAlone
	switch {
	case res.outcome() == senderRejected && (f.Inferred || (record.Strikes == 0 && concernsOthers)):
		res.alert = alerts.SenderRejected
	case record.HasPausedLong && (res.kind == provider.Unavailable || res.kind == provider.Lost):
		res.alert = alerts.MailServerUnavailable
	}
}

func (w *Worker) replyForBudget(c *claimed, res result, record scheduler.Record) budget.Reply {
	if res.kind.MayHaveArrived() {
		return budget.Reply{Result: res.kind, Segments: res.segments, Again: record.Refusals > 0}
	}
	if !res.kind.IsLimit() {
		return budget.Reply{Result: res.kind}
	}
	w.cfg.Metrics.Throttled(c.row.Type.Lane())
	if res.kind == provider.Crowded { // this says nothing about the rate
		c.provider.Account.budget.ConnectionRefused(true, res.refusal.Err)
		return budget.Reply{Result: res.kind}
	}
	f, _ := provider.FailureOf(res.err)
	if f.Stage == provider.StageResponse { // a 429 asks the whole client to wait (RFC 6585 section 4)
		f.RetryAfter = cmp.Or(f.RetryAfter, w.cfg.Pause.First)
	}
	return budget.Reply{Result: res.kind, RetryAfter: f.RetryAfter, Text: res.refusal.Err, Again: record.Refusals > 1, Suspect: record.Strikes > 0}
}

// applyRecord copies the scheduler's decision about a refusal into the result. The scheduler decides what a refusal
// costs, because it knows the other provider's reply.
func (c *claimed) applyRecord(record scheduler.Record, res *result) {
	res.stays = record.Stays
	res.refusal.Free = !record.Costs
	if !record.Costs {
		res.refusal.RetryAfter = max(record.Wait, atOnce)
	}
	if record.Blamed {
		res.refusal.Err = "refused while other emails pass: " + res.refusal.Err
	}
	res.refusal.Replies[0] = delivery.Reply{Provider: c.provider.Name, Text: res.refusal.Err}
	switch {
	case c.provider.Name != failover.Backup:
		c.primaryRefusal = res.refusal.Err
	case c.primaryRefusal != "":
		res.refusal.Err = c.primaryRefusal + "; at the backup: " + res.refusal.Err
	}
}

// weighAtBackup keeps the backup's rejection from ending an email that the primary may still accept.
func (w *Worker) weighAtBackup(c *claimed, res *result) {
	if c.provider.Name != failover.Backup {
		return
	}
	res.refusal.BackupRejected = rejectsForGood(*res, c.row.Recipient)
	switch {
	case w.router == nil:
	case res.refusal.BackupRejected:
		w.router.BackupRejected(res.err)
	case res.kind == provider.Accepted:
		w.router.BackupAccepted()
	}
}

// rejectsForGood reports that a provider will never accept the email, although its address may be good.
func rejectsForGood(res result, recipient string) bool {
	f, _ := provider.FailureOf(res.err)
	switch res.kind {
	case provider.Permanent:
		reply := smtpreply.Reply{Code: f.Code, Enhanced: f.Enhanced, Text: fmt.Sprint(f.Err)}
		return reply.Cause(recipient) != smtpreply.BadAddress && !reply.IsSuppressed(recipient)
	case provider.Invalid: // the server lacks SMTPUTF8
		return f.Stage == provider.StageMail
	}
	return f.Inferred
}

// reportBadAddress leaves the suppression to [Config.AddressRejected]. It runs before the outcome is recorded, because
// a crash after that would lose the suppression. The email becomes DEAD even if AddressRejected fails.
func (w *Worker) reportBadAddress(ctx context.Context, c *claimed, res *result) {
	isBadAddress := res.outcome() == permanent && res.refusal.HardBounce
	if !isBadAddress || w.cfg.AddressRejected == nil {
		return
	}
	res.refusal.HardBounce = false
	row := c.row
	row.Provider = c.provider.Name
	err := w.cfg.Retry.Do(ctx, "record rejected address", nil, func(ctx context.Context) error { return w.cfg.AddressRejected(ctx, row) })
	if err != nil {
		w.cfg.Log.Warn("rejected address not suppressed", attrsOf(row, "error", err)...)
	}
}

// alertOfProvider raises the result's alert, if there is any. All lanes, providers and processes share the alert's
// incident.
func (w *Worker) alertOfProvider(ctx context.Context, c *claimed, res result) error {
	if res.alert == "" {
		return nil
	}
	alert := alerts.Alert{Kind: res.alert, EventID: c.row.EventIDText(), Detail: res.err.Error()}
	alert.Subject, alert.Occurrence = w.providers[w.laneConfig.Providers[0]].Account.budget.Incident(ctx, string(res.alert), w.lane, IncidentGap)
	return w.raise(ctx, alert)
}
