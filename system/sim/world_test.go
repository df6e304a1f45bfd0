package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"mailproof/system/delivery/rowmodel"
)

// schedule is everything that one run does.
type schedule struct {
	Policy string
	// Customers holds the events of each booking, in the order in which they reach the
	// bridge: see [letters]. Repeated letters are duplicate events.
	Customers []string
	// Together is how many further events of a customer arrive with each one, in the same batch.
	Together int `json:",omitempty"`
	Faults   []fault
}

// fault happens at the n-th step of a customer's emails, of the bridge, the announcer or the sweeper, or
// at the next one where it can happen. Steps are counted for each of them, so a fault keeps
// its meaning when another is removed.
type fault struct {
	Who  string // "0" is the first customer
	Step int
	Kind kind
}

type kind string

const (
	refused    kind = "REFUSED"           // the step does not happen, and the caller is told
	replyLost  kind = "REPLY LOST"        // the step happens, and the caller gets an error
	dies       kind = "PROCESS DIES"      // before the step, and so after the one before it
	pauses     kind = "PROCESS PAUSES"    // for longer than a lease
	panics     kind = "CODE PANICS"       // while it handles this message
	sessionCut kind = "SESSION CUT"       // with RabbitMQ; the work goes on
	loses      kind = "BROKER LOSES IT"   // after it has confirmed the message
	rejected   kind = "550"               // for this email
	notAllowed kind = "535"               // for this client
	outage     kind = "MAIL SERVER DOWN"  // for everybody
	failsOn    kind = "FAILS 11 TIMES"    // until its message is put aside
	slow       kind = "SLOW MAIL SERVER"  // it answers after minutes
	goesOn     kind = "CUSTOMER ACTS NOW" // the next event arrives before this step
)

const (
	pause   = 100 * time.Second // two leases and more
	slowFor = 5 * time.Minute
	// outageFor ends after the lane was paused.
	outageFor = 55 * time.Second
)

// The processes. In one moment, the first one of them runs first.
const (
	announcerN = iota
	bridgeN
	sweepN
	workerN
	processes = workerN + 2
)

func faultsOf(step string) []kind {
	name, _, _ := strings.Cut(step, " ")
	switch name {
	case "connect":
		return []kind{refused, rejected, notAllowed, outage, dies, pauses, panics, goesOn}
	case "dot":
		return []kind{refused, replyLost, rejected, dies, pauses, slow, goesOn}
	case "ack":
		return []kind{sessionCut, dies, pauses, goesOn}
	case "publish":
		return []kind{refused, replyLost, loses, dies, goesOn}
	case "commit":
		return []kind{refused, dies}
	case "extend":
		return []kind{refused, dies, pauses}
	case "claim", "accepted", "transient", "permanent", "ambiguous":
		return []kind{refused, replyLost, failsOn, dies, pauses, panics, sessionCut, goesOn}
	default:
		return []kind{refused, replyLost, dies, pauses, panics, goesOn}
	}
}

// op is a step that waits for the schedule.
type op struct {
	p    *process
	slot int
	name string
	till time.Time
	met  bool        // its fault has happened
	gone atomic.Bool // its caller waits no longer
	goOn chan kind
}

type place struct {
	who  string
	step int
	name string
}

// world runs one schedule. Only one goroutine of the system runs at a time, except for
// timers that end in the same moment.
type world struct {
	schedule
	model  rowmodel.Model
	rows   map[uuid.UUID]*record
	broker broker
	topic  topic
	alerts map[string]bool
	procs  []*process
	parked chan *op
	// effects counts steps that are over. A goroutine may end after a step, and the race
	// detector does not know that [synctest.Wait] waited for it.
	effects    atomic.Int64
	ops        []*op
	steps      map[string]int
	used       []bool         // faults that have happened
	down       time.Time      // the mail server is down until then
	fails      map[string]int // how often a step of a customer still fails
	places     []place        // all steps in their order
	wrong      string         // the first violation that a step found
	rounds     int
	began      time.Time
	log        []string
	reached    reached
	nextWorker int // RabbitMQ takes its consumers in turn
}

// reached says what took effect in a run. A fault of the schedule may never meet its step.
type reached struct {
	kill, lostReply bool
	// overtaking: a cancellation was stored before the confirmation or request that it stopped.
	overtaking bool
}

func (w *world) note(format string, a ...any) {
	line := fmt.Sprintf("%7s  %s", time.Since(w.began).Round(time.Second), fmt.Sprintf(format, a...))
	w.log = append(w.log, strings.TrimRight(line, " "))
}

