package runner

import "sync"

// cues are the moments at which a variant lets another one go on, or waits for one. Each may be nil.
type cues struct {
	started   func() // the system is ready; the load begins when this returns
	loadEnded func() // the customers and the faults are done
	stopped   func() // the system is gone, and only the evaluation is left
	// ticketsArrived: the mail server has each ticket of the load, and the variant mostly waits for a lease.
	ticketsArrived func()
}

func cue(f func()) {
	if f != nil {
		f()
	}
}

// inTurn runs variants that need the machine for themselves. The system of each starts while the evidence of the one
// before is evaluated, which takes one core. Its load waits until that is done.
type inTurn struct {
	run       func(place, cues)
	overlaps  bool
	evaluated chan struct{} // closed when all variants so far have their results; nil before the first
}

// next returns when the next variant may start.
func (t *inTurn) next(p place) {
	if !t.overlaps {
		t.run(p, cues{})
		return
	}
	before := *t
	stopped := make(chan struct{})
	stop := sync.OnceFunc(func() { close(stopped) })
	evaluated := make(chan struct{})
	t.evaluated = evaluated
	go func() {
		t.run(p, cues{started: before.wait, stopped: stop})
		before.wait()
		stop()
		close(evaluated)
	}()
	<-stopped
}

func (t *inTurn) wait() {
	if t.evaluated != nil {
		<-t.evaluated
	}
}
