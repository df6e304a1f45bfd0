package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/internal/budget"
	"mailproof/system/internal/failover"
	"mailproof/system/internal/smtpreply"
	"mailproof/system/mail"
)

// maxAgeForExcuse is the age up to which an email keeps its attempts because the backup was busy. A backup
// that throttles it for ever must not keep it from ending.
const maxAgeForExcuse = 10 * time.Minute

// maxBlocking is for how long an email may hold its worker while it waits for the other provider's budget. A backlog
// then neither blocks the lane nor runs off into the retry queue before that provider has taken much of it.
const maxBlocking = 300 * time.Millisecond

var (
	errBound     = errors.New("postponed: an earlier attempt is unresolved, and its provider is unavailable")
	errNoRoom    = errors.New("postponed: the provider has no room for it now")
	errStopped   = errors.New("postponed: the provider is paused")
	errAvoided   = errors.New("postponed: the provider loses replies, and another email tests it")
	errNoBackup  = errors.New("postponed: the backup has rejected it, so it waits for the primary")
	errAbandoned = errors.New("postponed: another provider has taken over")
)

// sendToAny makes one attempt, which asks each provider at most once: first that of the permit, and then the other
// one, if the first has certainly not accepted the email.
//
// If both refuse it, the primary's answer decides what that costs, so the email fares as it would without a backup.
// Example: the primary is down, and the backup replies 451. The attempt is free, as during any outage.
func (w *Worker) sendToAny(ctx context.Context, c *claimed) (result, error) {
	if w.jumpsItsTurn(c) {
		return postponeInTurn(errTurn), nil
	}
	backupIsBusy := c.permit.waited >= failover.ShortWait
	mayTest := c.row.Unresolved <= 1 || backupIsBusy // an email that may have arrived risks one more copy
	if c.permit.provider().Name == failover.Backup && mayTest && w.router.TakeTrial(backupIsBusy) {
		if w.changePermit(ctx, c, w.provider(failover.Primary), failover.ShortWait) == nil { // else the backup gets it
			c.permit.logsIn = true
		}
	}
	at := c.permit.provider()
	c.leavesSilence = w.otherWorks(c, at)
	began := w.clock()
	first, err := w.sendTo(ctx, c, "")
	if err != nil {
		return first, err
	}
	if errors.Is(first.err, errBound) && c.row.Unresolved > 1 && w.provider(c.row.Provider) == nil {
		// The earlier attempt stays unresolved, so the row becomes UNKNOWN.
		return resultOf(invalid, fmt.Errorf("an earlier attempt is unresolved, and this process lacks its provider %q", c.row.Provider)), nil
	}
	other := w.alternative(c, at, first, queued(c.row)+w.clock()-began)
	if other == nil || ctx.Err() != nil {
		return withoutAlternative(first), nil
	}
	second, err := w.sendToOther(ctx, c, other, first)
	first.provider, second.provider = at.Name, other.Name
	switch {
	case err != nil || !second.triesOther():
		return second, err
	case at.Name == failover.Backup:
		return w.afterBoth(c, second, first), nil
	}
	return w.afterBoth(c, first, second), nil
}

func (w *Worker) sendToOther(ctx context.Context, c *claimed, other *provider, first result) (result, error) {
	c.permit.giveBack() // if the email was held back, the next one can use its place while it waits for the other provider
	if !errors.Is(first.err, errBound) && !w.router.MayFallBackOn(other.Name) {
		return postponeInTurn(errAvoided), nil
	}
	isTrial := other.Name == failover.Backup && w.router.Reachable(other.Name)
	if first.kind == throttle && !w.router.Route().Overflow && !isTrial { // its turn comes sooner than the other's timeout
		return postponeInTurn(errStopped), nil
	}
	if why := w.changePermit(ctx, c, other, 2*failover.LongWait); why != nil {
		return postponeInTurn(why), nil
	}
	if first.kind != notSent {
		w.cfg.Log.Warn("not sent, trying the other provider", attrsOf(c.row, "error", first.err)...)
	}
	c.leavesSilence = false // no provider remains
	return w.sendTo(ctx, c, first.refusal.Err)
}

// otherWorks reports whether a working provider would remain for an email that leaves p.
func (w *Worker) otherWorks(c *claimed, p *provider) bool {
	other := w.otherThan(c, p)
	if other == nil {
		return false
	}
	mustStay := c.row.Unresolved > 1 && w.cfg.KeyLifetime > 0 // its key means nothing to the other
	return !mustStay && w.router.Healthy(other.Name) && !w.mayRefuseAgain(c, other.Name)
}

// mayRefuseAgain reports that the email has been tried before, and that the provider's last attempt has failed. Such a
// provider may still count as healthy. If the email left a slow one for it each time, it would never be sent.
func (w *Worker) mayRefuseAgain(c *claimed, provider string) bool {
	return c.row.Token > 1 && w.router.LastFailed(provider)
}

// triesOther reports that an email was certainly not accepted, and that this is not the last word on it.
func (r result) triesOther() bool { return meanings[r.kind].triesOther || r.refusal.BackupRejected }

// isBusy reports that the provider has not refused the email, and cannot take it now.
func (r result) isBusy() bool {
	return r.kind == throttle || r.kind == noSession || r.inTurn && !errors.Is(r.err, errNoBackup)
}

// rejectsForGood reports that a provider will never accept the email, although its address may be good.
func rejectsForGood(res result, recipient string) bool {
	f, _ := mail.FailureOf(res.err)
	switch res.kind {
	case verdict:
		reply := smtpreply.Reply{Code: f.Code, Enhanced: f.Enhanced, Text: fmt.Sprint(f.Err)}
		return reply.Cause(recipient) != smtpreply.BadAddress && !reply.IsSuppressed(recipient)
	case invalid: // the server lacks SMTPUTF8
		return f.Stage == mail.StageMail
	}
	return f.Inferred
}

