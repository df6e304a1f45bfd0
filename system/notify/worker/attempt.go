package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"mailproof/system/amqp"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/failpoint"
	"mailproof/system/internal/memory"
	"mailproof/system/internal/silence"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/logging"
	"mailproof/system/notify/wakeup"
)

// claimed is a row that a worker holds for one attempt.
type claimed struct {
	d      *amqp.Delivery
	row    delivery.Row
	held   held
	permit *permit
	room   *memory.Reservation

	bytes      []byte     // once they are rendered
	place      *slowSends // where it has a place for slow attempts, or nil
	handedOver bool       // d is acked, and a successor is confirmed
	alerts     []providerAlert
	// leavesSilence: another provider works, so the email does not wait long for a silent one.
	leavesSilence bool
}

// providerAlert is raised after the ack.
type providerAlert struct {
	provider *provider
	kind     alerts.Kind
	cause    error
}

// attempt makes one attempt for a claimed row, records the outcome and acks. again
// means that the row was no longer this worker's, or that it was throttled and is due again.
func (w *Worker) attempt(ctx context.Context, d *amqp.Delivery, row delivery.Row, held held, permit *permit) (again bool, err error) {
	c := &claimed{d: d, row: row, held: held, permit: permit}
	w.lastQueued.Store(int64(queued(row)))
	w.lastUrgent.Store(row.Type.IsUrgent())
	res, err := w.sendWithinLimits(ctx, c)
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
	permit.giveBack()
	if res.err != nil && !res.keep {
		w.release(row.ID)
	}
	if res.inTurn {
		res.refusal.RetryAfter = w.nextTurn(c)
	}
	if res.outcome == postponed {
		w.cfg.Metrics.Postponed(w.lane)
		w.returnToken()
	}
	if res.err != nil && w.cfg.StoreLate && len(row.Rendered) == 0 && c.bytes != nil {
		_, _ = w.store(ctx, row, c.bytes) // if this fails, the next attempt renders the email again
	}
	out, err := w.recordOutcome(ctx, row, res)
	if err != nil {
		return false, err
	}
	w.measure(out, c.held.since)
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
	if res.awaits.Files > 0 && !out.Row.Status.Settled() && w.awaitMemory(ctx, c, res.awaits) {
		return true, nil
	}
	return false, w.finish(ctx, c, out)
}

// measure records how long the claim lasted and how old a sent email is. The age is
// a difference of two times of the database's clock.
func (w *Worker) measure(out delivery.Outcome, asked time.Time) {
	w.cfg.Metrics.Held(w.lane, w.cfg.Now().Sub(asked).Seconds())
	if out.Applied && out.Row.Status == delivery.Sent && out.Row.SentAt != nil {
		since := out.Row.CreatedAt
		if after := out.Row.SendAfter; after != nil && after.After(since) && after.Before(*out.Row.SentAt) {
			since = *after
		}
		w.cfg.Metrics.Sent(w.lane, out.Row.SentAt.Sub(since).Seconds())
	}
}

// finish publishes the retry, dead letter or alert that the row needs, and acks.
func (w *Worker) finish(ctx context.Context, c *claimed, out delivery.Outcome) error {
	if !out.Row.Status.Settled() {
		if err := w.scheduleRetry(ctx, wakeup.Message(out.Row), out.Wait); err != nil {
			return err
		}
	} else if err := w.publishFollowUp(ctx, out.Row); err != nil {
		return err
	}
	if !c.handedOver {
		if err := w.ack(c.d); err != nil {
			return err
		}
	}
	for _, a := range c.alerts {
		alert := w.pauseAlert(ctx, a.provider, a.kind)
		alert.EventID, alert.Detail = header(c.d, contract.HeaderEventID), a.cause.Error()
		if err := w.raise(ctx, alert); err != nil {
			return err
		}
	}
	return nil
}

// send hands the email to a provider. An error means that no provider has it: the claim was lost, or ctx ended.
func (w *Worker) send(ctx context.Context, c *claimed) (result, error) {
	defer w.cfg.Metrics.Begin(w.lane)()
	if w.keyOver(c.row) {
		// This attempt has sent nothing. Recorded as a permanent failure it leaves the
		// earlier ones unresolved, and the row becomes UNKNOWN.
		return resultOf(invalid, ErrKeyOver), nil
	}
	if c.row.Channel != w.cfg.Type.Channel() {
		return otherChannel(c.row), nil
	}
	return w.sendToAny(ctx, c)
}

