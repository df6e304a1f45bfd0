package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"mailproof/system/amqp"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/failpoint"
	"mailproof/system/internal/memory"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/logging"
	"mailproof/system/notify/wakeup"
)

// result is the outcome of one attempt, as it is recorded in the row.
type result struct {
	outcome    string // label of the metric, word of the log
	providerID string
	refusal    delivery.Refusal
	err        error
	server     evidence // what it says about the mail server
	throttled  bool     // the server asked the client to wait
	keep       bool     // the worker claims the email again, without a retry queue
	alert      alerts.Kind
	unstored   []byte      // the bytes of a failed attempt that are not in the database yet
	segments   int         // of an SMS
	awaits     memory.Need // the worker waits for this memory, and claims the email again
}

const (
	accepted       = "accepted"
	transient      = "transient"
	permanent      = "permanent"
	ambiguous      = "ambiguous"
	senderRejected = "sender-rejected"
	postponed      = "postponed" // no attempt was made
)

// attempt makes one attempt for a claimed row, records the outcome and acks. again
// means that the row was no longer this worker's, or that it was throttled and is due again.
func (w *Worker) attempt(ctx context.Context, d *amqp.Delivery, row delivery.Row, held held, permit *permit) (again bool, err error) {
	res, err := w.sendWithinLimits(ctx, d, row, &held, permit)
	if errors.Is(err, delivery.ErrNotHeld) {
		w.cfg.Metrics.RefusedSettle(w.lane)
		w.cfg.Log.Warn("claim lost before sending, reading the row again", attrsOf(row)...)
		return true, nil
	}
	if err != nil {
		return false, err
	}
	ctx, cancel := outlive(ctx)
	defer cancel()
	permit.place.Done(w.weigh(permit.provider(), row, &res))
	w.report(permit, &res)
	w.failOver(permit.provider(), &res)
	if res.unstored != nil {
		_, _ = w.store(ctx, row, res.unstored) // if this fails, the next attempt renders the email again
	}
	out, err := w.recordOutcome(ctx, row, res)
	if err != nil {
		return false, err
	}
	w.measure(out, res, held.since)
	attrs := attrsOf(row, logging.ProviderID, res.providerID, "outcome", res.outcome, "state", string(out.Row.Status))
	if out.Row.Provider != "" {
		attrs = append(attrs, "provider", out.Row.Provider)
	}
	if !out.Applied {
		w.cfg.Metrics.RefusedSettle(w.lane)
		w.cfg.Log.Warn("claim lost while sending, reading the row again", append(attrs, "error", res.err)...)
		return true, nil
	}
	switch {
	case errors.Is(res.err, errNoMemory):
		w.cfg.Log.Debug("postponed", append(attrs, "error", res.err)...)
	case res.err != nil:
		w.cfg.Log.Warn("not sent", append(attrs, "error", res.err, "wait", out.Wait.String())...)
	default:
		w.cfg.Log.Info("sent", attrs...)
	}
	failpoint.At(fpAfterSettle)
	if permit.kept = res.keep && !out.Row.Status.Settled(); permit.kept {
		return true, w.awaitDue(ctx, out.Wait)
	}
	if res.awaits.Files > 0 && !out.Row.Status.Settled() && w.awaitMemory(ctx, d, res.awaits) {
		return true, nil
	}
	return false, w.finish(ctx, d, permit.provider(), out, res)
}

// report tells the circuit breaker what the attempt says about the mail server. An
// email that is rejected while the lane is stopped waits as long as the lane, and loses no attempt.
func (w *Worker) report(permit *permit, res *result) {
	stopped := permit.report(res.server)
	switch {
	case !stopped:
		return
	case res.server == rejectsSender, res.server == rejectsForNow:
		res.alert = alerts.SenderRejected
	case res.server == isUnavailable:
		res.alert = alerts.MailServerUnavailable
	default:
		return
	}
	res.refusal.Free = true
	res.refusal.RetryAfter = cmp.Or(res.refusal.RetryAfter, permit.g.left())
}

// measure records how long the claim lasted and how old a sent email is. The age is
// a difference of two times of the database's clock.
func (w *Worker) measure(out delivery.Outcome, res result, asked time.Time) {
	w.cfg.Metrics.Held(w.lane, w.cfg.Now().Sub(asked).Seconds())
	if res.throttled {
		w.cfg.Metrics.Throttled(w.lane)
	}
	if out.Applied && out.Row.Status == delivery.Sent && out.Row.SentAt != nil {
		since := out.Row.CreatedAt
		if after := out.Row.SendAfter; after != nil && after.After(since) && after.Before(*out.Row.SentAt) {
			since = *after
		}
		w.cfg.Metrics.Sent(w.lane, out.Row.SentAt.Sub(since).Seconds())
	}
}