// alternative returns the provider that gets an email after the result at another one, or nil.
func (w *Worker) alternative(c *claimed, at *provider, res result, age time.Duration) *provider {
	if errors.Is(res.err, errBound) && c.row.Unresolved > 1 {
		return w.provider(c.row.Provider) // even if the other is forced
	}
	waitsFirst := res.kind == throttle && at.Name != failover.Backup && age < failover.LongWait
	if waitsFirst || !res.triesOther() || w.onlyFoundNoRoom(c, at, res, age) {
		return nil
	}
	return w.otherThan(c, at)
}

// otherThan returns the other provider if the email may use it, or nil.
func (w *Worker) otherThan(c *claimed, at *provider) *provider {
	for _, p := range w.providers {
		if p != at && !w.isClosedTo(c, p) && slices.Contains(w.router.Route().Order, p.Name) {
			return p
		}
	}
	return nil
}

// isClosedTo reports that the backup has rejected the email before. It is asked again only if it is forced, or if an
// attempt there is unresolved.
func (w *Worker) isClosedTo(c *claimed, p *provider) bool {
	bound := c.row.Unresolved > 1 && c.row.Provider == p.Name
	return p.Name == failover.Backup && c.row.BackupRejected && !bound && len(w.router.Route().Order) > 1
}

// withoutAlternative keeps the backup's rejection from ending an email at once, where the primary may not be
// asked. It costs an attempt instead.
func withoutAlternative(res result) result {
	if res.refusal.BackupRejected && res.outcome == permanent {
		res.outcome = transient
	}
	return res
}

// afterBoth returns the result of an attempt that neither provider has accepted.
func (w *Worker) afterBoth(c *claimed, primary, backup result) result {
	if errors.Is(primary.err, errBound) {
		return withoutAlternative(backup)
	}
	res := primary
	res.refusal.BackupRejected = backup.refusal.BackupRejected
	if primary.kind == notSent && errors.Is(backup.err, errNoBackup) {
		res.refusal.Err = backup.refusal.Err
	}
	if backup.kind != notSent {
		res.refusal.Replies = [2]delivery.Reply{
			{Provider: primary.provider, Text: primary.refusal.Err}, {Provider: backup.provider, Text: backup.refusal.Err},
		}
		res.refusal.Err += "; at the backup: " + backup.refusal.Err
	}
	mayAcceptSoon := backup.isBusy() && w.router.Healthy(failover.Backup) || errors.Is(backup.err, errAvoided)
	excused := mayAcceptSoon && queued(c.row) < maxAgeForExcuse
	if !excused || res.keep {
		return res
	}
	res.refusal.Free = true
	// The worker waits for the backup, unless that holds up emails that the primary may accept.
	awaitsRoom := errors.Is(backup.err, errNoRoom) && !w.router.Route().Overflow
	awaitsTurn := backup.keep && !errors.Is(primary.err, errPaused)
	res.keep = (awaitsTurn || awaitsRoom) && !w.router.Healthy(failover.Primary)
	res.inTurn = !res.keep
	if res.keep {
		res.refusal.RetryAfter = max(backup.refusal.RetryAfter, repeatAfter.First)
	}
	return res
}

// changePermit replaces the permit by one for p. The worker holds a claim, so it does not wait for a paused
// provider. For p's budget it waits up to the timeout, if it can leave the lane to other emails meanwhile.
func (w *Worker) changePermit(ctx context.Context, c *claimed, p *provider, timeout time.Duration) error {
	other, _, _ := p.breaker.try()
	if other == nil {
		return errStopped
	}
	other.changed = w.router.Route().Changed
	class, mayBlock := w.class(), false
	if c.row.Type.IsUrgent() {
		class = budget.Urgent // also in monolithd, whose one lane has all types
		// Tickets may hold all slow sends, so a few urgent emails may keep their workers instead.
		mayBlock = int(p.urgentWaiting.Add(1)) <= max(1, w.cfg.SlowSends)
		defer p.urgentWaiting.Add(-1)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	decided := make(chan struct{})
	slow := time.AfterFunc(maxBlocking, func() {
		defer close(decided)
		if !c.leavePlace(p.slow) && !mayBlock {
			cancel()
		}
	})
	err := w.takePlace(ctx, other, class, true)
	if !slow.Stop() {
		<-decided
	}
	c.freePlace()
	if err != nil {
		return errNoRoom
	}
	c.permit.giveBack()
	other.polled = c.permit.polled
	*c.permit = *other
	return nil
}

// recordProvider makes the row name the provider of the permit, before anything is sent. It returns false if the
// email must not go there. cause is why the other provider has not accepted it.
func (w *Worker) recordProvider(ctx context.Context, c *claimed, cause string) (ok bool, err error) {
	wanted := c.permit.provider().Name
	if c.row.Provider == wanted || w.cfg.FailOver == nil {
		return c.row.Provider == wanted, nil
	}
	err = w.cfg.Retry.Do(ctx, "switch provider", notHeld, func(ctx context.Context) error {
		name, err := w.cfg.FailOver(ctx, c.row.ID, c.row.Token, wanted, cause)
		if err == nil {
			c.row.Provider = name
		}
		return err
	})
	if err == nil && w.cfg.Now().Sub(c.held.since) > slowAfter { // the other provider has used a part of the lease
		w.extend(ctx, c)
	}
	return c.row.Provider == wanted, err
}
