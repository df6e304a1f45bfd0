// Package proctime reads the CPU time of processes and of the whole machine.
package proctime

import (
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/procfs"
)

// Tick is the unit of CPU times in /proc: USER_HZ is 100 on every Linux that Go
// runs on.
const Tick = 10 * time.Millisecond

// Table holds the CPU time of every process at one moment.
type Table struct {
	own      map[int]times
	children map[int][]int
}

type times struct{ alive, reaped time.Duration }

func timesOf(s procfs.ProcStat) times {
	return times{alive: time.Duration(s.UTime+s.STime) * Tick, reaped: time.Duration(s.CUTime+s.CSTime) * Tick}
}

// Of returns the CPU time of one process so far, without its children.
func Of(pid int) (time.Duration, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	s, err := p.Stat()
	if err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	return timesOf(s).alive, nil
}

// Alive returns the CPU time of one process, without its children.
func (t Table) Alive(pid int) time.Duration { return t.own[pid].alive }

// Since returns the CPU time that a process and its descendants have used since an earlier table.
//
// It compares each process with itself, because the sum of a tree can fall for good: the kernel adds the time of an
// ended process to its parent only if that waits for it, which Erlang's VM, for one, does not.
// If a parent waits while the table is read, the next result has the whole time of that child once more.
func (t Table) Since(earlier Table, pid int) time.Duration {
	var alive, reaped time.Duration
	for _, p := range t.tree(pid) {
		alive += max(0, t.own[p].alive-earlier.own[p].alive)
		reaped += max(0, t.own[p].reaped-earlier.own[p].reaped)
	}
	for _, p := range earlier.tree(pid) {
		if _, exists := t.own[p]; !exists {
			reaped -= earlier.own[p].alive + earlier.own[p].reaped // used before the earlier table
		}
	}
	return alive + max(0, reaped)
}

// tree returns a process and its descendants.
func (t Table) tree(pid int) []int {
	all := []int{pid}
	for _, child := range t.children[pid] {
		all = append(all, t.tree(child)...)
	}
	return all
}

// Read reads /proc once. Processes that end meanwhile are left out.
func Read() Table {
	t := Table{own: map[int]times{}, children: map[int][]int{}}
	all, err := procfs.AllProcs()
	if err != nil {
		return t
	}
	for _, p := range all {
		if s, err := p.Stat(); err == nil {
			t.own[s.PID] = timesOf(s)
			t.children[s.PPID] = append(t.children[s.PPID], s.PID)
		}
	}
	return t
}

// Machine returns the time that all cores together have worked since the machine
// was started, and the whole time that they could have. Only cores that this process may run on
// count. Waiting for a disk counts as idle, and what a hypervisor gave to other machines as work.
func Machine() (busy, all time.Duration) {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, 0
	}
	stat, err := fs.Stat()
	if err != nil {
		return 0, 0
	}
	var worked, idle float64
	allowed := allowedCores()
	for core, c := range stat.CPU { // guest times are in user and nice already
		if len(allowed) == 0 || slices.Contains(allowed, uint64(core)) {
			worked, idle = worked+c.User+c.Nice+c.System+c.IRQ+c.SoftIRQ+c.Steal, idle+c.Idle+c.Iowait
		}
	}
	seconds := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	return seconds(worked), seconds(worked + idle)
}

// allowedCores returns the numbers of the cores that this process may run on; none if that is unknown.
func allowedCores() []uint64 {
	self, err := procfs.Self()
	if err != nil {
		return nil
	}
	status, _ := self.NewStatus()
	return status.CpusAllowedList
}
