package worker

import (
	"sync"
	"time"

	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/scheduler"
)

// dispatcher runs a scheduler in real time: it carries out the scheduler's commands, and reports dials, permits and
// timers to the scheduler as events. The dispatcher decides nothing.
type dispatcher struct {
	began time.Time

	mu        sync.Mutex
	scheduler scheduler.Scheduler
	router    *failover.Router // nil without a backup
	timerAt   time.Duration    // of the earliest timer
}

// step applies an event, which runs under d.mu.
func (d *dispatcher) step(event func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Since(d.began) + 1
	commands, wakeAt := d.scheduler.Step(now, event)
	for _, c := range commands {
		d.carryOut(c)
	}
	// A timer that comes too early is left as it is, because that only costs a step.
	if wakeAt == scheduler.Never || (now < d.timerAt && d.timerAt <= wakeAt) {
		return
	}
	time.AfterFunc(wakeAt-now, func() { d.step(func() {}) })
	d.timerAt = wakeAt
}

func (d *dispatcher) carryOut(command scheduler.Command) {
	switch c := command.(type) {
	case scheduler.Dial:
		c.Owner = c.Upstream.Lane.Owner.(*Worker).dial(c)
	case scheduler.Close:
		c.Owner.(*connection).close()
	case scheduler.RequestPermit:
		go c.Lane.Owner.(*Worker).takePermit(c)
	case scheduler.Assignment:
		c.Owner.(*job).assign(c)
	case scheduler.Turn:
		c.Owner.(*job).turn <- c.Recall
	case scheduler.Slow:
		c.Owner.(*job).watch.becomeSlow()
	case scheduler.Overdue:
		c.Owner.(*job).watch.handOver()
	case scheduler.Abort:
		c.Owner.(*job).watch.cancel(c.Cause)
	case scheduler.LaneChanged:
		c.Owner.(*Worker).report(c)
	case scheduler.HealthChanged:
		if d.router != nil {
			d.router.Failed(c.Name, c.Failure)
		}
	case scheduler.UsageChanged:
		if b, ok := c.Owner.(*budget.Budget); ok {
			b.SetConnections(budget.Connections{Open: c.Open, Need: c.Need, Limited: c.Limited})
		}
	}
}
