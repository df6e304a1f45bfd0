package faults

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/wire"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// Step is something that a process does for each order, and that changes a service or hands over an email.
type Step struct {
	Process string `json:"process"` // or [OrderCommand]; it stands for all that are [Equal]
	Service string `json:"service"` // or [TheMailServer]
	// Name is unique within the process: "COMMIT orders", "UPDATE jobs #2", "Redis LPUSH celery (send)".
	Name string `json:"name"`
	// Former is the name without queue, task and table, as in earlier releases: "Redis LPUSH #3".
	Former string `json:"former,omitempty"`
	// After is how many steps come before one of [Breaks.Statements].
	After int `json:"after,omitempty"`
	// Detail is what a transaction writes, or what a script says about itself.
	Detail string `json:"detail,omitempty"`
	// SQL is the statement, or the writes of a COMMIT, as one order had them: shortened, and with ? for each string.
	SQL string `json:"sql,omitempty"`
	// Takes is set for a request for work that waits until there is some, NoReply for one that gets no reply.
	Takes   bool `json:"takes,omitempty"`
	NoReply bool `json:"no_reply,omitempty"`

	call   call
	nth    int   // so many equal calls come before it
	at     int64 // when it was seen
	own    bool  // it carries the customer's address
	job    bool  // or may carry a job
	idle   bool  // it is one of [Breaks.Idle]
	polled bool  // the process also makes the call when there is nothing to do

	refusable bool // see [wire.Step.Refusable]
}

const (
	// OrderCommand takes the steps that no process of the file takes.
	OrderCommand = "order"
	// TheMailServer is the service of the step that hands over an email.
	TheMailServer = "mail server"
)

// Label names a step for people, and for --step.
func (s Step) Label() string { return s.Process + ": " + s.Name }

// InDatabase reports whether its service is Postgres or MySQL.
func (s Step) InDatabase() bool {
	return s.Service == application.Postgres || s.Service == application.MySQL
}

// mayStoreOrder is false for what a queue's client notes about itself.
func (s Step) mayStoreOrder() bool { return s.own || s.InDatabase() }

func (s Step) isStatement() bool { return s.call.shape != "" }

// bookkeeping is the rank of a step that carries neither the order nor its job, such as a write to a cache.
const bookkeeping = 2

// rank is lowest for the steps that are the most likely to lose an email.
func (s Step) rank() int {
	switch {
	case s.idle:
		return bookkeeping + 1
	case s.own, s.job:
		return 0
	case s.InDatabase():
		return 1
	}
	return bookkeeping
}

// Placed is an order that a fault has begun.
type Placed struct {
	Email string
	Done  <-chan struct{}
	// Kill ends the command, and returns when it is gone.
	Kill func()
}

// call is what makes two requests the same step.
type call struct {
	process, service, name, writes string
	target                         string // its queue or key, and its task
	empty                          bool   // its reply held nothing
	// Of a statement: see [wire.Step.Shape], and whether it carries the customer's address.
	shape     string
	addressed bool
}

// sighting is a call that was answered.
type sighting struct {
	call
	step wire.Step
	at   int64
	own  bool // it carries the address of the customer whose turn it is
	by   *application.Process
}

// stepWatch sees the steps of one customer at a time.
type stepWatch struct {
	*armed
	mu         sync.Mutex
	customer   string
	seen       []sighting    // since the customer's turn began
	statements []sighting    // the same, and only while the steps are learned
	words      vocabulary    // nil until then
	polls      map[call]bool // without process: what has found nothing
	owners     map[wire.Conn]*application.Process
	trap       *trap
	breaks     Breaks
	// requests are those seen while the steps were learned; worked is when each process last made one.
	requests map[call]bool
	worked   map[string]int64
	// publishers are the processes that have handed a message to a broker.
	publishers []call
	// readers are noted only for [StepSlow].
	readers []reader
	// notes are sentences about what the fault has left out. Only its own goroutine uses them.
	notes []string
	// holding counts the steps that wait while their process is looked for.
	holding atomic.Int32
}

