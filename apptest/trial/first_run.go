package trial

import (
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/pace"
)

// NeedsPlainer ends a first run that must be repeated with less.
type NeedsPlainer struct{ application.Plain }

func (p NeedsPlainer) Error() string { return p.String() }

// unlessPlainer returns err, or that the first run must be repeated.
func (t *Plan) unlessPlainer(system *application.System, how pace.Manner, err error) error {
	if how != pace.Learning || len(t.Learned.Runs) > 0 {
		return err
	}
	if file, ok := system.Plainer(); ok {
		return NeedsPlainer{file.Plain}
	}
	return err
}

const (
	// maxFailedOrders ends the first run if none has succeeded.
	maxFailedOrders = 5
	// startGrace is for how long they may fail if a process does not say when it is ready.
	startGrace = 10 * time.Second
)

// givesUpOrders reports whether the first run has shown that order does not work.
func (t *trial) givesUpOrders() bool {
	if t.how != pace.Learning || len(t.tester.Learned.Runs) > 0 {
		return false
	}
	r := t.snapshot()
	if len(r.Orders) < maxFailedOrders || !r.NothingOrdered() {
		return false
	}
	mayBeStarting := slices.ContainsFunc(t.Processes(), func(p *application.Process) bool { return p.Ready == "" })
	if !mayBeStarting || facts.Since(r.Closed, r.Began) >= startGrace {
		return true
	}
	if len(r.Orders) == maxFailedOrders {
		t.tester.Progress(fmt.Sprintf("%sthe first %d orders failed; the application may still be starting. The first: %s", Notice, maxFailedOrders, r.Orders[0].Failed))
	}
	return false
}
