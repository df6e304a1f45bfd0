package runner

import (
	"strings"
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

// CPUPercent returns what the processes whose names begin with prefix used together, in percent of a core.
func CPUPercent(usage map[string]evidence.Usage, prefix string) float64 {
	var cpu, wall float64
	for name, u := range usage {
		if strings.HasPrefix(name, prefix) {
			cpu += u.CPUSeconds
			wall = max(wall, u.WallSeconds)
		}
	}
	if wall == 0 {
		return 0
	}
	return 100 * cpu / wall
}

const (
	// MailService begins the names of the processes that send.
	MailService = "notifyd"
	// IdleCPU names the measurement of their CPU while they are idle.
	IdleCPU = MailService + " CPU, idle"
)
