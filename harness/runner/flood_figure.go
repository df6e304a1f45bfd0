package runner

import (
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

// floodFigure measures the tickets that were confirmed while the campaign waited, those that a fault
// touched included. It returns nil for a run without such tickets.
func floodFigure(e *verify.Evidence) *summary.Flood {
	asked, stopped := scenariocheck.FloodOps(e.History)
	if asked == nil || stopped == nil {
		return nil
	}
	tickets := map[string]bool{}
	for _, o := range e.Ops {
		if o.Name == "confirm" && o.Intended >= asked.Return && o.Intended < stopped.Call {
			tickets[o.Key] = true
		}
	}
	latency := e.Outcomes(func(m *verify.Mail) bool { return tickets[m.Key] }).Latency
	if latency.N == 0 {
		return nil
	}
	return &summary.Flood{Waiting: scenariocheck.LeastWaiting(e, asked.Return, stopped.Call), Tickets: latency}
}
