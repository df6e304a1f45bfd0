// Package worker sends emails: each message from RabbitMQ costs at most one
// attempt. Package scheduler decides when, and to which provider.
//
// A delivery is a message that RabbitMQ handed over; package delivery stores the rows.
//
// The package guarantees, whatever fails and whenever:
//
//   - A delivery is acked only when its row is terminal or UNKNOWN, or after a successor message is confirmed. Order:
//     record the outcome → publish → ack (AC3, TRAP-M6-9). A crash between two of these steps brings the delivery back,
//     and the row says what is left to do.
//   - The row is the source of truth. The message only says which row to read.
//   - Every attempt sends the bytes of the first attempt (OB-03). The bytes are stored before the first attempt, or
//     with [Config.StoreLate] after that attempt has failed.
//   - The final dot is not sent once the lease is over, checked by the monotonic
//     clock right before it. Otherwise a process that was stopped and continued could send
//     an email that another worker has taken over.
//   - A final dot that comes more than [delivery.DotWindow] after the claim is sent only after an extension of the
//     lease. So the reader of Postfix's log can take the row of a dead worker without waiting for its lease.
//   - An email is claimed for sending only when it has a connection and a permit of the account's budget. A throttled
//     email loses no attempt, and waits for the next permit without a lease (OB-10).
//   - An email that is claimed ahead, for a busy connection, begins within a second or gives its claim back. It then loses
//     no attempt, and no body of it was written.
//   - While the mail server is unavailable or rejects the sender, no email loses an attempt.
//   - With two providers, an email that one provider has certainly not accepted may try the other provider at no cost.
//     An email with an unresolved attempt keeps its provider, unless its policy is at-least-once. The primary's
//     permanent rejection is final. The backup's is final only if it names a bad address.
//   - A delivery that waits for a provider is replaced by a new message within ten minutes. If its email is cancelled,
//     stopped, suppressed or expired meanwhile, it ends within seconds: see [Config.EndUnsendable].
//   - Emails with large attachments stay within the memory limit, and wait for it without a
//     lease or a worker.
//   - An email that is throttled or rejected again and again while others pass does lose its
//     attempts, and ends.
//   - A mail server that is slow for some emails does not stop the others. The lease of
//     an email lasts as long as its worker waits for the reply.
//   - What is known at the end of the drain time is recorded.
//   - While Postgres or RabbitMQ is unavailable, the delivery is kept: never acked, never requeued (AC8, TRAP-M6-2).
//     Only a suspended lane returns the deliveries that it has not claimed, and it does so once.
//   - A message whose handling panics, or fails while Postgres works, is dead-lettered with an alert, and the other
//     messages continue. Its row stays as it is, so that the policy decides as after a crash.
//   - Every branch ends in an ack, a crash, the end of the process, or the suspension or withdrawal of a lane
//     that cannot send (M6-18, TRAP-M6-11).
//
// It must not import the SMTP client, Kafka or the database driver.
package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/dispatch/sms"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

// Crash points between two steps.
const (
	fpAfterDelivery   = "worker.after-delivery"
	fpAfterClaim      = "worker.after-claim"
	fpAfterRender     = "worker.after-render"
	fpBeforeDot       = "worker.before-dot"
	fpAfterSend       = "worker.after-250"
	fpAfterFailure    = "worker.after-failure"
	fpAfterSettle     = "worker.after-settle"
	fpAfterPublish    = "worker.after-publish"
	fpAfterFollowUp   = "worker.after-trace"
	fpAfterDeadLetter = "worker.after-dead-letter"
	fpAfterAck        = "worker.after-ack"
)

// ErrLeaseOver stops a send before its final dot: the row may be another
// worker's by now.
var ErrLeaseOver = errors.New("the lease on the row is over")

// ErrKeyOver stops an attempt under a key that the mail server may have forgotten: an earlier attempt may have been
// accepted, and this attempt would be a duplicate.
var ErrKeyOver = errors.New("the mail server may have forgotten the key of an earlier attempt")

