package wiring

import "mailproof/system/ops/readiness"

// NewReadinessWatch makes the watch over the checks of /readyz.
func (p Process) NewReadinessWatch(checks []readiness.Check) *readiness.Watch {
	return &readiness.Watch{
		Instance: p.processName(), Checks: checks, Share: readiness.Store{DB: p.Pool}.Share, Alerts: p.Alerts, Metrics: p.Metrics, Log: p.Log,
	}
}
