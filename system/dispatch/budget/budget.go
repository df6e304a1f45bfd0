// Package budget shares the limits of one provider account among the lanes and the processes that
// send with it, tickets first.
//
// Each request takes a [Permit] and reports the reply. While no limit is configured or learned, a permit costs no SQL
// statement and no wait. After a throttle, the processes share one row of the table provider_budgets. The rate limit is
// learned from what the provider accepted before it throttled, and is raised again from time to time. The row also
// tells each process about the connections of the other processes: see [Connections].
//
// It guarantees, among the processes that know of the limit:
//
//   - No other request gets a permit while a ticket waits for a permit, in any process. Urgent tickets go first.
//   - No permit is granted during a Retry-After, which counts for a minute at most.
//   - No lock is held in the database, so a stalled process blocks no other process. Without the database, each process
//     goes on with the state that it last read.
//
// It must not import the workers or the senders.
package budget

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
	"uuid"

	"mailproof/system/provider"
)

// Class is the priority of a request. A lower class goes first.
type Class int

const (
	Ticket Class = iota
	Lookup       // a request that sends no email
	Marketing
	classes

	// Urgent is a ticket that goes before other tickets. In the shared state it appears as a Ticket.
	Urgent Class = -1
)

// urgentLead puts an urgent request before any other ticket that still waits.
const urgentLead = 48 * time.Hour

// Limits are the limits that the operator has configured. Zero means unknown.
type Limits struct {
	Rate       float64 // requests per second
	DailyQuota int     // emails in any 24 hours
	Reserve    int     // the part of DailyQuota that is kept for tickets; 0 means a fifth, -1 none
}

func (l Limits) reserve() int { return max(0, cmp.Or(l.Reserve, (l.DailyQuota+4)/5)) }

// Reply is the result of a request.
type Reply struct {
	Result     provider.Result
	RetryAfter time.Duration
	Text       string // of a throttle, for the alert
	// Again is true if this email was throttled before. Suspect is true if other emails were accepted meanwhile, so
	// that the email itself may be the cause.
	Again, Suspect bool
	// Segments of an SMS. A stated rate counts each of them.
	Segments int
}

// hold returns the Retry-After, but at most a minute: pausing the whole account for hours would itself be an outage.
func (r Reply) hold() time.Duration { return min(r.RetryAfter, time.Minute) }

// Config of a budget. The zero value suits a process that shares its account with no other process.
type Config struct {
	Limits
	// Account names the provider and the login. Processes with the same name share one budget.
	Account string
	Store   Store // nil: nothing is shared or kept
	Log     *slog.Logger
	// SMS is set for the account that sends SMS. Its alerts name SMS, and it sets no gauges: those show the email
	// account.
	SMS bool
	// Name is set for a further email account. The subjects of its alerts begin with Name, and it sets no gauges: those
	// show the primary.
	Name string
}

// Budget is one process's view of an account. It is safe for concurrent use.
type Budget struct {
	cfg   Config
	name  string // of this process, among the peers
	began time.Time
	kicks chan struct{}

	mu        sync.Mutex
	view      state   // as last read or written
	limited   bool    // requests must wait for their permits
	own       history // requests accepted while not limited, by this process's clock
	events    []event // not yet in the state, by this process's clock
	queues    [classes][]*Permit
	hold      time.Duration // the end of a Retry-After, which must not wait for the database
	used      time.Duration // when the last permit was requested
	offset    time.Duration // shared.offset at the time when view was last set
	driving   bool
	throttles int    // since the last report
	lastReply string // the text of the last throttle

	connections, peers Connections // of this process, and of the others as onPeers last got them
	onPeers            func(Connections)

	noting    chan struct{} // guards incidents, and is held during a statement
	incidents map[string]incident

	shared storeSync // used by drive alone
}

func New(cfg Config) *Budget {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	b := &Budget{cfg: cfg, name: uuid.New().String()[:8], began: time.Now(), kicks: make(chan struct{}, 1), incidents: map[string]incident{}}
	b.limited = b.view.limited(cfg.Limits)
	b.onPeers = func(Connections) {}
	b.noting = make(chan struct{}, 1)
	b.offset = time.Duration(b.began.UnixNano())
	b.shared.offset = b.offset
	return b
}

// clock is this process's monotonic time.
func (b *Budget) clock() time.Duration { return time.Since(b.began) }

// Permit is the right to make one request under the account's rate limit.
type Permit struct {
	b       *Budget
	asked   time.Duration
	rank    time.Duration // the order in the queue
	granted chan struct{}
	event   event
}

// TakeAfter waits for a permit. waited is how long the request has waited already: it goes before younger requests of
// its class, in any process. The only error is ctx.Err(). The caller must call [Permit.Done].
func (b *Budget) TakeAfter(ctx context.Context, class Class, waited time.Duration) (*Permit, error) {
	p := b.ask(class, waited)
	select {
	case <-p.granted:
		return p, nil
	case <-ctx.Done():
	}
	if !b.dequeue(p) {
		p.Done(Reply{})
	}
	return nil, ctx.Err()
}

func (b *Budget) ask(class Class, waited time.Duration) *Permit {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used = b.clock()
	asked := b.used - waited
	rank := asked
	if class == Urgent {
		class = Ticket
		rank -= urgentLead
	}
	p := &Permit{b: b, asked: asked, rank: rank, granted: make(chan struct{}), event: event{class: class, began: b.used}}
	if !b.limited {
		close(p.granted)
		return p
	}
	i, _ := slices.BinarySearchFunc(b.queues[class], p.rank+1, func(q *Permit, rank time.Duration) int { return cmp.Compare(q.rank, rank) })
	b.queues[class] = slices.Insert(b.queues[class], i, p)
	if i == 0 {
		b.kick()
	}
	return p
}

// dequeue removes a waiting permit from its queue. It returns false if the permit has already been granted.
func (b *Budget) dequeue(p *Permit) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	queue := &b.queues[p.event.class]
	i := slices.Index(*queue, p)
	if i >= 0 {
		*queue = slices.Delete(*queue, i, i+1)
		b.kick()
	}
	return i >= 0
}

// Done reports the reply to the permit's request, and must be called once. The zero reply gives the permit back unused.
func (p *Permit) Done(r Reply) {
	b, e := p.b, p.event
	b.mu.Lock()
	defer b.mu.Unlock()
	e.Reply, e.at = r, b.clock()
	if r.Result == provider.Throttled {
		b.limited, b.hold = true, max(b.hold, e.at+r.hold())
		b.throttles, b.lastReply = b.throttles+1, cmp.Or(r.Text, b.lastReply)
	}
	isOrdinary := r.Result == provider.Accepted && !r.Again && r.Segments <= 1 && b.view.ClosedAt == 0 // it changes no other request's wait
	switch {
	case b.limited && isOrdinary:
		e.storeBy = e.at + replyDelay
		b.events = append(b.events, e)
		time.AfterFunc(replyDelay, b.kickIfEventsAreDue)
	case b.limited:
		b.events = append(b.events, e)
		b.kick()
	case r.Result == provider.Accepted:
		cells := len(b.own)
		if b.own = b.own.add(e.at, 1, cellWidth); len(b.own) > cells {
			b.own = b.own.recent(e.at)
		}
	}
}