// Store is what a worker needs of the row store: a [delivery.Store] or a [delivery.BatchingStore].
type Store interface {
	Claim(ctx context.Context, id, claimID uuid.UUID) (delivery.Claim, error)
	StoreRendered(ctx context.Context, id uuid.UUID, token int64, mail []byte) ([]byte, error)
	Accepted(ctx context.Context, id uuid.UUID, token int64, providerID string) (delivery.Outcome, error)
	Transient(ctx context.Context, id uuid.UUID, token int64, r delivery.Refusal) (delivery.Outcome, error)
	Permanent(ctx context.Context, id uuid.UUID, token int64, r delivery.Refusal) (delivery.Outcome, error)
	Ambiguous(ctx context.Context, id uuid.UUID, token int64, reason string) (delivery.Outcome, error)
	Extend(ctx context.Context, id uuid.UUID, token int64) (left time.Duration, err error)
	Get(ctx context.Context, id uuid.UUID) (delivery.Row, error)
}

type Alerts interface {
	Raise(ctx context.Context, a ...alerts.Alert) error
}

// Limiter limits a lane's rate (token bucket, M6-17): each attempt takes a token.
type Limiter interface {
	Wait(ctx context.Context) error
	// Return gives back a token that no attempt used.
	Return()
}

// Config of the workers of one lane.
type Config struct {
	Type contract.MailType
	// RetryDelays are the delays of the lane's retry queues, rising.
	RetryDelays []time.Duration
	// SlowSends is how many attempts may wait for one slow provider, in addition to the lane's ordinary capacity.
	SlowSends int
	// From is the sender address.
	From string

	Store Store
	// Works returns nil if Postgres can write. With a full disk, Postgres still responds to queries.
	Works func(ctx context.Context) error
	// Render makes the email's bytes from a row. An error is permanent.
	Render   func(delivery.Row) ([]byte, error)
	Messages wakeup.Publisher
	Dead     dlq.Publisher
	Alerts   Alerts
	Retry    retry.Retrier
	Limit    Limiter // nil: none
	// StoreLate stores an email's bytes only if its attempt fails. After a crash the bytes are rendered again, so
	// StoreLate suits only a lane that resends an email only if no copy has arrived.
	StoreLate bool
	// Precedence is shared by the lanes of a process: marketing yields to the other lanes.
	Precedence *Precedence
	// Attachments returns the files that Render gets in the row. nil: no row has any.
	Attachments func(context.Context, delivery.Row) ([]contract.Attachment, error)
	// Providers has the primary first. Several providers need a Router, which the lanes of a process share.
	Providers []Provider
	Router    *failover.Router
	// FailOver is [delivery.Attempts.FailOver]; nil means that each row keeps its provider.
	FailOver func(ctx context.Context, id uuid.UUID, token int64, provider, cause string) (string, error)
	// EndUnsendable is [delivery.Attempts.EndUnsendable]. Without it, an email that needs no provider waits for its claim.
	EndUnsendable func(ctx context.Context, ids []uuid.UUID) (settled []delivery.Row, err error)
	// MarkDelayed is [delivery.Attempts.MarkDelayed]. It may be nil.
	MarkDelayed func(ctx context.Context, id uuid.UUID, delay time.Duration) error
	// AddressRejected is called when a reply says that the row's address is bad, and decides whether to suppress the
	// address. With nil, each such reply suppresses the address.
	AddressRejected func(ctx context.Context, row delivery.Row) error
	// KeyLifetime is set where the mail server deduplicates by key: how long after
	// the first claim an email with an unknown outcome may be sent again (OB-09).
	// 0: there are no keys, and no such limit.
	KeyLifetime time.Duration
	Metrics     *metrics.Set
	Log         *slog.Logger
	// Pause.Max limits the time between two probes while the server rejects the sender or is unavailable. Pause.First is
	// the wait after a 429 without a Retry-After.
	Pause retry.Backoff
	// Now is the monotonic clock; nil means time.Now.
	Now func() time.Time
}

