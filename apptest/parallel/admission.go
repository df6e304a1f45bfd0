package parallel

import (
	"fmt"
	"math"
	"time"

	"mailproof/apptest/usage"
	"mailproof/internal/freememory"
)

// Tick is the time between two readings of the load, and so between the beginnings of two runs.
const Tick = 250 * time.Millisecond

// Admission decides when another run may begin. The load of the moment is not enough: a large application is
// idle for a while before it starts to compute, and between its bursts.
type Admission struct {
	CPU    time.Duration // that a fault-free run has used
	recent usage.Load    // a moving average, the slower the heavier a run is
}

// Admits must be called at each tick, with the ages of the runs. Each reserves a core for its first a.CPU.
func (a *Admission) Admits(now usage.Load, ages []time.Duration) bool {
	weight := min(1, float64(2*Tick)/float64(max(a.CPU, Tick)))
	if a.recent.Own+a.recent.Free == 0 {
		weight = 1
	}
	a.recent.Own += weight * (now.Own - a.recent.Own)
	a.recent.Free += weight * (now.Free - a.recent.Free)
	cores := max(1, math.Round(a.recent.Own+a.recent.Free))
	for _, age := range ages {
		if age < a.CPU {
			cores--
		}
	}
	return len(ages) == 0 || cores >= 1 && now.HasRoom() && a.recent.HasRoom()
}

// Cost is what the runs without a fault needed.
type Cost struct {
	Services float64 // CPU seconds to start them
	Seconds  float64 // of one run
	CPU      float64 // CPU seconds of one run
	Memory   int     // bytes at most, with the services
	Shared   string  // the paths under share
}

// Jobs is how many faults can run side by side with so many cores and bytes of free memory, and
// why not all.
func (c Cost) Jobs(faults, cores, memory int) (n int, why string) {
	if c.Shared != "" {
		return 1, fmt.Sprintf("parallel runs would share %s", c.Shared)
	}
	n = faults
	const spare = 100 << 20 // for what a run writes, which is kept in memory
	if fit := int(0.6 * float64(memory) / float64(c.Memory+spare)); fit < n {
		n, why = fit, fmt.Sprintf("a run needs %d MB of memory", c.Memory>>20)
	}
	// With n jobs a test takes n × services / cores + faults × run / n, which is least here.
	const waiting = 10 // seconds that a fault adds to a run, roughly
	if best := math.Sqrt(float64(faults) * (c.Seconds + waiting) * float64(cores) / max(c.Services, 0.01)); best < float64(n) {
		n, why = int(best), fmt.Sprintf("the services of each need %.0f s of CPU to start", c.Services)
	}
	return max(1, n), why
}

// FreeMemory is what the machine has left, or the container if that is less, in bytes.
func FreeMemory() int { return int(min(freememory.Read().Bytes, math.MaxInt)) }