// finish publishes the retry, dead letter or alert that the row needs, and acks.
func (w *Worker) finish(ctx context.Context, d *amqp.Delivery, p *provider, out delivery.Outcome, res result) error {
	if !out.Row.Status.Settled() {
		if err := w.scheduleRetry(ctx, wakeup.Message(out.Row), out.Wait); err != nil {
			return err
		}
	} else if err := w.publishFollowUp(ctx, out.Row); err != nil {
		return err
	}
	if err := w.ack(d); err != nil {
		return err
	}
	if res.alert == "" {
		return nil
	}
	alert := w.pauseAlert(ctx, p, res.alert)
	alert.EventID, alert.Detail = header(d, contract.HeaderEventID), res.err.Error()
	return w.raise(ctx, alert)
}

// send renders the email at the first claim and hands the stored bytes to the
// sender. An error means that nothing was sent: the claim was lost, or ctx ended.
func (w *Worker) send(ctx context.Context, d *amqp.Delivery, row delivery.Row, held *held, permit *permit, room *memory.Reservation) (result, error) {
	defer w.cfg.Metrics.Begin(w.lane)()
	if w.keyOver(row) {
		// This attempt has sent nothing. Recorded as a permanent failure it leaves the
		// earlier ones unresolved, and the row becomes UNKNOWN.
		return resultOf(permanent, ErrKeyOver), nil
	}
	if row.Channel != w.cfg.Type.Channel() {
		return otherChannel(row), nil
	}
	switch unsent, err := w.route(ctx, row, permit); {
	case err != nil:
		return result{}, err
	case unsent != nil:
		return *unsent, nil
	}
	p := permit.provider()
	if wait := w.pausedFor(p, row); wait > 0 {
		return w.postpone(errPaused, wait), nil
	}
	if wait := w.awaitRoom(ctx, domainOf(row.Recipient)); wait > 0 {
		return w.postpone(errSlowDomain, wait), nil
	}
	bytes, err := w.rendered(ctx, row)
	switch {
	case errors.Is(err, errTemplate):
		return resultOf(permanent, err), nil
	case err != nil:
		return result{}, err
	}
	room.Shrink(cap(bytes))
	failpoint.At(fpAfterRender)
	// extendWhileSlow changes held in the background, so the check below reads a copy.
	began, leaseEnd := w.cfg.Now(), held.until
	defer w.extendWhileSlow(ctx, d, row, held, permit)()
	var res result
	defer w.growth.send(queued(row))(&res)
	id, err := w.abandonable(p)(permit.place.Context(ctx), mail.Message{
		From: w.cfg.From, To: row.Recipient, IdempotencyKey: row.DedupeKey, Bytes: bytes, Expires: expiry(row, leaseEnd),
	}, func() error {
		failpoint.At(fpBeforeDot)
		if !w.cfg.Now().Before(leaseEnd) {
			return ErrLeaseOver
		}
		return nil
	})
	res = classify(id, p.Account.run.Observe(row.Recipient, err))
	if refused, ok := errors.AsType[*mail.PermanentError](res.err); ok {
		res.refusal.HardBounce = refused.IsHardBounce(row.Recipient)
	}
	if err != nil && ctx.Err() != nil { // the end of the drain time stopped it
		res.refusal.Free, res.server = true, nothing
	}
	w.cfg.Metrics.Send(w.lane, res.outcome, w.cfg.Now().Sub(began).Seconds())
	if err == nil {
		failpoint.At(fpAfterSend)
	} else {
		failpoint.At(fpAfterFailure)
	}
	if err != nil && w.cfg.StoreLate && len(row.Rendered) == 0 {
		res.unstored = bytes
	}
	if row.Channel == contract.SMS {
		res.segments, _ = mail.Segments(string(bytes))
	}
	return res, nil
}

// postpone is the result for an email that must wait, and loses no attempt.
func (w *Worker) postpone(why error, wait time.Duration) result {
	r := resultOf(postponed, why)
	r.refusal.Free, r.refusal.RetryAfter = true, wait
	w.cfg.Metrics.Postponed(w.lane)
	if w.cfg.Limit != nil {
		w.cfg.Limit.Return()
	}
	return r
}

// otherChannel is the result for a row that this lane cannot send. An earlier release publishes every
// wake-up message to the tickets; the retry queue brings it to the lane of the row.
func otherChannel(row delivery.Row) result {
	if row.Channel != row.Type.Channel() {
		return resultOf(permanent, fmt.Errorf("channel %s is not supported", row.Channel))
	}
	r := resultOf(postponed, errors.New("postponed: its wake-up message was in the queue of another channel"))
	r.refusal.Free, r.refusal.RetryAfter = true, time.Millisecond
	return r
}

