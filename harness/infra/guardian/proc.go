package guardian

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

func identityOf(s procfs.ProcStat) Identity { return Identity{PID: s.PID, Start: s.Starttime} }

// dead says that the process runs no more and only waits to be reaped. While
// other threads than the first are still ending it holds its files and ports.
func dead(s procfs.ProcStat) bool { return s.State == "X" || s.State == "Z" && s.NumThreads <= 1 }

func look(pid int) (procfs.ProcStat, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return procfs.ProcStat{}, err
	}
	return p.Stat()
}

// Ended reports whether no thread of the process runs any more, so that its files and ports are closed.
func Ended(pid int) bool {
	s, err := look(pid)
	return err != nil || dead(s)
}

// stopped reports whether no thread of the process runs: SIGSTOP reaches them one
// after the other.
func stopped(pid int) bool {
	threads, err := procfs.AllThreads(pid)
	for _, t := range threads {
		if s, err := t.Stat(); err == nil && s.State != "T" && s.State != "t" {
			return false
		}
	}
	return err == nil && len(threads) > 0
}

// table is every process of the machine at about one moment, by pid.
type table map[int]procfs.ProcStat

func lookAtAll() (table, error) {
	all, err := procfs.AllProcs()
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	t := make(table, len(all))
	for _, p := range all {
		s, err := p.Stat()
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // gone meanwhile
		}
		if errors.Is(err, fs.ErrPermission) {
			continue // another user's, where /proc is mounted with hidepid=1
		}
		if err != nil {
			return nil, fmt.Errorf("look at process %d: %w", p.PID, err)
		}
		t[p.PID] = s
	}
	return t, nil
}

// has reports whether exactly this process still runs.
func (t table) has(id Identity) bool {
	s, ok := t[id.PID]
	return ok && s.Starttime == id.Start && !dead(s)
}

// family returns the roots, their descendants, and all processes in a session that one of these
// leads. Dead processes count too.
func (t table) family(roots ...Identity) map[Identity]bool {
	members := map[Identity]bool{}
	for _, r := range roots {
		members[r] = true
	}
	for grown := true; grown; {
		grown = false
		for _, s := range t {
			if members[identityOf(s)] {
				continue
			}
			if t.isMember(members, s.PPID, s.Starttime) || t.isMember(members, s.Session, s.Starttime) || t.isOrphan(members, s) {
				members[identityOf(s)], grown = true, true
			}
		}
	}
	return members
}

// isMember reports whether pid is a member that started no later than born. A younger process
// has only reused the pid.
func (t table) isMember(members map[Identity]bool, pid int, born uint64) bool {
	s, ok := t[pid]
	return ok && members[identityOf(s)] && s.Starttime <= born
}

// isOrphan reports whether the leader of the process' session was a member and is
// gone. No other process gets the leader's pid while the session lasts.
func (t table) isOrphan(members map[Identity]bool, s procfs.ProcStat) bool {
	if _, exists := t[s.Session]; exists {
		return false
	}
	for id := range members {
		if id.PID == s.Session && id.Start <= s.Starttime {
			return true
		}
	}
	return false
}

// killTree stops the tree first: a child that is forked during the kill, and starts its own session,
// could not be told from a stranger.
func killTree(root Identity) error {
	_ = signalTree(root, syscall.SIGSTOP, freezing) // one that waits for a disk cannot stop, nor fork
	return signalTree(root, syscall.SIGKILL, bound)
}

// signalTree sends sig to a process and all that descend from it, until each has
// taken it.
func signalTree(root Identity, sig syscall.Signal, limit time.Duration) error {
	members, sent := map[Identity]bool{root: true}, map[Identity]bool{}
	for began := time.Now(); ; time.Sleep(poll) {
		all, err := lookAtAll()
		if err != nil {
			return err
		}
		members = all.family(slices.Collect(maps.Keys(members))...)
		left := slices.DeleteFunc(slices.Collect(maps.Keys(members)), func(id Identity) bool { return !all.has(id) || hasTaken(id.PID, sig) })
		if len(left) == 0 {
			return nil
		}
		if time.Since(began) > limit {
			return fmt.Errorf("%s had no effect on %d processes within %v", unix.SignalName(sig), len(left), limit)
		}
		// Parents first: a server that is gone or stopped starts no more children.
		slices.SortFunc(left, func(a, b Identity) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.PID, b.PID)) })
		for _, id := range left {
			if sig == syscall.SIGSTOP && mayHoldUpParent(all[id.PID], left) {
				continue
			}
			if !sent[id] || sig == syscall.SIGKILL {
				sent[id] = true
				_ = syscall.Kill(id.PID, sig) // ESRCH: gone since the look
			}
		}
	}
}

// forkedWithoutExec is the kernel's PF_FORKNOEXEC.
const forkedWithoutExec = 0x40

// mayHoldUpParent reports a child that must not stop before its parent has. A parent inside vfork stops only after the child's exec.
func mayHoldUpParent(child procfs.ProcStat, running []Identity) bool {
	return child.Flags&forkedWithoutExec != 0 && slices.ContainsFunc(running, func(id Identity) bool { return id.PID == child.PPID })
}

// hasTaken reports the effect of a signal on a process that exists.
func hasTaken(pid int, sig syscall.Signal) bool {
	switch sig {
	case syscall.SIGSTOP:
		return stopped(pid)
	case syscall.SIGCONT:
		return !stopped(pid)
	}
	return false // only being gone counts
}