func newStepWatch(r *armed) *stepWatch {
	return &stepWatch{
		armed: r, polls: map[call]bool{}, owners: map[wire.Conn]*application.Process{},
		requests: map[call]bool{}, worked: map[string]int64{},
	}
}

func (w *stepWatch) hooks() wire.Hooks {
	return wire.Hooks{Before: w.before, After: w.after, HoldPipelines: w.holdsPipelines, Unseen: func(_ wire.Conn, why string) {
		w.locked(func() {
			if !slices.Contains(w.breaks.Unseen, why) {
				w.breaks.Unseen = append(w.breaks.Unseen, why)
			}
		})
	}}
}

func (w *stepWatch) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

// OnChange calls do with what each step carries that has changed a service. The services must stand behind proxies.
func (a *Application) OnChange(do func(data []byte)) {
	a.Proxies.Watch(wire.Hooks{After: func(_ context.Context, s wire.Step) wire.Action {
		if s.Effect == wire.Changed || s.Effect == wire.Unknown && !s.Empty {
			do(s.Data)
		}
		return wire.Pass
	}})
}

// mostKept limits the connections and the sightings that are remembered.
const mostKept = 4096

// owner returns the process at the other end of a connection, nil for the order's command.
func (w *stepWatch) owner(c wire.Conn) (p *application.Process) {
	known := false
	if w.locked(func() { p, known = w.owners[c] }); known {
		return p
	}
	p, _ = w.Supervisor.Owner(c.Client.String())
	w.locked(func() {
		if len(w.owners) >= mostKept {
			clear(w.owners)
		}
		w.owners[c] = p
	})
	return p
}

var anyCustomer = regexp.MustCompile(`customer\d+@`)

// whose says whether a step carries the address of the customer whose turn it is, or only those of others.
func (w *stepWatch) whose(s wire.Step) (own, foreign bool) {
	var customer string
	if w.locked(func() { customer = w.customer }); customer == "" {
		return false, false
	}
	own = bytes.Contains(s.Data, []byte(customer))
	return own, !own && anyCustomer.Match(s.Data)
}

func (w *stepWatch) after(ctx context.Context, s wire.Step) wire.Action {
	c := call{service: string(s.Protocol), name: s.Name}
	own, foreign := w.whose(s)
	nothing, known := s.Effect == wire.Unknown && s.Empty && !own, false
	w.locked(func() {
		known = w.polls[c]
		if s.Effect == wire.Unchanged {
			w.polls[c] = true
		}
	})
	if foreign || nothing && known || s.Effect != wire.Changed && s.Effect != wire.Unknown {
		return wire.Pass
	}
	if !nothing {
		w.holding.Add(1)
		defer w.holding.Add(-1)
	}
	p := w.owner(s.Conn)
	c.process = w.Equal.nameOf(p)
	c.writes = strings.Join(s.Writes, ", ")
	c.empty = nothing
	action := w.spring(ctx, s, true)
	// A request that has waited for work happens when it gets some.
	at := evidence.Now() - int64(time.Since(map[bool]time.Time{false: s.Asked, true: s.Answered}[s.Takes]))
	s.Data = nil
	w.locked(func() {
		if c.target = w.words.pattern(targetOf(s)); len(w.seen) < mostKept {
			w.seen = append(w.seen, sighting{call: c, step: s, at: at, own: own, by: p})
		}
	})
	return action
}

func (w *stepWatch) before(ctx context.Context, s wire.Step) wire.Action {
	w.notePublisher(s)
	w.noteWork(s)
	if _, foreign := w.whose(s); foreign {
		return wire.Pass
	}
	return w.spring(ctx, s, false)
}

// turn begins that of a customer, and returns what was seen in the one before.
func (w *stepWatch) turn(customer string, t *trap) (seen []sighting) {
	w.locked(func() {
		seen = append(w.seen, w.statements...)
		w.seen, w.statements, w.customer, w.trap = nil, nil, customer, t
	})
	return seen
}