// keyOver reports that an earlier attempt is unresolved and the mail server may have
// forgotten its key. The present attempt counts too, hence more than one. Both times are
// the database's.
func (w *Worker) keyOver(row delivery.Row) bool {
	return w.cfg.KeyLifetime > 0 && row.Unresolved > 1 && row.FirstClaimedAt != nil &&
		row.ChangedAt.Sub(*row.FirstClaimedAt) >= w.cfg.KeyLifetime
}

var errSlowDomain = errors.New("postponed: the mail server is slow for other emails to this domain")

var errTemplate = errors.New("the email cannot be rendered")

// rendered returns the email's bytes. Once they are stored, they never change.
func (w *Worker) rendered(ctx context.Context, row delivery.Row) ([]byte, error) {
	if len(row.Rendered) > 0 {
		return row.Rendered, nil
	}
	if w.cfg.Attachments != nil {
		err := w.cfg.Retry.Do(ctx, "read attachments", nil, func(ctx context.Context) (err error) {
			row.Attachments, err = w.cfg.Attachments(ctx, row)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	fresh, err := w.cfg.Render(row)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errTemplate, err)
	}
	if w.cfg.StoreLate {
		return fresh, nil
	}
	return w.store(ctx, row, fresh)
}

func (w *Worker) store(ctx context.Context, row delivery.Row, fresh []byte) (stored []byte, err error) {
	err = w.cfg.Retry.Do(ctx, "store rendered email", notHeld, func(ctx context.Context) (err error) {
		stored, err = w.cfg.Store.StoreRendered(ctx, row.ID, row.Token, fresh)
		return err
	})
	return stored, err
}

func notHeld(err error) bool { return errors.Is(err, delivery.ErrNotHeld) }

func resultOf(outcome string, err error) result {
	return result{outcome: outcome, err: err, refusal: delivery.Refusal{Err: logging.Plain(err.Error(), 1000)}}
}

// classify turns the sender's answer into a result. An error of an unknown kind
// leaves the outcome unknown: as a failure it could lose or duplicate the email.
func classify(id string, err error) result {
	if err == nil {
		return result{outcome: accepted, providerID: logging.Plain(id, 500), server: answers}
	}
	var (
		rejection *mail.SenderRejectedError
		temp      *mail.TransientError
		perm      *mail.PermanentError
		amb       *mail.AmbiguousError
	)
	switch {
	case errors.As(err, &amb):
		r := resultOf(ambiguous, err)
		if amb.Code == 0 || amb.Code >= 500 {
			r.server = isUnavailable
		}
		return r
	case errors.As(err, &rejection):
		r := resultOf(senderRejected, err)
		r.server = rejectsSender
		r.refusal.Free = true
		r.refusal.RetryAfter = rejection.RetryAfter
		return r
	case errors.As(err, &perm):
		r := resultOf(permanent, err)
		r.server = evidenceOf(perm.Failure)
		return r
	case errors.As(err, &temp):
		r := resultOf(transient, err)
		r.refusal.RetryAfter, r.refusal.Free = temp.RetryAfter, temp.Free
		r.server = evidenceOf(temp.Failure)
		r.throttled = temp.Free && r.server == answers
		return r
	default:
		return resultOf(ambiguous, fmt.Errorf("unclassified: %w", err))
	}
}

func evidenceOf(f mail.Failure) evidence {
	switch {
	case f.Unavailable:
		return isUnavailable
	case f.Code != 0:
		return answers
	default: // no server replied
		return nothing
	}
}

// recordOutcome writes the outcome into the row. It repeats until the database answers,
// because the server's reply must not be forgotten. If an earlier repetition had
// been committed, this one is refused, and the result holds the row as it is.
func (w *Worker) recordOutcome(ctx context.Context, row delivery.Row, res result) (delivery.Outcome, error) {
	var out delivery.Outcome
	err := w.cfg.Retry.Do(ctx, "record outcome", noRow, func(ctx context.Context) error {
		var err error
		switch res.outcome {
		case accepted:
			out, err = w.cfg.Store.Accepted(ctx, row.ID, row.Token, res.providerID)
		case permanent:
			out, err = w.cfg.Store.Permanent(ctx, row.ID, row.Token, res.refusal)
		case ambiguous:
			out, err = w.cfg.Store.Ambiguous(ctx, row.ID, row.Token, res.refusal.Err)
		default:
			out, err = w.cfg.Store.Transient(ctx, row.ID, row.Token, res.refusal)
		}
		return err
	})
	if noRow(err) {
		// The row was deleted: the next claim finds none and makes a dead letter of the message.
		return delivery.Outcome{}, nil
	}
	return out, err
}
