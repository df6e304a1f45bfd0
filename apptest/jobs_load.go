package apptest

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/prometheus/procfs"

	"mailproof/internal/freememory"
)

// load is the use of the CPU between two readings, in cores.
type load struct {
	own  float64 // by the descendants of this process
	free float64 // what they could have had besides
	// processes are those descendants at the second reading.
	processes []member
}

// hasRoom reports whether another run may begin: the test uses at most four fifths of the CPU that it can have. Runs
// that only wait never hold one back, however busy other programs keep the machine.
func (l load) hasRoom() bool { return l.own <= 4*l.free+0.15 }

// crowded reports whether the test itself has left its runs no CPU.
func (l load) crowded() bool { return l.free < 0.15 && l.own >= 0.5 }

// admission decides when another run may begin. The load of the moment is not enough: a large application is
// idle for a while before it starts to compute, and between its bursts.
type admission struct {
	cpu    time.Duration // that a fault-free run has used
	recent load          // a moving average, the slower the heavier a run is
}

// admits must be called at each tick, with the ages of the runs. Each reserves a core for its first a.cpu.
func (a *admission) admits(now load, ages []time.Duration) bool {
	weight := min(1, float64(2*tick)/float64(max(a.cpu, tick)))
	if a.recent.own+a.recent.free == 0 {
		weight = 1
	}
	a.recent.own += weight * (now.own - a.recent.own)
	a.recent.free += weight * (now.free - a.recent.free)
	cores := max(1, math.Round(a.recent.own+a.recent.free))
	for _, age := range ages {
		if age < a.cpu {
			cores--
		}
	}
	return len(ages) == 0 || cores >= 1 && now.hasRoom() && a.recent.hasRoom()
}

// meter reads what the test uses of the machine.
type meter struct {
	root      int // the process whose family it reads, 0 for this one
	at        time.Time
	cpu, idle float64 // seconds so far, of the test and of the machine
	family    []procfs.Proc
}

// read returns the load since the last reading.
func (m *meter) read() load {
	before := *m
	*m = meter{root: m.root, at: time.Now(), idle: idleSeconds()}
	processes := descendants(allProcesses(), cmp.Or(m.root, os.Getpid()))
	for _, p := range processes {
		const ticks = 100                                     // per second, in /proc
		m.cpu += float64(p.stat.CUTime+p.stat.CSTime) / ticks // of children that have ended
		if p.PID != os.Getpid() {
			m.cpu += p.stat.CPUTime()
			m.family = append(m.family, p.Proc)
		}
	}
	seconds := m.at.Sub(before.at).Seconds()
	own := max(0, m.cpu-before.cpu) / seconds
	// GOMAXPROCS follows the CPU limit of a container, which /proc/stat does not show.
	return load{processes: processes, own: own, free: max(0, min((m.idle-before.idle)/seconds, float64(runtime.GOMAXPROCS(0))-own))}
}

// memory is how many bytes another such family needs. It would share the pages of programs and libraries.
func (m *meter) memory() (bytes int) {
	for _, p := range m.family {
		if status, err := p.NewStatus(); err == nil { // else it has ended
			bytes += int(status.RssAnon + status.RssShmem)
		}
	}
	return bytes
}

func idleSeconds() float64 {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0
	}
	stat, _ := fs.Stat() // without it no CPU seems free, and runs begin when the others wait
	return stat.CPUTotal.Idle + stat.CPUTotal.Iowait
}

type member struct {
	procfs.Proc
	stat procfs.ProcStat
}

// runnable reports whether one of its threads is running, or is waiting for a core.
func (p member) runnable() bool {
	const running = "R"
	if p.stat.NumThreads == 1 {
		return p.stat.State == running
	}
	threads, _ := procfs.AllThreads(p.PID) // none, if it has ended
	return slices.ContainsFunc(threads, func(thread procfs.Proc) bool {
		stat, err := thread.Stat()
		return err == nil && stat.State == running
	})
}

func allProcesses() (members []member) {
	all, _ := procfs.AllProcs()
	for _, p := range all {
		if stat, err := p.Stat(); err == nil { // else it has ended
			members = append(members, member{p, stat})
		}
	}
	return members
}

// descendants begins with the process root itself.
func descendants(all []member, root int) (members []member) {
	children := map[int][]member{}
	for _, p := range all {
		if p.PID == root {
			members = append(members, p)
		} else {
			children[p.stat.PPID] = append(children[p.stat.PPID], p)
		}
	}
	for i := 0; i < len(members); i++ {
		members = append(members, children[members[i].PID]...)
	}
	return members
}

// cost is what the runs without a fault needed.
type cost struct {
	services float64 // CPU seconds to start them
	seconds  float64 // of one run
	cpu      float64 // CPU seconds of one run
	memory   int     // bytes at most, with the services
	shared   string  // the paths under share
}

// jobs is how many faults can run side by side with so many cores and bytes of free memory, and
// why not all.
func (c cost) jobs(faults, cores, memory int) (n int, why string) {
	if c.shared != "" {
		return 1, fmt.Sprintf("parallel runs would share %s", c.shared)
	}
	n = faults
	const spare = 100 << 20 // for what a run writes, which is kept in memory
	if fit := int(0.6 * float64(memory) / float64(c.memory+spare)); fit < n {
		n, why = fit, fmt.Sprintf("a run needs %d MB of memory", c.memory>>20)
	}
	// With n jobs a test takes n × services / cores + faults × run / n, which is least here.
	const waiting = 10 // seconds that a fault adds to a run, roughly
	if best := math.Sqrt(float64(faults) * (c.seconds + waiting) * float64(cores) / max(c.services, 0.01)); best < float64(n) {
		n, why = int(best), fmt.Sprintf("the services of each need %.0f s of CPU to start", c.services)
	}
	return max(1, n), why
}

// freeMemory is what the machine has left, or the container if that is less, in bytes.
func freeMemory() int { return int(min(freememory.Read().Bytes, math.MaxInt)) }
