package scenarios

import (
	"errors"
	"fmt"
	"time"

	"mailproof/harness/faults"
)

// Values of [Schedule.Reconcile].
const (
	ByLog  = "log"
	ByList = "list" // of a mail API, which is read at one request a second
)

func (s Schedule) reconcileProblem() error {
	switch {
	case s.Reconcile != "" && s.Reconcile != ByLog && s.Reconcile != ByList:
		return fmt.Errorf("reconcile is %q, and must be %s or %s", s.Reconcile, ByLog, ByList)
	case s.Reconcile == ByList && !s.HTTP():
		return errors.New("only a mail API has a list to reconcile by: use the variant at-most-once-http")
	}
	for _, f := range s.Faults {
		if s.Reconcile != ByLog && FaultNeeds(f.Name, faults.NeedsUnknown) || s.Reconcile == "" && FaultNeeds(f.Name, faults.NeedsReports) {
			return fmt.Errorf(`the fault %s needs "reconcile": %q`, f.Name, ByLog)
		}
		if s.Reconcile != ByList && FaultNeeds(f.Name, faults.NeedsList) {
			return fmt.Errorf(`the fault %s needs "reconcile": %q`, f.Name, ByList)
		}
	}
	return nil
}

// reconciled lets the system find out what became of its emails.
func (s Schedule) reconciled(scenario *Scenario) {
	if s.Reconcile == "" {
		return
	}
	system := &scenario.System
	system.ReconcileEvery, system.APILog = 500*time.Millisecond, s.Reconcile == ByLog
	// The fakes end a session with its connection, and their log is 1.5 s late. So absence can be proven within a run.
	for _, service := range []string{"NOTIFYD_", "MONOLITHD_"} {
		system.Env[service+"SERVER_SESSION"], system.Env[service+"PROVIDER_PROCESSING"] = "1s", "2s"
	}
}