// Worker handles the deliveries of one lane. Handle may be called in parallel.
type Worker struct {
	cfg       Config
	lane      string
	providers map[string]*upstream
	router    *failover.Router // nil without a backup

	laneConfig scheduler.LaneConfig
	resize     func(int) // may be nil
	dispatcher *dispatcher
	waiting    *scheduler.Lane // nil until the lane is first used
	dialling   context.Context // has the values for the lane's dials
	state      scheduler.LaneChanged

	suspension  atomic.Pointer[suspension]
	unacked     unackedSet
	waiters     waiters
	lastSettled atomic.Pointer[time.Time] // see needsFilter

	returnMu   sync.Mutex
	lastReturn time.Time // of a postponed message

	memory         *MemoryLimit // nil: no limit
	awaitingMemory atomic.Int32
	caps           sms.Caps

	stopping context.Context
	// Stop ends the waits for a permit and for a connection. The waiting deliveries have claimed nothing, and are given
	// back. Attempts in progress go on.
	Stop context.CancelFunc
}

func New(cfg Config) *Worker {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.Retry.Works = cfg.Works
	w := &Worker{cfg: cfg, lane: cfg.Type.Lane(), providers: map[string]*upstream{}}
	w.laneConfig = scheduler.LaneConfig{
		Campaigns: cfg.Type == contract.Marketing, MinSize: unlimited, MaxSize: unlimited, SlowSends: cfg.SlowSends,
		RetryDelay: cfg.RetryDelays[0], MaxWait: maxUnacked, MaxPause: cfg.Pause.Max, AheadShare: aheadShare(cfg.Limit),
	}
	for _, configured := range cfg.Providers {
		w.providers[configured.Name] = newUpstream(configured)
		w.laneConfig.Providers = append(w.laneConfig.Providers, configured.Name)
	}
	primary := w.providers[cfg.Providers[0].Name]
	w.laneConfig.LoginProbes = primary.smtp != nil
	w.dispatcher = primary.Account.dispatcher
	if len(w.providers) > 1 {
		w.router = cfg.Router
		w.dispatcher.router = cfg.Router
		cfg.Router.Follow = w.order
	}
	w.waiters.all = map[*waiter]uuid.UUID{}
	w.suspension.Store(newSuspension())
	w.stopping, w.Stop = context.WithCancel(context.Background())
	return w
}

// Handle handles one delivery. It returns without an ack when ctx ends, when the lane is stopped, withdrawn or
// suspended, or after an error that it logs. The broker then delivers the message again.
func (w *Worker) Handle(ctx context.Context, d *amqp.Delivery) {
	w.handle(ctx, &job{d: d, leavesAtOnce: w.laneConfig.MaxSize < unlimited})
}

// job is one delivery in this process.
type job struct {
	d     *amqp.Delivery
	id    uuid.UUID
	facts scheduler.Facts
	began time.Time
	// leavesAtOnce lets the consumer hand over its next delivery as soon as this delivery waits in the lane.
	leavesAtOnce bool
	// pipelined lets the next email begin while this email's 250 is queued for a batched write: see
	// [delivery.WithRoom].
	pipelined bool

	entry          *scheduler.Entry // nil: the email is not in the lane
	assignments    chan scheduler.Assignment
	permit         *budget.Permit        // of the present assignment
	turn           chan scheduler.Reason // of the present assignment, if that is ahead
	watch          *watch                // of the present attempt
	room           *memoryReservation
	primaryRefusal string
}

func (j *job) assign(a scheduler.Assignment) {
	j.turn = nil
	if a.Ahead {
		j.turn = make(chan scheduler.Reason, 1)
	}
	j.assignments <- a
}

