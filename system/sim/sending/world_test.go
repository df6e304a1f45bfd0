package sending

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery/rowmodel"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/budget"
	"mailproof/system/monolith/polling"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/tcp"
)

const (
	// A run ends when no email is open, and else this long after the last request or change of a server.
	afterLastChange = 150 * sec
	// With up to fewOpen emails it goes on until all their retry delays are over. It also goes on while an email is late, so
	// that one which has not arrived at the end counts as never arriving.
	fewOpen    = 5
	longestRun = 30 * time.Minute
)

// world is one run of a schedule, and afterwards its evidence.
type world struct {
	schedule
	timing            // as documented, for the checks
	configured timing // from the defaults, for the system and its store and broker
	t          *testing.T
	defaults   defaults
	model      rowmodel.Model
	began      time.Time
	broker     *broker
	loops      []*polling.Loop
	running    sync.WaitGroup

	mu             sync.Mutex // nobody sleeps while holding it
	emails         []*email
	byID           map[uuid.UUID]*email
	byRecipient    map[string]*email
	servers        [2]*server
	alerts         map[alert]time.Duration
	failedGauges   map[gauge][]span // while each has called its provider failed
	budgets        map[string]budget.Row
	reservations   []*reservation
	longestUnacked time.Duration // only in a snapshot
	maxRequeues    int           // only in a snapshot
	end            time.Duration // what happens later belongs to the shutdown
}

func (w *world) now() time.Duration { return time.Since(w.began) }

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// gauge is what one process reports about one provider.
type gauge struct{ process, server int }

const gaugesEvery = sec

func (w *world) noteFailedGauge(g gauge) {
	w.mu.Lock()
	defer w.mu.Unlock()
	spans := w.failedGauges[g]
	if last := len(spans) - 1; last >= 0 && w.now() <= spans[last].to+gaugesEvery {
		spans[last].to = w.now()
		return
	}
	w.failedGauges[g] = append(spans, instant(w.now()))
}

// run runs a schedule in virtual time.
func run(t *testing.T, d defaults, s schedule) (evidence *world) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, d, s)
		ctx, stop := context.WithCancel(context.Background())
		for n := range s.Processes {
			dial := func(_ context.Context, addr string) (net.Conn, error) { return w.dial(n+1, addr) }
			w.startProcess(tcp.WithNetwork(ctx, dial), n)
		}
		for _, g := range s.Customers {
			w.running.Go(func() { w.request(g) })
		}
		for !w.isOver() {
			time.Sleep(sec)
		}
		evidence = w.snapshot()
		for evidence.end < longestRun && evidence.awaitsLateEmail() {
			time.Sleep(min(time.Minute, longestRun-evidence.end))
			evidence = w.snapshot()
		}
		stop()
		w.running.Wait()
		time.Sleep(time.Minute) // idle sessions end
	})
	return evidence
}

func newWorld(t *testing.T, d defaults, s schedule) *world {
	w := &world{
		schedule: s, timing: documentedTiming(s), configured: d.timing(s), t: t, defaults: d, began: time.Now(),
		byID: map[uuid.UUID]*email{}, byRecipient: map[string]*email{},
		alerts: map[alert]time.Duration{}, failedGauges: map[gauge][]span{}, budgets: map[string]budget.Row{},
	}
	w.model = rowmodel.Model{Policy: string(s.Policy), Attempts: uint8(w.configured.maxAttempts)}
	w.broker = &broker{delays: w.configured.retryDelays, queues: map[string][]message{}}
	for i := range w.servers {
		w.servers[i] = &server{w: w, index: i, counted: map[rateWindow]int{}}
	}
	for _, g := range s.Customers {
		for i := range g.Emails {
			e := &email{mailType: g.Type, recipient: g.recipient(i), requested: g.At + time.Duration(i)*g.Every}
			digest := sha256.Sum256([]byte(e.recipient))
			e.id = uuid.UUID(digest[:16])
			if g.CancelAfter > 0 && i%3 == 0 {
				e.cancelled = e.requested + g.CancelAfter
			}
			w.emails = append(w.emails, e)
			w.byID[e.id] = e
			w.byRecipient[e.recipient] = e
		}
	}
	return w
}

