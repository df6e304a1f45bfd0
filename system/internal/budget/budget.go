// Package budget shares the limits of one provider account among the lanes and the processes that
// send with it, tickets first.
//
// Each request takes a [Place] and reports the reply. While no limit is stated or known, a place
// costs no statement, and no wait beyond marketing's slow start. After a throttle the processes share one row
// of table provider_budgets: what the provider took before it throttled gives the rate, and the
// connections that worked while it refused one give their number. Both are raised again from time to time.
// For that, a process with open SMTP connections writes their number into the row about once a second.
//
// It guarantees:
//
//   - No other request gets a place while a ticket waits for one, in any process. Urgent ones go first.
//   - An idle connection keeps no other lane or process from connecting.
//   - No place is given during a Retry-After, which counts for a minute at most.
//   - No lock is held in the database, so a process that stands still stops no other. Without the
//     database each process goes on with what it knows.
//
// It must not import the workers or the senders.
package budget

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
)

// Class of a request. An earlier one goes first.
type Class int

const (
	Ticket Class = iota
	Lookup       // a request that sends no email
	Marketing
	classes

	// Urgent is a ticket that goes before the others. It has no entries of its own in the shared state, so
	// that processes of earlier releases give way to it too.
	Urgent Class = -1
)

// Limits are those that the operator states. Zero means unknown.
type Limits struct {
	Rate       float64 // requests per second
	DailyQuota int     // emails in any 24 hours
	Reserve    int     // the part of DailyQuota that is kept for tickets; 0 means a fifth, -1 none
}

func (l Limits) reserve() int { return max(0, cmp.Or(l.Reserve, (l.DailyQuota+4)/5)) }

// Kind of a reply.
type Kind int

const (
	Unused   Kind = iota // no request was made
	Accepted             // the provider counts the request
	Unknown              // it may have counted it
	Refused              // for another reason than a limit
	Throttled
	TooManyConnections

	// Later reports about an accepted SMS.
	delivered
	senderFailed
	countryFailed
	probed // an SMS goes to a paused country

	slowToGreet // what looked like a limit of connections is none
)

// Reply is what became of a request.
type Reply struct {
	Kind       Kind
	RetryAfter time.Duration
	Text       string // of a throttle, for the alert
	// Again: this email was throttled before. Suspect: while others were accepted.
	Again, Suspect bool
	// Segments of an SMS. A stated rate counts each of them.
	Segments int
}

// hold is at most a minute, because an account that is silent for hours would be an outage of its own.
func (r Reply) hold() time.Duration { return min(r.RetryAfter, time.Minute) }

// Config of a budget. The zero value is that of a process that is alone.
type Config struct {
	Limits
	// Account names the provider and the login. Processes with the same name share one budget.
	Account string
	Store   Store // nil: nothing is shared or kept
	Log     *slog.Logger
	// SMS is set for the account that sends them. Its alerts say so, and it leaves the gauges to that of the emails.
	SMS bool
	// Name is set for a further account of emails. It begins the subjects of its alerts, and leaves the gauges to the primary.
	Name string
}

// Budget is one process's view of an account. It is safe for concurrent use.
type Budget struct {
	cfg   Config
	name  string // among the peers
	began time.Time
	kicks chan struct{}

	mu        sync.Mutex
	view      state   // as last read or written
	limited   bool    // requests take turns
	own       history // accepted while they did not, by this process's clock
	events    []event // not yet in the state, by this process's clock
	lines     [classes][]*Place
	linedUp   [classes]time.Duration // since when each line has not been empty
	busy      [classes]int
	hold      time.Duration // the end of a Retry-After, which must not wait for the database
	used      time.Duration // when the last place was asked for
	offset    time.Duration // that of shared, when the view was last set
	driving   bool
	throttles int    // since the last report
	lastReply string // the text of the last throttle
	closers   []func()
	window    window
	sessions  sessions
	readAt    time.Duration // when the statement began that gave the view

	closing chan struct{} // held while idle connections are closed; it is taken before mu

	noting    chan struct{} // guards incidents, and is held during a statement
	incidents map[string]incident

	shared link // used by drive alone
}

