package runner

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/infra/proctime"
	"mailproof/harness/verify"
)

// machineEvery is the length of the stretches that the machine is measured over. A
// reading of 240 processes takes 20 ms of CPU time, and every variant takes its own.
const machineEvery = 2 * time.Second

// watchMachine records what keeps the machine busy, until stop is called. The run
// is this process and all below it: also other variants that run in parallel, which
// share the counter watched.
// containers are nodes that do not run below this process.
func watchMachine(record func(evidence.Record), watched *atomic.Int32, containers []infra.Node) (stop func()) {
	quit := make(chan struct{})
	watched.Add(1)
	var done sync.WaitGroup
	done.Go(func() {
		tick := time.NewTicker(machineEvery)
		defer tick.Stop()
		pulse := startPulse(evidence.Now)
		defer pulse.stop()
		before := readMachine(machineReading{}, containers)
		for isLast := false; !isLast; {
			select {
			case <-tick.C:
			case <-quit:
				isLast = true
			}
			if time.Duration(evidence.Now()-before.at) < verify.LeastStall {
				continue // too short for the kernel's CPU times, and for a stall
			}
			stall := pulse.stall()
			now := readMachine(before, containers)
			if m := now.since(before); m.Seconds > 0 {
				m.Beside = int(watched.Load()) - 1
				m.Stall = stall.Round(time.Millisecond).Seconds()
				record(evidence.Record{T: now.at, Kind: evidence.KindMachine, Machine: &m})
			}
			before = now
		}
	})
	return sync.OnceFunc(func() { close(quit); done.Wait(); watched.Add(-1) })
}

// machineReading is what the machine had worked at one moment, since its start.
type machineReading struct {
	at        int64
	busy      time.Duration // CPU time
	disk      time.Duration // in which all work waited for a disk
	own       time.Duration // CPU time of this process and of the containers, with all below them
	processes proctime.Table
}

// readMachine takes the reading that follows before.
func readMachine(before machineReading, containers []infra.Node) machineReading {
	m := machineReading{at: evidence.Now()}
	m.busy, _ = proctime.Machine()
	m.disk = proctime.DiskWait()
	m.processes = proctime.Read() // last: it takes a while on a busy machine
	m.own = before.own + m.processes.Since(before.processes, os.Getpid())
	for _, n := range containers {
		if pid := n.PID(); pid != 0 {
			m.own += m.processes.Since(before.processes, pid)
		}
	}
	return m
}

func (m machineReading) since(before machineReading) evidence.Machine {
	elapsed := time.Duration(m.at - before.at)
	// A process that ends during a reading can count twice.
	own := min(m.own-before.own, elapsed*time.Duration(runtime.NumCPU()))
	busy := max(0, m.busy-before.busy)
	// Under a quota, other programs may work on more cores than the run can use.
	cores := proctime.Cores()
	others := max(0, busy-own).Seconds() * float64(cores) / float64(runtime.NumCPU())
	return evidence.Machine{
		Seconds: elapsed.Seconds(), Cores: cores,
		Own: own.Seconds(), Others: others, DiskWait: max(0, m.disk-before.disk).Seconds(),
	}
}