func (w *world) dial(process int, addr string) (net.Conn, error) {
	client, server := pipe()
	if addr == brokerAddr {
		go w.broker.serve(server)
		return client, nil
	}
	index := slices.Index(serverAddrs, addr)
	for _, b := range w.Behaviours {
		if b.Action == blocks && b.Server == index && b.concernsProcess(process) && b.during(instant(w.now())) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
	}
	go w.servers[index].serve(server, process)
	return client, nil
}

// request stores the rows of a group, each at its time, and wakes the workers.
func (w *world) request(g group) {
	var chunk contract.Chunk
	for i := range g.Emails {
		e := w.byRecipient[g.recipient(i)]
		time.Sleep(e.requested - w.now())
		w.insert(e)
		switch {
		case w.Monolith:
			for _, loop := range w.loops {
				loop.Wake()
			}
		case g.Type == contract.Marketing && g.Every == 0:
			chunk.NotificationIDs = append(chunk.NotificationIDs, e.id.String())
		default:
			var m amqp.Message
			w.locked(func() { m = wakeup.Message(w.rowOf(e)) })
			w.broker.Publish(context.Background(), []amqp.Message{m})
		}
	}
	for ids := range slices.Chunk(chunk.NotificationIDs, contract.MaxChunk) {
		body, _ := json.Marshal(contract.Chunk{NotificationIDs: ids})
		w.broker.enqueue(contract.QueueChunks, amqp.Message{Body: body})
	}
}

func (w *world) insert(e *email) {
	w.locked(func() {
		e.row.Row, _ = w.model.Insert(e.row.Row)
		e.due = e.requested
	})
	if e.cancelled > 0 {
		time.AfterFunc(e.cancelled-w.now(), func() {
			w.locked(func() {
				row, ok := w.model.CancelRow(w.read(e).row.Row)
				w.apply(e, row, ok)
			})
		})
	}
}

func (w *world) isOver() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	open, lastChange := 0, time.Duration(0)
	for _, e := range w.emails {
		lastChange = max(lastChange, e.requested)
		if !e.isSettled() || w.now() < e.changed+sec { // its alert follows the change
			open++
		}
	}
	for _, b := range w.Behaviours {
		lastChange = max(lastChange, b.From, b.Until%forever)
	}
	for _, c := range w.Choices {
		lastChange = max(lastChange, c.At)
	}
	if open <= fewOpen {
		return open == 0 || w.now() >= longestRun
	}
	return w.now() >= lastChange+afterLastChange
}

// snapshot copies the evidence, so that the shutdown does not change it.
func (w *world) snapshot() *world {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := &world{schedule: w.schedule, timing: w.timing, end: w.now(), alerts: map[alert]time.Duration{}, byRecipient: map[string]*email{}}
	out.failedGauges = map[gauge][]span{}
	for g, spans := range w.failedGauges {
		out.failedGauges[g] = slices.Clone(spans)
	}
	w.broker.mu.Lock()
	out.maxRequeues = w.broker.maxRequeues
	out.longestUnacked = w.broker.longestUnacked
	w.broker.mu.Unlock()
	for a, at := range w.alerts {
		out.alerts[a] = at
	}
	for i, s := range w.servers {
		out.servers[i] = &server{exhausted: slices.Clone(s.exhausted), rejectedLogins: slices.Clone(s.rejectedLogins)}
		out.servers[i].greeted = s.greeted
		out.servers[i].limitedAt = slices.Clone(s.limitedAt)
		for _, live := range s.silences {
			out.servers[i].silences = append(out.servers[i].silences, new(*live))
		}
	}
	for _, live := range w.emails {
		e := *live
		e.attempts = nil
		e.claims = slices.Clone(live.claims)
		for _, a := range live.attempts {
			copied := *a
			copied.email = &e
			e.attempts = append(e.attempts, &copied)
			out.servers[a.server].attempts = append(out.servers[a.server].attempts, &copied)
		}
		out.emails = append(out.emails, &e)
		out.byRecipient[e.recipient] = &e
	}
	return out
}
