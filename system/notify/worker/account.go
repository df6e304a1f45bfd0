package worker

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"mailproof/system/contract"
	"mailproof/system/internal/budget"
	"mailproof/system/internal/failover"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/retry"
)

const (
	// strikesToBlame is how often an email must be refused while others pass before it is the cause.
	strikesToBlame = 5
	// keepFor is for how long a worker keeps a throttled email while other throttled ones pass, and [failover.LongWait]
	// while none does. Then it goes to a retry queue, so that emails that are always throttled cannot occupy all workers.
	keepFor = 15 * time.Second
	// incidentGap is how long a lane must run before its next pause is a new incident, with an alert of its own. A
	// server that accepts some emails can stop the lane every few seconds.
	incidentGap = 10 * time.Minute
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
	limit := failover.LongWait
	// Another throttled email has been accepted since this one's last refusal, so this one is likely to be too.
	if r.count > 0 && a.passed > r.passed {
		limit = keepFor
	}
	r.count, r.accepted, r.passed, r.kept = r.count+1, a.accepted, a.passed, cmp.Or(r.kept, now)
	a.refused[id] = r
	return r, now.Sub(r.kept) < limit && !r.blamed()
}

// release notes that no worker keeps an email any more.
func (a *Account) release(id uuid.UUID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r, refused := a.refused[id]; refused {
		r.kept = time.Time{}
		a.refused[id] = r
	}
}

func (w *Worker) release(id uuid.UUID) {
	for _, p := range w.providers {
		p.Account.release(id)
	}
}

// goesFirst reports that an email has just lost its place. One that is refused again and again
// must let others try.
func (a *Account) goesFirst(id uuid.UUID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, refused := a.refused[id]
	return refused && r.count <= 3
}

func (a *Account) strikes(id uuid.UUID) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.refused[id].strikes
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

// weigh tells the budget, the circuit breaker and the router what a result says about its provider, and adds to the
// result what it means beside earlier ones. began is when the email was handed over.
func (w *Worker) weigh(c *claimed, began time.Duration, res *result) {
	p, m := c.permit.provider(), meanings[res.kind]
	reply := budget.Reply{Kind: m.budget, Segments: res.segments}
	var r refusals
	switch res.kind {
	case isAccepted:
		p.suspects.pass(c.row.Recipient)
		reply.Again = p.Account.pass(c.row.ID)
	case verdict, deferred:
		p.suspects.replied(c.row.Recipient)
	case throttle:
		r = w.weighThrottle(c, res, &reply)
	case loginRejected, senderUnwanted:
		r = w.weighRejection(c, res)
	case noSession: // it has already waited for a connection
		res.refusal.RetryAfter = cmp.Or(res.refusal.RetryAfter, repeatAfter.Max)
	}
	if res.outcome != accepted && res.outcome != ambiguous {
		reply.Segments = 0
	}
	c.permit.place.Done(reply)
	if m.byRegion {
		w.weighRegion(c, r, res)
	}
	if p.Name == failover.Backup && rejectsForGood(*res, c.row.Recipient) {
		res.refusal.BackupRejected = true
		m.router = failover.Rejected
	}
	notAccepted := m.router == failover.Refused || m.router == failover.Throttled
	if notAccepted && w.clock()-began >= failover.LongWait {
		m.router = failover.Lost
	}
	w.router.Observe(p.Name, c.row.Recipient, m.router, res.err)
	w.report(c.permit, res)
	if res.refusal.Free { // the email's own delays are for its own failures
		res.refusal.RetryAfter = cmp.Or(res.refusal.RetryAfter, w.cfg.RetryDelays[0])
	}
	if res.alert != "" {
		c.alerts = append(c.alerts, providerAlert{p, res.alert, res.err})
	}
}

// blame makes a refusal cost an attempt, because the email is its cause.
func (r *result) blame() {
	r.refusal.Free = false
	r.refusal.Err = "refused while other emails pass: " + r.refusal.Err
}

