package worker

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/internal/budget"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/retry"
)

const (
	// strikesToBlame is how often an email must be refused while others pass before it is the cause.
	strikesToBlame = 5
	// keepFor is how long a worker keeps a throttled email. Then it goes to a retry queue, so that
	// emails that are always throttled cannot occupy all workers.
	keepFor = 15 * time.Second
	// mostRefused limits the refused emails that are remembered.
	mostRefused = 10_000
)

// repeatAfter is how long a throttled email waits before it asks for the next place.
var repeatAfter = retry.Backoff{First: 50 * time.Millisecond, Max: 2 * time.Second}

// Account is what the lanes of one process share about the provider's account.
type Account struct {
	budget *budget.Budget
	run    mail.RejectionRun

	mu       sync.Mutex
	accepted int // emails
	passed   int // those of them that had been refused
	refused  map[uuid.UUID]refusals
}

func NewAccount(b *budget.Budget) *Account {
	return &Account{budget: b, refused: map[uuid.UUID]refusals{}}
}

// refusals are the replies about the rate or the account that one email got.
type refusals struct {
	count, strikes   int
	struck           bool      // by the last one
	suspect          bool      // the cause may be its recipient
	kept             time.Time // since when a worker keeps it
	accepted, passed int       // of the account, at the last one
}

// pass notes an accepted email, and reports whether it had been refused.
func (a *Account) pass(id uuid.UUID) (again bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.accepted++
	if _, again = a.refused[id]; again {
		a.passed++
		delete(a.refused, id)
	}
	return again
}

// refuse notes a refusal. It is a strike if other emails were accepted since the email's last one,
// and none of them had been refused: at a real limit, refused emails pass later.
func (a *Account) refuse(id uuid.UUID, now time.Time) (r refusals, keep bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.refused) >= mostRefused {
		clear(a.refused)
	}
	r = a.refused[id]
	if r.struck = r.count > 0 && a.accepted > r.accepted && a.passed == r.passed; r.struck {
		r.strikes++
	}
	r.count, r.accepted, r.passed, r.kept = r.count+1, a.accepted, a.passed, cmp.Or(r.kept, now)
	if keep = now.Sub(r.kept) < keepFor && !r.blamed(); !keep {
		r.kept = time.Time{}
	}
	a.refused[id] = r
	return r, keep
}

// goesFirst reports that an email has just lost its place. One that is refused again and again
// must let others try.
func (a *Account) goesFirst(id uuid.UUID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, refused := a.refused[id]
	return refused && r.count <= 3
}

// suspect notes that the refusal of an email may depend on its recipient.
func (a *Account) suspect(id uuid.UUID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.refused[id]
	r.suspect = true
	a.refused[id] = r
}

// isSuspect reports such an email, until it loses attempts: from then on its retry delays hold it back.
func (a *Account) isSuspect(id uuid.UUID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.refused[id]
	return r.suspect && r.strikes == 0
}

func (r refusals) blamed() bool { return r.struck && r.strikes >= strikesToBlame }

func (w *Worker) class() budget.Class {
	if w.cfg.Type == contract.Marketing {
		return budget.Marketing
	}
	if w.cfg.Type.IsUrgent() {
		return budget.Urgent
	}
	return budget.Ticket
}

// awaitPlace waits until the lane runs and the account's budget has a place for it.
func (w *Worker) awaitPlace(ctx context.Context, first bool) (*permit, error) {
	take := (*budget.Budget).Take
	if first {
		take = (*budget.Budget).TakeFirst
	}
	for {
		permit, err := w.enter(ctx)
		if err != nil {
			return nil, err
		}
		began := w.cfg.Now()
		if permit.place, err = take(permit.provider().Account.budget, ctx, w.class()); err != nil {
			permit.leave()
			return nil, err
		}
		w.cfg.Metrics.BudgetWait(w.lane, w.cfg.Now().Sub(began).Seconds())
		if permit.valid() {
			return permit, nil
		}
		permit.giveBack()
	}
}

// giveBack ends a permit under which nothing was sent. It does nothing after an attempt.
func (p *permit) giveBack() {
	p.place.Done(budget.Reply{})
	p.leave()
}

// weigh decides what a reply about the rate or the account means for the email and the lane, and
// returns what the budget must know.
func (w *Worker) weigh(p *provider, row delivery.Row, res *result) budget.Reply {
	f, replied := mail.FailureOf(res.err)
	switch {
	case res.outcome == accepted:
		p.suspects.pass(row.Recipient)
		return budget.Reply{Kind: budget.Accepted, Again: p.Account.pass(row.ID), Segments: res.segments}
	case res.outcome == ambiguous:
		w.weighLostReply(p, row, res)
		return budget.Reply{Kind: budget.Unknown, Segments: res.segments}
	case !replied:
		return budget.Reply{}
	case !res.throttled && res.outcome != senderRejected:
		return budget.Reply{Kind: budget.Refused}
	}
	r, keep := p.Account.refuse(row.ID, w.cfg.Now())
	if r.blamed() {
		res.refusal.Free, res.refusal.Err = false, "refused while other emails pass: "+res.refusal.Err
	}
	if !res.throttled {
		w.weighRejection(f, r, res)
		w.weighRecipient(p, row, f, r, res)
		return budget.Reply{Kind: budget.Refused}
	}
	if res.keep = keep && f.RetryAfter <= keepFor; res.keep {
		res.refusal.RetryAfter = cmp.Or(f.RetryAfter, repeatAfter.Step(r.count))
	}
	reply := budget.Reply{Kind: budget.Throttled, RetryAfter: f.RetryAfter, Text: res.refusal.Err, Again: r.count > 1, Suspect: r.strikes > 0}
	if f.Stage == mail.StageResponse { // a 429 asks the whole client to wait (RFC 6585 section 4)
		reply.RetryAfter = cmp.Or(f.RetryAfter, w.cfg.Pause.First)
	}
	if f.Limit == mail.LimitConnections && r.strikes < strikesToBlame/2 {
		reply.Kind = budget.TooManyConnections
	}
	return reply
}

// weighRejection spares the lane a pause that one email causes, and the tickets a long one.
func (w *Worker) weighRejection(f mail.Failure, r refusals, res *result) {
	switch {
	case r.struck:
		res.server = nothing
	case w.class() == budget.Marketing:
	case f.Inferred: // the content of a campaign may be the cause
		res.server, res.alert = nothing, alerts.SenderRejected
	case f.Limit == mail.LimitQuota || mayBeOfRecipient(f):
		res.server = rejectsForNow // unlike a wrong password, it does no harm to ask again soon
	}
}

// awaitDue waits until a throttled email is due, so that its worker can claim it again.
func (w *Worker) awaitDue(ctx context.Context, wait time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.stopping, cancel)()
	return retry.Sleep(ctx, wait)
}

// pauseAlert returns the alert of a paused lane. A rejected sender is one incident for all lanes
// and processes.
func (w *Worker) pauseAlert(ctx context.Context, p *provider, kind alerts.Kind) alerts.Alert {
	a := alerts.Alert{Kind: kind, Subject: w.lane, Occurrence: p.breaker.episode()}
	if kind == alerts.SenderRejected {
		a.Subject, a.Occurrence = p.Account.budget.Incident(ctx, string(kind), w.lane, incidentGap)
	}
	return a
}
