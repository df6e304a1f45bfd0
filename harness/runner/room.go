package runner

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"mailproof/harness/infra/proctime"
	"mailproof/internal/sleep"
)

const (
	// BaseCost is the cores that a variant needs without customers, and emailCost those for each
	// email a second, in its services and in the shared servers.
	BaseCost, emailCost = 0.25, 0.013
	// serversCost is the cores that the servers need even when idle.
	serversCost = 0.2

	// roomWatch is how long the machine is watched, and roomShare of all cores' time must be free.
	roomWatch = 1500 * time.Millisecond
	roomShare = 0.2
)

// cost is how many cores a variant keeps busy under its load.
func (s Scenario) cost() float64 { return cmp.Or(s.Cost, BaseCost+emailCost*s.Load.PerSecond) }

// MachineCores is the [Runner.Cores] of this machine. On a single core nothing fits beside a variant.
func MachineCores() float64 {
	if cores := proctime.Cores(); cores > 1 {
		return float64(cores) - serversCost
	}
	return BaseCost
}

// MachineHasRoom watches the machine for a moment and reports whether it has time for
// one more variant. It notices what the variants' costs do not say: that the machine is slow,
// or that other programs use it.
func MachineHasRoom(ctx context.Context) bool {
	busyBefore, allBefore := proctime.Machine()
	if !sleep.For(ctx, roomWatch) {
		return false
	}
	busy, all := proctime.Machine()
	busy, all = busy-busyBefore, all-allBefore
	return all > 0 && float64(all-busy) >= roomShare*float64(all)
}

// inOrder puts the longest variants first, so that none runs on when all others have ended. Before them come
// those of which no two fit together, while small ones can fill the room beside them. That is left out
// if the variants that mostly wait begin with much load: a crowded start would make them run twice.
func (r *Runner) inOrder(places, waiting []place) []place {
	var taken float64
	for _, p := range waiting {
		taken += p.scenario.cost()
	}
	large := func(p place) int { return btoi(r.Cores > 0 && taken <= r.Cores/4 && p.scenario.cost() > r.Cores/2) }
	slices.SortStableFunc(places, func(a, b place) int {
		return cmp.Or(large(b)-large(a), cmp.Compare(b.scenario.Expect, a.scenario.Expect))
	})
	return places
}

// runTogether runs the variants in parallel, as far as their costs fit the machine. A variant's
// cost counts from its start, before its load has built up, until it calls loadEnded.
func (r *Runner) runTogether(ctx context.Context, places []place, run func(place, cues)) {
	type share struct {
		cores    float64
		variants int
		ended    string // the scenario of a variant that has its result
	}
	var used share
	freed := make(chan share, 2*len(places))
	running := map[string]bool{}
	fits := func(p place) bool {
		if p.scenario.Serial && running[p.scenario.Name] {
			return false
		}
		return used.variants == 0 || used.variants < r.Parallel && (r.Cores == 0 || used.cores+p.scenario.cost() <= r.Cores)
	}
	for len(places) > 0 || used.variants > 0 {
		i := slices.IndexFunc(places, fits)
		if i < 0 || len(freed) > 0 {
			f := <-freed
			used = share{cores: used.cores - f.cores, variants: used.variants - f.variants}
			delete(running, f.ended)
			continue
		}
		if used.variants > 0 && r.Room != nil && ctx.Err() == nil && !r.Room(ctx) {
			continue
		}
		p := places[i]
		places = slices.Delete(places, i, i+1)
		used = share{cores: used.cores + p.scenario.cost(), variants: used.variants + 1}
		running[p.scenario.Name] = true
		go func() {
			loadEnded := sync.OnceFunc(func() { freed <- share{cores: p.scenario.cost()} })
			run(p, cues{loadEnded: loadEnded})
			loadEnded()
			freed <- share{variants: 1, ended: p.scenario.Name}
		}()
	}
}