const (
	// probes is the number of orders from which the steps are learned.
	probes = 3
	// afterwards is the time after an email in which steps still belong to it; idleFor follows it.
	afterwards, idleFor = 800 * time.Millisecond, 700 * time.Millisecond
	longestIdle         = 3 * time.Second
)

// learn places orders without a fault, one at a time, and keeps the steps that each of them has.
func (w *stepWatch) learn(ctx context.Context) error {
	var p probed
	for range probes {
		email := w.NextCustomer()
		if email == "" {
			return Skipped(fmt.Sprintf("orders is too small: %d customers show the steps, and each step needs one more", probes))
		}
		began := time.Now()
		seen, err := w.probe(ctx, email)
		if err != nil {
			return err
		}
		// A timer that each order meets comes at least once in the time that an order takes.
		sleep.For(ctx, min(max(idleFor, time.Since(began)), longestIdle))
		p.busy, p.idle = append(p.busy, seen), append(p.idle, w.turn("", nil))
	}
	w.locked(func() {
		w.words = p.vocabulary()
		w.breaks.Steps, w.breaks.Statements = p.learned(w.words, w.polls)
		w.breaks.Idle, w.breaks.Unbroken = p.idleWrites(w.words, w.polls, w.breaks.Steps, w.breaks.Statements)
		w.breaks.Dropped = p.dropped(w.words, w.breaks.Steps)
	})
	return ctx.Err()
}

// probe returns the steps of one order. It holds each email for a moment, to see who sends it.
func (w *stepWatch) probe(ctx context.Context, email string) ([]sighting, error) {
	if err := w.add(w.hold(afterStoring).To(literal(email)).Rule()); err != nil {
		return nil, err
	}
	defer w.remove()
	w.turn(email, nil)
	order, released := w.Order(ctx), map[int64]bool{}
	var mails []sighting
	release := func() {
		if h, ok := w.heldBut(released); ok {
			p, _ := w.Supervisor.Owner(h.Peer)
			handover := call{process: w.Equal.nameOf(p), service: TheMailServer, name: w.handoverName(h)}
			mails = append(mails, sighting{call: handover, at: evidence.Now(), own: true})
			w.server().Release(h.ID)
		}
	}
	if !w.within(ctx, w.Wait, func() bool { release(); return closed(order.Done) && w.Served(email) }) {
		return nil, cmp.Or[error](ctx.Err(), Skipped("the emails of a single order did not arrive, so its steps could not be learned"))
	}
	for known := -1; known < len(mails)+w.calls(); { // until nothing new follows
		known = len(mails) + w.calls()
		w.within(ctx, afterwards, func() bool { release(); return false })
	}
	w.remove()
	release()
	return append(w.turn("", nil), mails...), nil
}

// handoverName names the step with which a held session hands over its email.
func (a *Application) handoverName(h script.Hold) string {
	if !a.HTTP {
		return "final dot"
	}
	for _, row := range a.Mail.Resend.Ledger() {
		if row.ID == h.Attempt {
			return row.Route
		}
	}
	return "API request"
}

// calls counts the different ones of this turn.
func (w *stepWatch) calls() int {
	all := map[call]bool{}
	w.locked(func() {
		for _, s := range w.seen {
			s.target = "" // it may hold an id
			all[s.call] = true
		}
	})
	return len(all)
}

// within reports whether it became so in time. It counts glances, so that a machine that stands
// still does not use up the time, and one in which a step is held counts a tenth.
func (w *stepWatch) within(ctx context.Context, limit time.Duration, so func() bool) bool {
	for !so() {
		counted := glance
		if w.holding.Load() > 0 {
			counted = glance / 10
		}
		limit -= counted
		if limit < 0 || !sleep.For(ctx, glance) {
			return false
		}
	}
	return true
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
