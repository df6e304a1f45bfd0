package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
	"mailproof/system/provider"
	"mailproof/system/render"
)

// claimed is a row that a worker holds for one assignment.
type claimed struct {
	*job
	row  delivery.Row
	held held

	provider   *upstream
	sender     provider.EmailSender // nil: the assignment only records a failed dial
	bytes      []byte               // the email, once it is rendered
	handedOver bool                 // d is acked, and RabbitMQ has confirmed a successor message
}

// attempt runs one assignment with a claimed row, records the outcome and acks. again means that the row was no longer
// this worker's, or that the email goes on waiting in the lane.
func (w *Worker) attempt(ctx context.Context, c *claimed, assignment scheduler.Assignment) (again bool, err error) {
	row := c.row
	res, err := w.runAssignment(ctx, c, assignment)
	if errors.Is(err, delivery.ErrNotHeld) {
		w.cfg.Metrics.RefusedSettle(c.row.Type.Lane())
		w.cfg.Log.Warn("claim lost before sending, reading the row again", attrsOf(row)...)
		w.offer(ctx, c.job)
		return true, nil
	}
	if err != nil {
		return false, err
	}
	running := ctx
	ctx, cancel := outlive(ctx)
	defer cancel()
	if res.outcome() == postponed {
		w.cfg.Metrics.Postponed(c.row.Type.Lane())
	}
	if res.err != nil && w.cfg.StoreLate && len(row.Rendered) == 0 && c.bytes != nil {
		_, _ = w.store(ctx, row, c.bytes) // if this fails, the next attempt renders the email again
	}
	w.reportBadAddress(ctx, c, &res)
	if c.pipelined {
		ctx = delivery.WithRoom(ctx, func() { w.leave(c.job) })
	}
	out, err := w.recordOutcome(ctx, row, res)
	if err != nil {
		return false, err
	}
	w.measure(c.row.Type.Lane(), out, c.held.since)
	attrs := attrsOf(row, logging.ProviderID, res.providerID, "outcome", res.outcome(), "state", string(out.Row.Status))
	if out.Row.Provider != "" {
		attrs = append(attrs, "provider", out.Row.Provider)
	}
	if assignment.Detour != "" {
		attrs = append(attrs, "backup_reason", string(assignment.Detour))
	}
	if !out.Applied {
		w.cfg.Metrics.RefusedSettle(c.row.Type.Lane())
		w.cfg.Log.Warn("claim lost while sending, reading the row again", append(attrs, "error", res.err)...)
		w.offer(ctx, c.job)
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
	if res.stays && !out.Row.Status.Settled() && !c.handedOver {
		w.dispatcher.step(func() {
			w.finishPermit(&c.permit, budget.Reply{})
			c.entry.Recorded(out.Wait)
		})
		return true, w.alertOfProvider(ctx, c, res)
	}
	w.leave(c.job)
	if res.awaits.files > 0 && !out.Row.Status.Settled() && w.awaitMemory(running, c, res.awaits) {
		w.offer(ctx, c.job)
		return true, nil
	}
	if err := w.finish(ctx, c, out); err != nil {
		return false, err
	}
	return false, w.alertOfProvider(ctx, c, res)
}

// runAssignment does what the scheduler has commanded. An error means that no provider has the email.
func (w *Worker) runAssignment(ctx context.Context, c *claimed, assignment scheduler.Assignment) (result, error) {
	if assignment.Upstream == nil {
		return w.postponeSpaced(c.row, assignment.Reason), nil
	}
	c.provider = w.providers[assignment.Upstream.Provider.Name]
	if assignment.Connection != nil {
		c.sender = assignment.Connection.Owner.(*connection).sender
		return w.sendWithinLimits(ctx, c)
	}
	res := classify("", assignment.DialError)
	w.cfg.Metrics.Send(c.row.Type.Lane(), res.outcome(), 0)
	failpoint.At(fpAfterFailure)
	w.reportReply(c, &res)
	return res, nil
}

// measure records how long the claim lasted and how old a sent email is. The age is
// a difference of two times of the database's clock.
func (w *Worker) measure(lane string, out delivery.Outcome, asked time.Time) {
	w.cfg.Metrics.Held(lane, w.cfg.Now().Sub(asked).Seconds())
	if out.Applied && out.Row.Status == delivery.Sent && out.Row.SentAt != nil {
		w.cfg.Metrics.Sent(lane, ageAt(out.Row, *out.Row.SentAt).Seconds())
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
	if c.handedOver {
		return nil
	}
	return w.ack(c.d)
}

// send hands the email to a provider. An error means that no provider has the email: the claim was lost, or ctx ended.
func (w *Worker) send(ctx context.Context, c *claimed) (result, error) {
	defer w.cfg.Metrics.Begin(c.row.Type.Lane())()
	if w.keyOver(c.row) {
		// This attempt has sent nothing. Recording it as a permanent failure leaves the earlier attempts unresolved, so
		// the row becomes UNKNOWN.
		return resultOf(provider.Invalid, ErrKeyOver), nil
	}
	if c.row.Channel != w.cfg.Type.Channel() {
		return otherChannel(c.row), nil
	}
	if c.provider.Account.budget.Admit(c.row.Recipient) > 0 {
		return w.postponeSpaced(c.row, scheduler.DomainFailing), nil
	}
	bytes, err := w.rendered(ctx, c.row)
	switch {
	case errors.Is(err, errTemplate):
		return w.unrenderable(c.row, err), nil
	case err != nil:
		return result{}, err
	}
	c.bytes = bytes
	c.room.shrink(cap(bytes))
	failpoint.At(fpAfterRender)
	return w.sendRendered(ctx, c)
}

// sendRendered sends the email, unless its row forbids the provider.
func (w *Worker) sendRendered(ctx context.Context, c *claimed) (result, error) {
	facts := w.factsOfRow(c.row)
	switch named, err := w.recordProvider(ctx, c, facts); {
	case err != nil:
		return result{}, err
	case named == c.provider.Name:
	case c.row.Unresolved <= 1: // the email was cancelled meanwhile, or has expired
		return w.postponeSpaced(c.row, scheduler.NoCapacity), nil
	case w.providers[named] == nil: // the earlier attempt stays unresolved, so the row becomes UNKNOWN
		return resultOf(provider.Invalid, fmt.Errorf("an earlier attempt is unresolved, and this process lacks its provider %q", named)), nil
	default:
		facts.BoundTo = &named
	}
	// The watch changes the lease in the background, so the check before the dot reads a copy.
	lease := c.held
	c.watch = w.newWatch(ctx, c)
	defer c.watch.stop()
	var reason scheduler.Reason
	w.dispatcher.step(func() { reason = c.entry.Claimed(facts) })
	if reason != "" { // the row's facts forbid this attempt
		return backToLane(reason), nil
	}
	return w.transmitInTurn(c, lease), nil
}

// recordProvider writes the assignment's provider into the row before anything is sent, if the row may switch
// providers. It returns the provider that the row then names.
func (w *Worker) recordProvider(ctx context.Context, c *claimed, facts scheduler.Facts) (provider string, err error) {
	if c.row.Provider == c.provider.Name || w.cfg.FailOver == nil || facts.BoundTo != nil {
		return c.row.Provider, nil
	}
	err = w.cfg.Retry.Do(ctx, "switch provider", notHeld, func(ctx context.Context) (err error) {
		provider, err = w.cfg.FailOver(ctx, c.row.ID, c.row.Token, c.provider.Name, "")
		return err
	})
	return provider, err
}

// transmit is the dialogue with a provider.
func (w *Worker) transmit(c *claimed, m provider.Message, lease held) result {
	row := c.row
	began := w.cfg.Now()
	id, err := c.sender.Send(c.watch.sending, m, func() error {
		failpoint.At(fpBeforeDot)
		w.dispatcher.step(c.entry.Committed) // no abort follows it
		c.watch.isPastDot.Store(true)
		return w.checkBeforeDot(c, lease)
	})
	res := classify(id, c.provider.Account.run.Observe(row.Recipient, err))
	if refused, ok := errors.AsType[*provider.PermanentError](res.err); ok {
		res.refusal.HardBounce = refused.IsHardBounce(row.Recipient)
	}
	if errors.Is(err, errDotNotConfirmed) { // neither the provider nor the email is at fault
		res = resultOf(provider.NoSession, err)
	}
	if err != nil && c.watch.sending.Err() != nil {
		res = interrupted(res, context.Cause(c.watch.sending))
	}
	if err != nil && c.watch.leaseRanOut() {
		res = afterLease(res)
	}
	res.took = w.cfg.Now().Sub(began)
	w.cfg.Metrics.Send(c.row.Type.Lane(), res.outcome(), res.took.Seconds())
	if err == nil {
		failpoint.At(fpAfterSend)
	} else {
		failpoint.At(fpAfterFailure)
	}
	if row.Channel == contract.SMS {
		res.segments, _ = render.Segments(string(c.bytes))
	}
	return res
}

// otherChannel is the result for a row that this lane cannot send. An earlier release publishes every wake-up message
// to the tickets' queue; the retry queue brings the message to the row's own lane.
func otherChannel(row delivery.Row) result {
	if row.Channel != row.Type.Channel() {
		return resultOf(provider.Invalid, fmt.Errorf("channel %s is not supported", row.Channel))
	}
	return postpone(errors.New("postponed: its wake-up message was in the queue of another channel"), time.Millisecond)
}

// keyOver reports that an earlier attempt is unresolved, and that the mail server may have forgotten its idempotency
// key. row.Unresolved includes the present attempt, hence the comparison with 1. Both times come from the database's
// clock.
func (w *Worker) keyOver(row delivery.Row) bool {
	return w.cfg.KeyLifetime > 0 && row.Unresolved > 1 && row.FirstClaimedAt != nil &&
		row.ChangedAt.Sub(*row.FirstClaimedAt) >= w.cfg.KeyLifetime
}

var errTemplate = errors.New("the email cannot be rendered")

// templateWait is how long an email waits for a process whose templates fit it, from the first one whose templates did not.
const templateWait = time.Hour

// unrenderable is the result for an email that this process cannot render. During a rolling deployment, another
// process may have the template or the field that this one lacks. Both times come from the database's clock.
func (w *Worker) unrenderable(row delivery.Row, err error) result {
	left := templateWait
	if row.UnrenderableSince != nil {
		left -= row.ChangedAt.Sub(*row.UnrenderableSince)
	}
	_, isMismatch := errors.AsType[*render.TemplateMismatchError](err)
	if !isMismatch || left <= 0 {
		return resultOf(provider.Invalid, err)
	}
	res := postpone(fmt.Errorf("postponed: it waits for a process with other templates: %w", err), min(w.spacedWait(row), left))
	res.refusal.Unrenderable = true
	return res
}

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

// recordOutcome writes the outcome into the row. It retries until the database responds, because the server's reply
// must not be forgotten. If an earlier try was committed after all, the retry is refused, and the result holds the row
// as it is.
func (w *Worker) recordOutcome(ctx context.Context, row delivery.Row, res result) (delivery.Outcome, error) {
	var out delivery.Outcome
	err := w.cfg.Retry.Do(ctx, "record outcome", noRow, func(ctx context.Context) error {
		var err error
		switch res.outcome() {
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
		// The row was deleted: the next claim finds no row, and makes a dead letter of the message.
		return delivery.Outcome{}, nil
	}
	return out, err
}