func (w *Worker) handle(ctx context.Context, j *job) {
	d := j.d
	w.cfg.Metrics.Delivery(w.lane, d.Redelivered || d.DeliveryCount > 0)
	failpoint.At(fpAfterDelivery)
	err := retry.Safely(func() error { return w.decodeAndRun(ctx, j) })
	err = w.deadLetterIfPoison(ctx, d, err)
	if err != nil && w.stopping.Err() == nil && ctx.Err() == nil {
		w.cfg.Log.Warn("delivery not acked, RabbitMQ will deliver it again", "message_id", d.MessageID, "error", err)
	}
}

// deadLetterIfPoison dead-letters d if this message alone has caused err. It returns any other err unchanged.
func (w *Worker) deadLetterIfPoison(ctx context.Context, d *amqp.Delivery, err error) error {
	if !errors.Is(err, retry.ErrOwnFault) {
		return err
	}
	return retry.Safely(func() error { return w.deadLetterPoison(ctx, d, err) })
}

func (w *Worker) decodeAndRun(ctx context.Context, j *job) error {
	msg, id, err := decode(j.d.Body)
	if err != nil {
		return w.unreadable(ctx, j.d, err)
	}
	w.unacked.add(j.d, id)
	defer w.unacked.remove(j.d)
	if w.needsFilter(j) && len(w.filter(ctx, id)) == 0 {
		return w.ack(j.d)
	}
	j.id = id
	j.facts = w.factsOf(msg.Type, msg.To, 0)
	if isScheduled, _ := j.d.Headers[contract.HeaderScheduled].(bool); isScheduled {
		j.facts.Rank = scheduledRank(msg.Type, j.facts.Rank)
	}
	if millis, ok := j.d.Headers[contract.HeaderDueSince].(int64); ok {
		j.facts.Age = time.Since(time.UnixMilli(millis))
	}
	return w.run(ctx, j)
}

// decode also returns the id of the row. The rest of a message only decides when that row is claimed.
func decode(body []byte) (contract.Message, uuid.UUID, error) {
	msg, err := contract.DecodeMessage(body)
	if err != nil {
		return msg, uuid.Nil(), err
	}
	id, err := uuid.Parse(msg.NotificationID)
	if err != nil {
		return msg, uuid.Nil(), fmt.Errorf("message body: notificationId: %w", err)
	}
	return msg, id, nil
}

// run offers an email to the scheduler, and runs the email's assignments until its delivery is acked. When the lane
// is stopped, run stops waiting for an assignment, but an attempt in progress goes on.
func (w *Worker) run(ctx context.Context, j *job) error {
	if w.suspension.Load().active.Load() {
		return w.giveBack(ctx, j.d)
	}
	j.began = time.Now()
	w.offer(ctx, j)
	defer func() {
		w.leave(j)
		j.room.release()
	}()
	if j.leavesAtOnce {
		j.d.LeavePlace()
	}
	waiter, removeWaiter := w.addWaiter(j.id)
	defer removeWaiter()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.stopping.Done():
			return w.stopping.Err()
		case <-w.suspension.Load().begun:
			w.leave(j)
			return w.giveBack(ctx, j.d)
		case <-waiter.tick:
			w.filterWaiters(ctx)
		case <-waiter.settled:
			w.leave(j)
			if len(w.filter(ctx, j.id)) == 0 {
				return w.ack(j.d)
			}
			w.offer(ctx, j)
		case assignment := <-j.assignments:
			if assignment.Return || w.suspension.Load().active.Load() {
				return w.giveBack(ctx, j.d)
			}
			again, err := w.claimAndSend(ctx, j, assignment)
			if err != nil || !again {
				return err
			}
		}
	}
}