func (w *world) violation(format string, a ...any) {
	if w.wrong == "" {
		w.wrong = fmt.Sprintf(format, a...)
	}
}

// process is what a crash ends: everything that it knows is lost.
type process struct {
	w    *world
	n    int
	wake atomic.Int64 // it is paused until then, in Unix nanoseconds
	ctx  context.Context
	end  context.CancelFunc
	run  func(ctx context.Context) // of the bridge, the announcer and the sweeper
	work func(ctx context.Context, slot int, m *message)
	slot [prefetch]slot
}

// prefetch is more than the messages of most schedules, so that they wait in the lane and not in the queue.
const prefetch = 8

func (p *process) isBusy() bool {
	for i := range p.slot {
		if p.slot[i].busy.Load() {
			return true
		}
	}
	return false
}

type slot struct {
	busy    atomic.Bool
	who     string   // whose step it is
	unacked *message // nil: acked, or given back
	attempt *attempt // of the row that it holds
}

func (p *process) till() time.Time { return time.Unix(0, p.wake.Load()) }

type slotKey struct{}

func slotOf(ctx context.Context) int { return ctx.Value(slotKey{}).(int) }

var errUnavailable = errors.New("unavailable")

// step waits until the schedule lets the step happen.
func (p *process) step(ctx context.Context, name string, effect func()) error {
	defer p.w.effects.Add(1)
	o := &op{p: p, slot: slotOf(ctx), name: name, goOn: make(chan kind)}
	if p.ctx.Err() == nil {
		p.w.parked <- o
	}
	select {
	case <-p.ctx.Done():
		o.gone.Store(true)
		runtime.Goexit()
	case <-ctx.Done():
		o.gone.Store(true)
		time.Sleep(time.Until(p.till())) // a paused process notices it later
		return ctx.Err()
	case k := <-o.goOn:
		switch k {
		case refused, sessionCut:
			return errUnavailable
		case rejected, notAllowed:
			return errors.New(string(k))
		case panics:
			panic("planned panic")
		case replyLost:
			p.w.reached.lostReply = true
			effect()
			return errUnavailable
		case loses:
			return nil
		}
	}
	effect()
	return nil
}

func (p *process) start(i int, who string, f func(ctx context.Context)) {
	s := &p.slot[i]
	s.busy.Store(true)
	s.who = who
	go func() {
		defer s.busy.Store(false)
		f(context.WithValue(p.ctx, slotKey{}, i))
	}()
}

// die ends a process; a new one takes its place, and the broker delivers its messages again.
func (w *world) die(p *process) {
	w.reached.kill = true
	p.end()
	synctest.Wait()
	w.collect()
	for i := range p.slot {
		w.unsure(p, i)
		w.broker.giveBack(&p.slot[i])
	}
	w.procs[p.n] = w.newProcess(p.n)
}

// unsure excuses a further attempt: a fault keeps the outcome of this one from being known.
func (w *world) unsure(p *process, slot int) {
	if a := p.slot[slot].attempt; a != nil {
		a.unsure = true
	}
}

// collect takes the steps that wait, in an order that does not depend on the scheduler.
func (w *world) collect() {
	w.effects.Load()
	for {
		select {
		case o := <-w.parked:
			w.ops = append(w.ops, o)
			continue
		default:
		}
		w.ops = slices.DeleteFunc(w.ops, func(o *op) bool { return o.gone.Load() })
		slices.SortStableFunc(w.ops, func(a, b *op) int {
			return cmp.Or(cmp.Compare(a.p.n, b.p.n), cmp.Compare(a.slot, b.slot), cmp.Compare(a.name, b.name))
		})
		return
	}
}

func (w *world) has(kinds ...kind) bool {
	return slices.ContainsFunc(w.Faults, func(f fault) bool { return slices.Contains(kinds, f.Kind) })
}

func (w *world) fault(o *op) kind {
	if o.met {
		return ""
	}
	o.met = true
	who := o.p.slot[o.slot].who
	n := w.steps[who]
	w.steps[who]++
	w.places = append(w.places, place{who, n, o.name})
	var found kind
	for i, f := range w.Faults {
		if !w.used[i] && f.Who == who && f.Step <= n && slices.Contains(faultsOf(o.name), f.Kind) {
			w.used[i], found = true, f.Kind
			break
		}
	}
	if o.p.n >= workerN {
		who = fmt.Sprintf("worker %d, booking %s", o.p.n-workerN+1, who)
	}
	w.note("%-19s  %-24s %s", who, o.name, found)
	return found
}