// weighThrottle lets the worker keep the email for a while.
func (w *Worker) weighThrottle(c *claimed, res *result, reply *budget.Reply) refusals {
	w.cfg.Metrics.Throttled(w.lane)
	f, _ := mail.FailureOf(res.err)
	r, keep := c.permit.provider().Account.refuse(c.row.ID, w.cfg.Now())
	if r.blamed() {
		res.blame()
	}
	res.keep = keep && f.RetryAfter <= keepFor
	if res.keep {
		res.refusal.RetryAfter = cmp.Or(f.RetryAfter, repeatAfter.Step(r.count))
	}
	*reply = budget.Reply{Kind: budget.Throttled, RetryAfter: f.RetryAfter, Text: res.refusal.Err, Again: r.count > 1, Suspect: r.strikes > 0}
	if f.Stage == mail.StageResponse { // a 429 asks the whole client to wait (RFC 6585 section 4)
		reply.RetryAfter = cmp.Or(f.RetryAfter, w.cfg.Pause.First)
	}
	if f.Limit == mail.LimitConnections && r.strikes < strikesToBlame/2 {
		reply.Kind = budget.TooManyConnections
	}
	return r
}

// weighRejection spares the lane a pause that one email causes. A message that is
// rejected before and after another one passed is the cause. A quota needs more proof than that, because it lets
// some messages pass.
func (w *Worker) weighRejection(c *claimed, res *result) refusals {
	p := c.permit.provider()
	f, _ := mail.FailureOf(res.err)
	r, _ := p.Account.refuse(c.row.ID, w.cfg.Now())
	quota := f.Limit == mail.LimitQuota
	singledOut := res.kind == senderUnwanted && r.strikes > 0 && !quota && !f.Inferred && !p.breaker.stopped()
	if singledOut || r.blamed() {
		res.blame()
	}
	switch {
	case singledOut || r.struck:
		res.server = nothing
	case failedAtTLS(f): // no password was sent, so frequent tests cannot lock the account
		res.server = rejectsForNow
	case w.class() == budget.Marketing:
		res.server = rejectsSender
	}
	return r
}

// failedAtTLS reports a certificate that is not valid, or a server that cannot encrypt.
func failedAtTLS(f mail.Failure) bool {
	implicit := f.Stage == mail.StageEHLO && f.Code == 0
	return implicit || f.Stage == mail.StageSTARTTLS
}

// report tells the circuit breaker what the attempt says about the mail server. An
// email that is rejected while the lane is stopped loses no attempt. It comes back after the shortest retry delay
// at the latest, because another provider may take over during the pause.
func (w *Worker) report(permit *permit, res *result) {
	stopped := permit.report(res.server)
	switch {
	case !stopped:
		return
	case res.server == rejectsSender, res.server == rejectsForNow:
		res.alert = alerts.SenderRejected
	case res.server == isUnavailable, res.server == losesReplies:
		res.alert = alerts.MailServerUnavailable
	default:
		return
	}
	res.refusal.Free = true
	res.refusal.RetryAfter = cmp.Or(res.refusal.RetryAfter, min(permit.g.left(), w.cfg.RetryDelays[0]))
}

// awaitDue waits until a throttled email is due, so that its worker can claim it again.
func (w *Worker) awaitDue(ctx context.Context, wait time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.stopping, cancel)()
	return retry.Sleep(ctx, wait)
}

// pauseAlert returns the alert of a paused lane. All processes share its incident, and for a rejected sender all
// lanes too.
func (w *Worker) pauseAlert(ctx context.Context, p *provider, kind alerts.Kind) alerts.Alert {
	problem := string(kind)
	if kind != alerts.SenderRejected {
		problem += " " + w.lane
	}
	a := alerts.Alert{Kind: kind}
	a.Subject, a.Occurrence = p.Account.budget.Incident(ctx, problem, w.lane, incidentGap)
	return a
}