// claimAndSend claims the row and sends the email. again means that the email waits for another assignment.
func (w *Worker) claimAndSend(ctx context.Context, j *job, assignment scheduler.Assignment) (again bool, err error) {
	if w.cfg.Type != contract.Marketing {
		defer w.cfg.Precedence.Step()()
	}
	growStack()
	w.yield(ctx)
	claim, held, err := w.claim(ctx, j)
	if err != nil || claim.Row == nil {
		w.leave(j)
	}
	if errors.Is(err, delivery.ErrNoRow) {
		return false, w.orphan(ctx, j.d, j.id)
	}
	if err != nil {
		return false, err
	}
	if claim.Row == nil {
		return false, w.handleRefusedClaim(ctx, j.d, j.id, claim)
	}
	w.cfg.Metrics.Claim(w.lane, "won")
	failpoint.At(fpAfterClaim)
	w.yield(ctx)
	return w.attempt(ctx, &claimed{job: j, row: *claim.Row, held: held}, assignment)
}

// growStack spares an email's goroutine several copies of its stack, which would cost 4 % of a campaign's CPU time.
//
//go:noinline
func growStack() { runtime.KeepAlive(new([20 << 10]byte)) }

// claim claims the row. The lease is counted from before the statement, so it ends here no later than in the database.
// Every retry carries the same claim id, because the database may have committed a claim whose response was lost.
func (w *Worker) claim(ctx context.Context, j *job) (delivery.Claim, held, error) {
	var claim delivery.Claim
	var asked time.Time
	claimID := uuid.New()
	err := w.repeatClaim(ctx, j, func(ctx context.Context) (err error) {
		asked = w.cfg.Now()
		claim, err = w.cfg.Store.Claim(ctx, j.id, claimID)
		return err
	})
	return claim, held{since: asked, until: asked.Add(claim.LeaseLeft)}, err
}

// held is the time of a lease as this process counts it, on the monotonic clock.
type held struct{ since, until time.Time }

func noRow(err error) bool { return errors.Is(err, delivery.ErrNoRow) }

// handleRefusedClaim acks the message of a settled row, and schedules a retry for any other.
func (w *Worker) handleRefusedClaim(ctx context.Context, d *amqp.Delivery, id uuid.UUID, c delivery.Claim) error {
	if !c.Status.Settled() {
		w.cfg.Metrics.Claim(w.lane, "later")
		eventID, _ := d.Headers[contract.HeaderEventID].(string)
		message := wakeup.WithBody(w.cfg.Type, d.Body, eventID, c.Attempts)
		if c.Wait > 0 { // 0: scheduled for later, and its message is published then
			if err := w.scheduleRetry(ctx, message, c.Wait); err != nil {
				return err
			}
		}
		return w.ack(d)
	}
	w.noteSettled()
	// These states need a dead letter or an alert. A worker that died after it recorded the outcome may have published
	// neither, and the claim itself ends some rows.
	switch c.Status {
	case delivery.Dead, delivery.Unknown, delivery.Expired:
		if err := w.repeatFollowUp(ctx, id); err != nil {
			return err
		}
	}
	return w.ack(d)
}

func (w *Worker) repeatFollowUp(ctx context.Context, id uuid.UUID) error {
	var row delivery.Row
	err := w.cfg.Retry.Do(ctx, "read row", noRow, func(ctx context.Context) (err error) {
		row, err = w.cfg.Store.Get(ctx, id)
		return err
	})
	switch {
	case noRow(err):
		return nil
	case err != nil:
		return err
	}
	return w.publishFollowUps(ctx, []delivery.Row{row})
}

// publishFollowUp publishes the dead letter or the alert that the state of a settled
// row needs.
func (w *Worker) publishFollowUp(ctx context.Context, row delivery.Row) (err error) {
	switch row.Status {
	case delivery.Dead:
		err = w.cfg.Dead.Publish(ctx, row)
	case delivery.Unknown:
		err = w.raise(ctx, dlq.Alert(alerts.MailUnknown, row))
	case delivery.Expired:
		err = w.raise(ctx, dlq.Alert(alerts.MailExpired, row))
	default:
		return nil
	}
	if err == nil {
		failpoint.At(fpAfterFollowUp)
	}
	return err
}