func New(cfg Config) *Budget {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	b := &Budget{cfg: cfg, name: uuid.NewString()[:8], began: time.Now(), kicks: make(chan struct{}, 1), incidents: map[string]incident{}}
	b.limited, b.closing = b.view.limited(cfg.Limits), make(chan struct{}, 1)
	b.noting = make(chan struct{}, 1)
	b.window = window{head: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
	b.offset = time.Duration(b.began.UnixNano())
	b.shared.offset = b.offset
	return b
}

// clock is this process's monotonic time.
func (b *Budget) clock() time.Duration { return time.Since(b.began) }

// Place allows one request.
type Place struct {
	b       *Budget
	asked   time.Duration
	rank    time.Duration // the order in line
	given   chan struct{}
	event   event
	done    bool
	urgent  bool
	refused bool // a dial for it has failed while other connections worked

	connectedAt atomic.Int64 // by the process's clock; 0: it has not dialled; the maximum: it waits for a connection
}

// Take waits for a place. The error is that of ctx. The caller must call [Place.Done].
func (b *Budget) Take(ctx context.Context, class Class) (*Place, error) {
	return b.take(ctx, class, false)
}

// TakeFirst is Take for an email that has lost its place to a throttle: it goes before the others
// of its class.
func (b *Budget) TakeFirst(ctx context.Context, class Class) (*Place, error) {
	return b.take(ctx, class, true)
}

func (b *Budget) take(ctx context.Context, class Class, first bool) (*Place, error) {
	for ctx.Err() == nil {
		p := b.askInWindow(ctx, class, first)
		select {
		case <-p.given:
			if ctx.Err() == nil && !b.holding() {
				return p, nil
			}
		case <-ctx.Done():
		}
		if !b.leaveLine(p) {
			<-p.given
			p.Done(Reply{})
		}
	}
	return nil, ctx.Err()
}

func (b *Budget) ask(class Class, first bool) *Place {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used = b.clock()
	rank := b.used
	if first {
		rank -= day
	}
	urgent := class == Urgent
	if urgent {
		class, rank = Ticket, rank-2*day
	}
	p := &Place{b: b, asked: b.used, rank: rank, urgent: urgent, given: make(chan struct{}), event: event{class: class, began: b.used}}
	if !b.limited {
		b.busy[class]++
		close(p.given)
		return p
	}
	if len(b.lines[class]) == 0 {
		b.linedUp[class] = b.used
	}
	i, _ := slices.BinarySearchFunc(b.lines[class], p.rank+1, func(q *Place, rank time.Duration) int { return cmp.Compare(q.rank, rank) })
	if b.lines[class] = slices.Insert(b.lines[class], i, p); i == 0 {
		b.kick()
	}
	return p
}

func (b *Budget) holding() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.clock() < b.hold
}

// leaveLine returns false if p has been given.
func (b *Budget) leaveLine(p *Place) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	line := &b.lines[p.event.class]
	i := slices.Index(*line, p)
	if i >= 0 {
		*line = slices.Delete(*line, i, i+1)
		b.kick()
	}
	return i >= 0
}

// Done reports the reply. Only the first call counts.
func (p *Place) Done(r Reply) {
	b, e := p.b, p.event
	if p.done {
		return
	}
	p.done = true
	if r.Kind == TooManyConnections {
		b.closeIdle(nil) // before the connection counts as free
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e.Reply, e.at = r, b.clock()
	if r.Kind == Unused && b.passOn(e) {
		return
	}
	if b.busy[e.class]--; e.class == Marketing {
		b.window.end(e.at)
	}
	if r.Kind == Accepted && e.class != Lookup {
		b.sessions.acceptedAt = e.at
	}
	if r.Kind == Throttled || r.Kind == TooManyConnections {
		b.limited, b.hold = true, max(b.hold, e.at+r.hold())
		b.throttles, b.lastReply = b.throttles+1, cmp.Or(r.Text, b.lastReply)
	}
	switch {
	case b.limited:
		b.events = append(b.events, e)
		b.kick()
	case r.Kind == Accepted:
		cells := len(b.own)
		if b.own = b.own.add(e.at, 1, cellWidth); len(b.own) > cells {
			b.own = b.own.recent(e.at)
		}
	}
}

// passOn gives an unused place to the next in line, so that the emails of a stopped campaign are
// cancelled at the database's speed. A place that has waited for long no longer fits the rate.
func (b *Budget) passOn(e event) bool {
	line := &b.lines[e.class]
	if len(*line) == 0 || e.at-e.began > time.Second || e.at < b.hold {
		return false
	}
	next := (*line)[0]
	*line = slices.Delete(*line, 0, 1)
	e.waited = false
	next.event = e
	close(next.given)
	return true
}
