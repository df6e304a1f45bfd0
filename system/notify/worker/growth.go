package worker

import (
	"math"
	"sync"
	"time"

	"mailproof/system/delivery"
)

const (
	// minLoad is the share of their time that the workers must wait for the mail server. It is not 1,
	// because each email needs three statements too. Workers that wait for the CPU, the database or
	// the provider's limits stay below it.
	minLoad = 2.0 / 3
	// loadWindow is the time constant of the moving average of that share.
	loadWindow = 100 * time.Millisecond
	// An accepted email earns one worker for each growEvery that the server took, and maxStep at most.
	// Each round of replies then quadruples the lane of a slow server, and adds little to that of a fast one.
	growEvery, maxStep = 60 * time.Millisecond, 3
	// minServerTime: a faster reply is mostly CPU time, which more connections do not save.
	minServerTime = 10 * time.Millisecond
	// shrinkEvery is how often unused workers are removed, and how long none is added after the
	// server was unavailable.
	shrinkEvery = 5 * time.Second
)

// growth sizes a lane by slow start. Emails that are accepted while the workers wait for the server earn
// more workers, which are added if the next email had to wait. Growth has a price: a kill leaves one
// unknown outcome for each connection in use.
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
	earned    float64       // workers, by the last emails in a row
	took      time.Duration // the last of them
	peak      int           // of the workers that waited for an accepting server, since the last shrink
	holdUntil time.Time
	shrinking bool // a timer will call shrink
}

// Grow lets the lane have between minWorkers and maxWorkers, and tells resize each new number.
// resize must not block. Call Grow before the first delivery.
func (w *Worker) Grow(minWorkers, maxWorkers int, resize func(workers int)) {
	w.growth = &growth{min: minWorkers, max: maxWorkers, size: minWorkers, resize: resize, slow: w.besideWorkers}
	w.growth.shrunk = func() {
		for _, p := range w.providers {
			if pool, ok := p.Sender.(interface{ CloseIdle() }); ok {
				pool.CloseIdle()
			}
		}
	}
}

// queued is how long a claimed row has waited, by the database's clock.
func queued(row delivery.Row) time.Duration {
	if after := row.SendAfter; after != nil && after.After(row.CreatedAt) {
		return row.ChangedAt.Sub(*after)
	}
	return row.ChangedAt.Sub(row.CreatedAt)
}

// send notes the start of a send whose email has waited so long. hasAlternative says that another provider can use
// the workers for which this one has no connection. A nil growth does nothing.
func (g *growth) send(waited time.Duration, hasAlternative bool) (end func(*result)) {
	if g == nil {
		return func(*result) {}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	began := time.Now()
	g.addSending(1)
	g.grow(waited)
	return func(res *result) {
		g.mu.Lock()
		defer g.mu.Unlock()
		busy := g.busy()
		g.addSending(-1)
		switch took := time.Since(began); {
		case res.server == isUnavailable && !hasAlternative, res.server == losesReplies: // perhaps for the added connections only
			g.earned, g.holdUntil = 0, time.Now().Add(shrinkEvery)
			g.setSize(g.size * 3 / 4)
		case res.outcome == accepted && took >= minServerTime:
			g.peak = max(g.peak, busy)
			g.earn(took)
		default:
			g.earned = 0
		}
	}
}

// busy is the number of workers that are sending. Like the next four methods, it needs g.mu.
func (g *growth) busy() int { return max(0, g.sending-g.slow()) }

func (g *growth) addSending(n int) {
	now := time.Now()
	g.load = g.share + (g.load-g.share)*math.Exp(-now.Sub(g.changed).Seconds()/loadWindow.Seconds())
	g.sending += n
	g.share, g.changed = min(1, float64(g.busy())/float64(g.size)), now
}

// earn notes an accepted email.
func (g *growth) earn(took time.Duration) {
	if g.load < minLoad || time.Now().Before(g.holdUntil) {
		g.earned = 0
		return
	}
	g.earned, g.took = g.earned+min(maxStep, took.Seconds()/growEvery.Seconds()), took
}

// grow adds the earned workers if an email has waited for half of the server's time.
func (g *growth) grow(waited time.Duration) {
	if waited < g.took/2 {
		g.earned = 0
	} else if more := int(g.earned); more > 0 {
		g.earned -= float64(more)
		g.setSize(g.size + more)
	}
}

func (g *growth) setSize(size int) {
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