func (w *Worker) raise(ctx context.Context, a alerts.Alert) error {
	return w.cfg.Retry.Do(ctx, "alert", nil, func(ctx context.Context) error { return w.cfg.Alerts.Raise(ctx, a) })
}

// scheduleRetry publishes m to the retry queue whose delay covers wait.
func (w *Worker) scheduleRetry(ctx context.Context, m amqp.Message, wait time.Duration) error {
	delay := wakeup.RetryDelay(w.cfg.RetryDelays, wait)
	if err := w.cfg.Messages.Publish(ctx, wakeup.Delayed(m, w.cfg.Type, delay)); err != nil {
		return err
	}
	w.cfg.Metrics.RetryPublish(contract.RetryQueue(w.cfg.Type, delay))
	failpoint.At(fpAfterPublish)
	if delay > wait {
		w.markDelayed(ctx, m, delay)
	}
	return nil
}

// ack acks the delivery. If its session has ended the message is delivered again,
// and its row says what is left to do.
func (w *Worker) ack(d *amqp.Delivery) error {
	err := d.Ack()
	w.cfg.Metrics.Ack(w.lane, err != nil)
	if err != nil && !errors.Is(err, amqp.ErrStaleSession) {
		return fmt.Errorf("ack: %w", err)
	}
	failpoint.At(fpAfterAck)
	return nil
}

// unreadable makes a dead letter of a message that cannot be decoded (A2-12).
func (w *Worker) unreadable(ctx context.Context, d *amqp.Delivery, cause error) error {
	return w.deadLetter(ctx, d, alerts.MessageUndecodable, "message/"+d.MessageID, cause.Error())
}

// orphan makes a dead letter of a message whose row was deleted: a row is committed
// before its first message is published (C-05).
func (w *Worker) orphan(ctx context.Context, d *amqp.Delivery, id uuid.UUID) error {
	return w.deadLetter(ctx, d, alerts.MessageUndecodable, "notification/"+id.String(), "no row of this id")
}

// deadLetterPoison makes a dead letter of a poison message: a message that fails while other messages succeed. While
// its email is still to be sent, [dlq.Syncer] replaces the dead letter by a new wake-up message.
func (w *Worker) deadLetterPoison(ctx context.Context, d *amqp.Delivery, cause error) error {
	if _, ok := errors.AsType[*retry.Panic](cause); ok {
		w.cfg.Metrics.Panic("lane " + w.lane)
	}
	w.cfg.Log.Error("message cannot be handled, moved to the dead-letter queue", "message_id", d.MessageID, "error", cause)
	subject := "message/" + d.MessageID
	if _, id, err := decode(d.Body); err == nil {
		subject = "notification/" + id.String()
	}
	return w.deadLetter(ctx, d, alerts.MessageFailed, subject, cause.Error())
}

// deadLetter moves a message to the dead-letter queue, raises an alert and acks it.
func (w *Worker) deadLetter(ctx context.Context, d *amqp.Delivery, kind alerts.Kind, subject, reason string) error {
	if err := w.cfg.Messages.Publish(ctx, wakeup.Unreadable(w.cfg.Type, d.Body, reason)); err != nil {
		return err
	}
	if kind == alerts.MessageFailed {
		w.cfg.Metrics.DeadLetter(w.lane, "failed")
	} else {
		w.cfg.Metrics.DeadLetter(w.lane, "unreadable")
	}
	failpoint.At(fpAfterDeadLetter)
	err := w.raise(ctx, alerts.Alert{
		Kind: kind, Subject: subject, Occurrence: d.Queue, Detail: reason,
	})
	if err != nil {
		return err
	}
	return w.ack(d)
}

// attrsOf returns the attributes of a log line about a row.
func attrsOf(r delivery.Row, more ...any) []any {
	return append([]any{logging.DedupeKey, r.DedupeKey, logging.EventID, r.EventIDText(), logging.Attempts, r.Attempts}, more...)
}
