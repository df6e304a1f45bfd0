package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/host"
	"github.com/shirou/gopsutil/v4/load"
	"github.com/shirou/gopsutil/v4/mem"
	"golang.org/x/sys/unix"

	"mailproof/harness/infra/proctime"
)

// Machine is what the figures were measured on.
type Machine struct {
	CPU         string  `json:"cpu"`
	Cores       int     `json:"cores"`
	MemoryBytes uint64  `json:"memory_bytes"`
	System      string  `json:"system"`
	Filesystem  string  `json:"filesystem"` // of the infrastructure's data
	Load        float64 `json:"load"`       // load average before the run
	// BusyPercent is the share of all cores in use before the run.
	BusyPercent float64 `json:"busy_percent"`
	// Fsync samples are one 8 KiB write and fdatasync each, as Postgres flushes
	// its log.
	Fsync Samples `json:"fsync"`
}

// Busy reports whether other programs used more than a tenth of the cores.
func (m Machine) Busy() bool { return m.BusyPercent > 10 }

func (m Machine) MemoryGiB() float64 { return float64(m.MemoryBytes) / (1 << 30) }

func inspectMachine(ctx context.Context) (Machine, error) {
	cpus, err1 := cpu.InfoWithContext(ctx)
	memory, err2 := mem.VirtualMemoryWithContext(ctx)
	system, err3 := host.InfoWithContext(ctx)
	data, err4 := disk.UsageWithContext(ctx, os.TempDir())
	fsync, err5 := measureFsync(200)
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		return Machine{}, fmt.Errorf("inspect machine: %w", err)
	}
	busy := measureBusy()
	time.Sleep(time.Second) // the time that is measured
	return Machine{
		CPU: cpus[0].ModelName, Cores: runtime.NumCPU(), MemoryBytes: memory.Total, Filesystem: data.Fstype,
		System: fmt.Sprintf("%s %s, Linux %s", system.Platform, system.PlatformVersion, system.KernelVersion),
		Load:   loadAverage(), BusyPercent: busy(), Fsync: fsync,
	}, nil
}

// loadAverage of the last minute.
func loadAverage() float64 {
	avg, err := load.Avg()
	if err != nil {
		return 0
	}
	return avg.Load1
}

// measureBusy returns a function that gives the share of all cores in use since
// this call, in percent.
func measureBusy() func() float64 {
	busy, all := proctime.Machine()
	return func() float64 {
		busyNow, allNow := proctime.Machine()
		return 100 * float64(busyNow-busy) / float64(max(1, allNow-all))
	}
}

func measureFsync(n int) (Samples, error) {
	f, err := os.CreateTemp("", "mailproof-fsync-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = errors.Join(f.Close(), os.Remove(f.Name())) }() // nothing of it is kept
	var s Samples
	for range n {
		began := time.Now()
		if _, err := f.Write(make([]byte, 8<<10)); err != nil {
			return nil, err
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return nil, err
		}
		s = append(s, time.Since(began).Microseconds())
	}
	return s, nil
}
