package worker

import (
	"context"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/dispatch/sms"
	"mailproof/system/provider"
)

const (
	// maxUnacked is when a waiting email gives its delivery back, long before RabbitMQ's consumer timeout.
	maxUnacked = 9 * time.Minute
	// unlimited is the size of a lane whose caller decides how many emails it handles at a time.
	unlimited = 1 << 20
)

// Account is what the lanes of one process share about the provider's account.
type Account struct {
	budget     *budget.Budget
	run        provider.RejectionRun
	dispatcher *dispatcher // shared by the lanes that have this account as their first provider
}

func NewAccount(b *budget.Budget) *Account {
	return &Account{budget: b, dispatcher: &dispatcher{began: time.Now()}}
}

// Provider is one account that a lane can send with.
type Provider struct {
	Name    string // as in [delivery.Row.Provider]
	Sender  provider.EmailSender
	Account *Account // shared by the lanes of a process; nil means an Account for this lane alone
}

// upstream is a [Provider] as this lane uses it.
type upstream struct {
	Provider
	smtp *provider.SMTPSender // nil unless the scheduler opens the connections
}

func newUpstream(configured Provider) *upstream {
	p := &upstream{Provider: configured}
	if p.Account == nil { // the sender may also serve another lane, which this lane knows nothing of
		p.Account = NewAccount(budget.New(budget.Config{}))
	} else {
		p.smtp, _ = p.Sender.(*provider.SMTPSender)
	}
	return p
}

// Grow lets the lane have between minWorkers and maxWorkers, and tells resize each new number.
// resize must not block. Call Grow before the first delivery.
//
// The lane then limits its attempts itself, so each delivery frees its concurrency slot in the consumer at once.
func (w *Worker) Grow(minWorkers, maxWorkers int, resize func(workers int)) {
	w.laneConfig.MinSize = minWorkers
	w.laneConfig.MaxSize = maxWorkers
	w.laneConfig.Keep = w.cfg.SlowSends / 2 // the prefetch has room for SlowSends, and slow domains may use the other half
	w.resize = resize
	if resize == nil { // the window does not grow with the lane, so it has room for its largest size
		w.laneConfig.Window = maxWorkers + w.cfg.SlowSends
	}
}

// offer adds an email to the scheduler's lane, as a new waiting entry.
func (w *Worker) offer(ctx context.Context, j *job) {
	w.leave(j)
	j.assignments = make(chan scheduler.Assignment, 1)
	held := time.Since(j.began)
	w.dispatcher.step(func() {
		if w.waiting == nil {
			w.register(ctx)
		}
		j.entry = w.waiting.Offer(j.facts, held, j)
	})
}

// register adds the lane to its scheduler. The lane's dials get the values of ctx.
func (w *Worker) register(ctx context.Context) {
	d := w.dispatcher
	for _, p := range w.providers {
		if shared := d.scheduler.Provider(p.Name); p.smtp != nil && shared.Owner == nil { // the processes must know of each other's connections
			shared.Owner = p.Account.budget
			p.Account.budget.OnPeers(func(c budget.Connections) {
				d.step(func() { shared.PeersChanged(scheduler.Peers{Open: c.Open, OpenInNeed: c.OpenInNeed, Need: c.Need}) })
			})
		}
	}
	w.waiting = d.scheduler.AddLane(w.laneConfig, w)
	w.dialling = context.WithoutCancel(ctx)
	context.AfterFunc(w.stopping, func() { d.step(w.waiting.Stop) })
}

func (w *Worker) order(providers []string, backupAfter time.Duration) {
	w.dispatcher.step(func() { w.dispatcher.scheduler.Order(providers, backupAfter) })
}

func (w *Worker) report(state scheduler.LaneChanged) {
	w.state = state
	w.cfg.Metrics.LanePaused(w.lane, state.Paused)
	if w.resize != nil {
		w.resize(state.Size)
	}
}

func (w *Worker) class() budget.Class {
	if w.cfg.Type == contract.Marketing {
		return budget.Marketing
	}
	if w.cfg.Type.IsUrgent() {
		return budget.Urgent
	}
	return budget.Ticket
}

// factsOf returns what a message or a row says about its email. monolithd's one lane has several types.
func (w *Worker) factsOf(t contract.MailType, recipient string, age time.Duration) scheduler.Facts {
	facts := scheduler.Facts{Recipient: recipient, Domain: sms.DestinationOf(recipient).Region, Age: age, Rank: scheduler.Ticket}
	switch {
	case w.class() == budget.Marketing:
		facts.Rank = scheduler.Marketing
	case w.class() == budget.Urgent, t.IsUrgent():
		facts.Rank = scheduler.Urgent
	case t == contract.Transactional:
		facts.Rank = scheduler.Transactional
	}
	return facts
}

func (w *Worker) factsOfRow(row delivery.Row) scheduler.Facts {
	facts := w.factsOf(row.Type, row.Recipient, ageAt(row, row.ChangedAt))
	if row.Scheduled {
		facts.Rank = scheduledRank(row.Type, facts.Rank)
	}
	facts.BackupRejected = row.BackupRejected
	facts.MayHaveArrived = row.Unresolved > 1
	// Unresolved includes the present attempt. An earlier attempt's key means nothing to another provider.
	if row.Unresolved > 1 && w.cfg.KeyLifetime > 0 && w.providers[row.Provider] != nil {
		facts.BoundTo = new(row.Provider)
	}
	return facts
}

// scheduledRank is the rank of a message that was requested for a later time. Nobody waits for it as for a receipt.
func scheduledRank(t contract.MailType, usual scheduler.Rank) scheduler.Rank {
	if t == contract.Transactional || t == contract.TextMessage {
		return scheduler.Reminder
	}
	return usual
}

// ageAt is how long a row had been due at a time of the database's clock.
func ageAt(row delivery.Row, t time.Time) time.Duration {
	if after := row.SendAfter; after != nil && after.After(row.CreatedAt) && !after.After(t) {
		return t.Sub(*after)
	}
	return t.Sub(row.CreatedAt)
}

// PauseReason returns why this process holds the lane's messages back, or "".
func (w *Worker) PauseReason() string {
	w.dispatcher.mu.Lock()
	defer w.dispatcher.mu.Unlock()
	name := w.laneConfig.Providers[0]
	if w.router != nil {
		name = w.router.Order()[0]
	}
	switch {
	case w.state.Withdrawn:
		return "left to other instances, because this one cannot connect or log in to the provider"
	case w.state.Paused:
		return "paused, because the provider rejects the account or cannot be reached"
	case w.state.Rejected && name == w.laneConfig.Providers[0]:
		return "held back, because the provider rejects the sender"
	}
	return w.providers[name].Account.budget.PauseReason(w.class())
}
