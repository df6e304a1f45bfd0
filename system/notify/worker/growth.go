package worker

import (
	"math"
	"sync"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/internal/budget"
)

const (
	// minLoad is the share of their time that the workers must wait for the mail server. It is not 1,
	// because each email needs three statements too. Workers that wait for the CPU, the database or
	// the provider's limits stay below it.
	minLoad = 2.0 / 3
	// loadWindow is the time constant of the moving average of that share.
	loadWindow = 250 * time.Millisecond
	// minServerTime: a faster reply is mostly CPU time, which more connections do not save.
	minServerTime = 10 * time.Millisecond
	// shrinkEvery is how often unused workers are removed, and how long none is added after the
	// server was unavailable.
	shrinkEvery = 5 * time.Second
)

// growth sizes a lane by slow start. It adds a worker after [budget.WidenAfter] emails in a row
// that waited for one and were accepted, while the workers were waiting for the server. Growth has
// a price: a kill leaves one unknown outcome for each connection in use.
type growth struct {
	min, max int
	resize   func(workers int)
	slow     func() int // the sends that hold no worker
	shrunk   func()     // closes the connections of removed workers; may be nil

	mu        sync.Mutex
	size      int
	sending   int
	share     float64 // of the workers that are sending, since changed
	load      float64 // the moving average of share, up to changed
	changed   time.Time
	streak    int // of emails that call for another worker
	peak      int // of the workers that waited for an accepting server, since the last shrink
	holdUntil time.Time
	shrinking bool // a timer will call shrink
}

// Grow lets the lane have between minWorkers and maxWorkers, and tells resize each new number.
// resize must not block. Call Grow before the first delivery.
func (w *Worker) Grow(minWorkers, maxWorkers int, resize func(workers int)) {
	w.growth = &growth{min: minWorkers, max: maxWorkers, size: minWorkers, resize: resize, slow: func() int { return len(w.slow.places) }}
	if pool, ok := w.cfg.Sender.(interface{ CloseIdle() }); ok {
		w.growth.shrunk = pool.CloseIdle
	}
}

// queued is how long a claimed row has waited, by the database's clock.
func queued(row delivery.Row) time.Duration {
	if after := row.SendAfter; after != nil && after.After(row.CreatedAt) {
		return row.ChangedAt.Sub(*after)
	}
	return row.ChangedAt.Sub(row.CreatedAt)
}

// send notes the start of a send whose email has waited so long. A nil growth does nothing.
func (g *growth) send(waited time.Duration) (end func(*result)) {
	if g == nil {
		return func(*result) {}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	began := time.Now()
	g.addSending(1)
	return func(res *result) {
		g.mu.Lock()
		defer g.mu.Unlock()
		busy := g.busy()
		g.addSending(-1)
		switch took := time.Since(began); {
		case res.server == isUnavailable: // perhaps for the added connections only
			g.holdUntil = time.Now().Add(shrinkEvery)
			g.setSize(g.size * 3 / 4)
		case res.outcome == accepted && took >= minServerTime:
			g.peak = max(g.peak, busy)
			g.count(waited >= took)
		default:
			g.streak = 0
		}
	}
}

// busy is the number of workers that are sending. Like the next three methods, it needs g.mu.
func (g *growth) busy() int { return max(0, g.sending-g.slow()) }

func (g *growth) addSending(n int) {
	now := time.Now()
	g.load = g.share + (g.load-g.share)*math.Exp(-now.Sub(g.changed).Seconds()/loadWindow.Seconds())
	g.sending += n
	g.share, g.changed = min(1, float64(g.busy())/float64(g.size)), now
}

// count notes an accepted email.
func (g *growth) count(waited bool) {
	needsWorker := waited && g.load >= minLoad
	if !needsWorker || time.Now().Before(g.holdUntil) {
		g.streak = 0
	} else if g.streak++; g.streak == budget.WidenAfter {
		g.setSize(g.size + 1)
	}
}

func (g *growth) setSize(size int) {
	g.streak = 0
	if size = min(max(size, g.min), g.max); size != g.size {
		if size < g.size && g.shrunk != nil {
			go g.shrunk()
		}
		g.size = size
		g.resize(size)
	}
	if size > g.min && !g.shrinking {
		g.shrinking = true
		time.AfterFunc(shrinkEvery, g.shrink)
	}
}

// shrink keeps the workers that were needed at one time since its last call.
func (g *growth) shrink() {
	g.mu.Lock()
	defer g.mu.Unlock()
	needed := min(g.size, g.peak)
	g.shrinking, g.peak = false, 0
	g.setSize(needed)
}
