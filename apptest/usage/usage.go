// Package usage measures the CPU and the memory that a test uses, and the CPU that is left.
package usage

import (
	"cmp"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/prometheus/procfs"
)

// Load is the use of the CPU between two readings, in cores.
type Load struct {
	Own  float64 // by the descendants of this process
	Free float64 // what they could have had besides
	// processes are those descendants at the second reading.
	processes []member
}

// HasRoom reports whether another run may begin: the test uses at most four fifths of the CPU that it can have. Runs
// that only wait never hold one back, however busy other programs keep the machine.
func (l Load) HasRoom() bool { return l.Own <= 4*l.Free+0.15 }

// Crowded reports whether the test itself has left its runs no CPU.
func (l Load) Crowded() bool { return l.Free < 0.15 && l.Own >= 0.5 }

// NeedsCPU reports whether a thread of a process or of its descendants is running, or is waiting for a core.
func (l Load) NeedsCPU(pid int) bool {
	return slices.ContainsFunc(descendants(l.processes, pid), member.runnable)
}

// Meter reads what the test uses of the machine.
type Meter struct {
	Root   int       // the process whose family it reads, 0 for this one
	At     time.Time // of the last reading
	CPU    float64   // seconds that the family has used so far
	idle   float64   // seconds that the machine has been idle
	family []procfs.Proc
}

// Read returns the load since the last reading.
func (m *Meter) Read() Load {
	before := *m
	*m = Meter{Root: m.Root, At: time.Now(), idle: idleSeconds()}
	processes := descendants(allProcesses(), cmp.Or(m.Root, os.Getpid()))
	for _, p := range processes {
		const ticks = 100                                     // per second, in /proc
		m.CPU += float64(p.stat.CUTime+p.stat.CSTime) / ticks // of children that have ended
		if p.PID != os.Getpid() {
			m.CPU += p.stat.CPUTime()
			m.family = append(m.family, p.Proc)
		}
	}
	seconds := m.At.Sub(before.At).Seconds()
	own := max(0, m.CPU-before.CPU) / seconds
	// GOMAXPROCS follows the CPU limit of a container, which /proc/stat does not show.
	return Load{processes: processes, Own: own, Free: max(0, min((m.idle-before.idle)/seconds, float64(runtime.GOMAXPROCS(0))-own))}
}

// Memory is how many bytes another such family needs. It would share the pages of programs and libraries.
func (m *Meter) Memory() (bytes int) {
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
