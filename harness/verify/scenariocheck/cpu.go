package scenariocheck

import (
	"fmt"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

const (
	// MaxCPU is AC8's bound on the mail service while the server takes nothing,
	// percent of one core.
	MaxCPU           = 30
	IdleWhileRefused = "idle-while-refused"
	RefusedCPU       = MailService + " CPU, connections refused"
	// MailService begins the names of the processes that send.
	MailService = "notifyd"
	// IdleCPU names the measurement of their CPU while they are idle.
	IdleCPU = MailService + " CPU, idle"
)

// checkCPU holds the mail service to AC8's bound over the faults phase. When the
// machine misses it without any traffic, the figure says nothing.
func checkCPU(h *evidence.History, r *verify.Report, figure string) {
	used := evidence.CPUPercent(h.Final.Usage, MailService)
	r.Looked(measuredProcesses(h.Final.Usage, MailService))
	r.Measure(figure, used, "%", fmt.Sprintf("of one core; acceptance criterion AC8 allows %d %%", MaxCPU))
	idle, ok := measurement(r.Figures, IdleCPU)
	switch {
	case !ok || !measuredAll(h, MailService):
		r.Find(verify.Invalid, "", "the CPU time of %s was not measured over the faults phase", MailService)
	case idle >= MaxCPU:
		r.Find(verify.Invalid, "",
			"%s used %.1f %% of a core when idle, so this machine cannot decide", MailService, idle)
	case used >= MaxCPU:
		from, to, _ := h.Phase("faults")
		r.Missed(from, to, "", "%s used %.1f %% of a core with the server down, %.1f %% when idle", MailService, used, idle)
	}
}

func measuredProcesses(usage map[string]evidence.Usage, prefix string) int {
	n := 0
	for name := range usage {
		n += btoi(strings.HasPrefix(name, prefix))
	}
	return n
}

// measuredAll reports that the CPU time of every process of a name was measured over the faults phase.
// The time of a process that ended is missing, so a service that crashes all the time would look idle.
func measuredAll(h *evidence.History, prefix string) bool {
	n := measuredProcesses(h.Final.Usage, prefix)
	from, _, begun := h.Phase("faults")
	to, _, removed := h.Phase("heal")
	if begun && removed {
		for _, p := range h.Processes {
			if strings.HasPrefix(p.Name, prefix) && p.At >= from && p.At < to && (p.Event == "exited" || p.Event == "killed" || p.Event == "started") {
				return false
			}
		}
	}
	return n > 0
}

// measurement returns what the runner or an earlier check has measured.
func measurement(figures *verify.Figures, name string) (float64, bool) {
	for _, m := range figures.Measured {
		if m.Name == name {
			return m.Value, true
		}
	}
	return 0, false
}

var idleWhileRefusedCheck = verify.Check{
	Name:      IdleWhileRefused,
	Statement: fmt.Sprintf("While the mail server refuses connections, notifyd uses less than %d %% of a core (AC8).", MaxCPU),
	Run:       checkIdleWhileRefused,
}

func checkIdleWhileRefused(e *verify.Evidence, r *verify.Report) { checkCPU(e.History, r, RefusedCPU) }
