//go:build linux

package application

import (
	"context"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"mailproof/apptest/application/internal/sandbox"
	"mailproof/harness/infra/guardian"
)

// families returns for each root that runs the process itself, and then all that it has started.
//
// One whose parent has ended, as after the double fork of a daemon, is a child of the guardian, like
// the root, or of the sandbox's init. It is known by the root's session, or by the root's own mount namespace.
func families(roots ...int) map[int][]procfs.ProcStat {
	all, _ := procfs.AllProcs() // without the list, no process is found
	children, found := map[int][]procfs.ProcStat{}, map[int][]procfs.ProcStat{}
	for _, p := range all {
		if stat, err := p.Stat(); err == nil {
			children[stat.PPID] = append(children[stat.PPID], stat)
			if slices.Contains(roots, stat.PID) {
				found[stat.PID] = []procfs.ProcStat{stat}
			}
		}
	}
	for pid, family := range found {
		root, mounts := family[0], mountsOf(pid)
		own := mounts != "" && mounts != mountsOf(os.Getpid()) && !sandbox.Entering(root.Comm)
		for _, orphan := range adopted(children, root.PPID) {
			if orphan.PID != pid && (orphan.Session == pid || own && mountsOf(orphan.PID) == mounts) {
				family = append(family, orphan)
			}
		}
		for i := 0; i < len(family) && i < len(all); i++ {
			family = append(family, children[family[i].PID]...)
		}
		found[pid] = family
	}
	return found
}

// adopted returns the children of a guardian, and those of its sandboxes' inits.
func adopted(children map[int][]procfs.ProcStat, guardianPID int) []procfs.ProcStat {
	all := slices.Clone(children[guardianPID])
	for _, child := range children[guardianPID] {
		if child.Comm == sandbox.InitName {
			all = append(all, children[child.PID]...)
		}
	}
	return all
}

// hasOrphans reports whether a command that has ended has left a process running.
func hasOrphans(commands *sandbox.Commands) bool {
	first := commands.Init()
	return slices.ContainsFunc(families(first)[first], func(s procfs.ProcStat) bool { return s.PID != first && !guardian.Ended(s.PID) })
}

// pidInRun is the pid by which the application, and so its logs, know a process.
func pidInRun(pid int) int {
	p, _ := procfs.NewProc(pid)
	if status, err := p.NewStatus(); err == nil && len(status.NSpids) > 1 {
		return int(status.NSpids[1])
	}
	return pid
}

// mountsOf names the mount namespace of a process, "" if that cannot be read.
func mountsOf(pid int) string {
	name, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", pid))
	return name
}

// relatives returns what a process that runs has started. The guardian reaches all of them, except
// for those that have left both their parent and their session.
func relatives(l life) []procfs.ProcStat {
	if _, contained := l.(*container); contained || !l.Running() {
		return nil
	}
	return slices.DeleteFunc(families(l.PID())[l.PID()], func(s procfs.ProcStat) bool { return s.PID == l.PID() })
}

// signalAll returns those that got the signal. A process that has only reused a PID gets none.
func signalAll(all []procfs.ProcStat, sig syscall.Signal) []procfs.ProcStat {
	return slices.DeleteFunc(all, func(earlier procfs.ProcStat) bool {
		p, _ := procfs.NewProc(earlier.PID)
		now, err := p.Stat()
		return err != nil || now.Starttime != earlier.Starttime || syscall.Kill(earlier.PID, sig) != nil
	})
}

// killAll ends a process and its relatives, and returns when they are gone.
func killAll(ctx context.Context, l life, relatives []procfs.ProcStat) error {
	err := l.Kill(ctx) // first, so that it does not see the end of a child
	for _, s := range signalAll(relatives, syscall.SIGKILL) {
		for ctx.Err() == nil && !guardian.Ended(s.PID) {
			time.Sleep(time.Millisecond)
		}
	}
	return err
}