// sendTo sends the email to the provider of the permit, unless something holds it back there. It renders the email
// at the first claim. cause is why the other provider has not accepted it.
func (w *Worker) sendTo(ctx context.Context, c *claimed, cause string) (result, error) {
	p := c.permit.provider()
	if res, held := w.holdBack(ctx, c, p); held {
		return res, nil
	}
	switch ok, err := w.recordProvider(ctx, c, cause); {
	case err != nil:
		return result{}, err
	case !ok:
		return postpone(errBound, w.cfg.RetryDelays[0]), nil
	}
	if c.bytes == nil {
		bytes, err := w.rendered(ctx, c.row)
		switch {
		case errors.Is(err, errTemplate):
			return resultOf(invalid, err), nil
		case err != nil:
			return result{}, err
		}
		c.bytes = bytes
		c.room.Shrink(cap(bytes))
		failpoint.At(fpAfterRender)
	}
	began := w.clock()
	res := w.transmit(ctx, c, p)
	w.weigh(c, began, &res)
	return res, nil
}

// holdBack returns the result for an email that p must not get now.
func (w *Worker) holdBack(ctx context.Context, c *claimed, p *provider) (res result, held bool) {
	switch {
	case w.isClosedTo(c, p):
		return postponeInTurn(errNoBackup), true
	case w.regionIsPaused(p, c.row):
		return postponeInTurn(errPaused), true
	case !w.awaitRoom(ctx, p.slow, domainOf(c.row.Recipient)):
		return postponeInTurn(errSlowDomain), true
	}
	return result{}, false
}

// transmit is the dialogue with a provider.
func (w *Worker) transmit(ctx context.Context, c *claimed, p *provider) (res result) {
	row := c.row
	if pool, ok := p.Sender.(interface{ CloseIdle() }); ok && c.permit.logsIn {
		pool.CloseIdle()
	}
	// The watch changes the lease in the background, so the check below reads a copy.
	began, leaseEnd := w.cfg.Now(), c.held.until
	watch := w.watch(ctx, c)
	defer watch.stop()
	defer w.growth.send(queued(row), w.router.Route().Overflow)(&res)
	sending := c.permit.place.Context(watch.sending)
	if c.leavesSilence {
		sending = silence.WithLimit(sending, silence.BeforeFailover)
	}
	id, err := p.Sender.Send(sending, mail.Message{
		From: w.cfg.From, To: row.Recipient, IdempotencyKey: row.DedupeKey, Bytes: c.bytes, Expires: expiry(row, leaseEnd),
	}, func() error {
		failpoint.At(fpBeforeDot)
		if !w.cfg.Now().Before(leaseEnd) {
			return ErrLeaseOver
		}
		return watch.commit()
	})
	res = classify(id, p.Account.run.Observe(row.Recipient, err))
	if refused, ok := errors.AsType[*mail.PermanentError](res.err); ok {
		res.refusal.HardBounce = refused.IsHardBounce(row.Recipient)
	}
	switch interrupted := err != nil && watch.sending.Err() != nil; {
	case interrupted && res.outcome == ambiguous: // by the end of the drain time
		res = resultOf(undecided, err)
	case interrupted && res.outcome == transient: // by that, or by a change of provider
		res = resultOf(noSession, fmt.Errorf("%w: %w", context.Cause(watch.sending), err))
	}
	w.cfg.Metrics.Send(w.lane, res.outcome, w.cfg.Now().Sub(began).Seconds())
	if err == nil {
		failpoint.At(fpAfterSend)
	} else {
		failpoint.At(fpAfterFailure)
	}
	if row.Channel == contract.SMS {
		res.segments, _ = mail.Segments(string(c.bytes))
	}
	return res
}

// postpone is the result for an email that must wait, and loses no attempt.
func postpone(why error, wait time.Duration) result {
	r := resultOf(notSent, why)
	r.refusal.RetryAfter = wait
	return r
}

// postponeInTurn is postpone for a reason that may end at any time.
func postponeInTurn(why error) result {
	r := resultOf(notSent, why)
	r.inTurn = true
	return r
}

// otherChannel is the result for a row that this lane cannot send. An earlier release publishes every
// wake-up message to the tickets; the retry queue brings it to the lane of the row.
func otherChannel(row delivery.Row) result {
	if row.Channel != row.Type.Channel() {
		return resultOf(invalid, fmt.Errorf("channel %s is not supported", row.Channel))
	}
	return postpone(errors.New("postponed: its wake-up message was in the queue of another channel"), time.Millisecond)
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