const maxSteps = 2000

func (w *world) run() string {
	for range maxSteps {
		synctest.Wait()
		w.collect()
		now := time.Now()
		i := slices.IndexFunc(w.ops, func(o *op) bool { return !o.till.After(now) && !o.p.till().After(now) })
		switch {
		case w.wrong != "":
			return w.wrong
		case w.read():
		case w.announce():
		case i >= 0:
			w.perform(i, now)
		case w.deliver(now):
		case !w.sleep(now) && !w.topic.release(-1) && !w.sweep():
			return w.judge()
		}
	}
	var states []string
	for _, r := range w.sorted() {
		states = append(states, r.key+" is "+rowmodel.Names[r.Status])
	}
	return fmt.Sprintf("no end: the system is still busy after %d steps (%s)", maxSteps, strings.Join(states, ", "))
}

func (w *world) perform(i int, now time.Time) {
	o := w.ops[i]
	k := refused
	again := o.p.slot[o.slot].who + " " + o.name
	if w.fails[again] > 0 {
		w.fails[again]--
	} else if k = w.fault(o); o.name == "connect" && now.Before(w.down) {
		k = refused
	}
	switch k {
	case outage:
		w.down = now.Add(outageFor)
		k = refused
	case failsOn:
		w.fails[again] = 10 // see retry.ErrOwnFault
		w.unsure(o.p, o.slot)
		k = refused
	case pauses:
		o.p.wake.Store(now.Add(pause).UnixNano())
		for i := range o.p.slot { // RabbitMQ misses the heartbeats
			w.unsure(o.p, i)
			w.broker.giveBack(&o.p.slot[i])
		}
		return
	case slow:
		o.till = now.Add(slowFor)
		return
	case goesOn:
		w.topic.release(int(o.p.slot[o.slot].who[0] - '0'))
		return
	case dies:
		w.die(o.p)
		return
	case sessionCut:
		for i := range o.p.slot {
			w.broker.giveBack(&o.p.slot[i])
		}
		if !strings.HasPrefix(o.name, "ack") {
			return
		}
	case panics, replyLost:
		if !strings.HasPrefix(o.name, "publish") {
			w.unsure(o.p, o.slot)
		}
	}
	w.ops = slices.Delete(w.ops, i, i+1)
	o.goOn <- k
}

// sleep waits until something can happen, and returns false if nothing will.
func (w *world) sleep(now time.Time) bool {
	next := w.broker.next(now)
	for _, o := range w.ops {
		if at := latest(o.till, o.p.till()); next.IsZero() || at.Before(next) {
			next = at
		}
	}
	busy := slices.ContainsFunc(w.procs, (*process).isBusy)
	if next.IsZero() && !busy {
		return false
	}
	wait := time.Hour
	if !next.IsZero() {
		wait = next.Sub(now)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case o := <-w.parked: // after a wait of its own
		w.ops = append(w.ops, o)
	case <-timer.C:
		if next.IsZero() {
			w.violation("stuck: a message is handled for ever")
		}
	}
	return true
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

type result struct {
	wrong   string
	log     []string
	places  []place
	reached reached
}

// simulate runs a schedule. off takes guards of the state table away.
func simulate(t *testing.T, s schedule, off ...rowmodel.Guard) (res result) {
	loadDefaults(t)
	synctest.Test(t, func(*testing.T) {
		w := &world{
			schedule: s, model: rowmodel.Model{Policy: s.Policy, Attempts: uint8(len(delays) + 1), Off: map[rowmodel.Guard]bool{}},
			rows: map[uuid.UUID]*record{}, topic: newTopic(s), alerts: map[string]bool{},
			parked: make(chan *op, 64), steps: map[string]int{}, used: make([]bool, len(s.Faults)), fails: map[string]int{}, began: time.Now(),
		}
		for _, g := range off {
			w.model.Off[g] = true
		}
		for n := range processes {
			w.procs = append(w.procs, w.newProcess(n))
		}
		for i := range s.Customers {
			w.topic.release(i)
		}
		res.wrong = w.run()
		res.places, res.log, res.reached = w.places, w.log, w.reached
		for _, p := range w.procs {
			p.end()
		}
		if res.wrong != "" {
			time.Sleep(pause) // a paused process must end too
		}
	})
	return res
}
