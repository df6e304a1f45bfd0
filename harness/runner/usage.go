package runner

import (
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/proctime"
	"mailproof/harness/targets"
)

// usageMeter measures what processes consume over a stretch of time. A process
// that was replaced meanwhile is left out: its figures are gone with it.
type usageMeter struct {
	at    time.Time
	cpu   map[int]time.Duration // pid → CPU time at begin
	names map[int]string
	last  map[string]evidence.Usage
}

func (m *usageMeter) begin(processes []targets.Process) {
	m.at = time.Now()
	m.cpu, m.names = map[int]time.Duration{}, map[int]string{}
	for _, p := range processes {
		if cpu, err := proctime.Of(p.PID()); err == nil {
			m.cpu[p.PID()], m.names[p.PID()] = cpu, p.Name()
		}
	}
}

func (m *usageMeter) end() {
	wall := time.Since(m.at)
	m.last = map[string]evidence.Usage{}
	for pid, before := range m.cpu {
		after, err := proctime.Of(pid)
		if err != nil {
			continue
		}
		m.last[m.names[pid]] = evidence.Usage{CPUSeconds: (after - before).Seconds(), WallSeconds: wall.Seconds()}
	}
}
