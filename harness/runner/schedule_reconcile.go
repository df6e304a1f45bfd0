package runner

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"mailproof/harness/faults"
)

// Reconcile says where the system looks up emails that are UNKNOWN; "" for nowhere.
type Reconcile string

// The other values of [Reconcile].
const (
	ByLog  = "log"
	ByList = "list" // of a mail API, which is read at one request a second
	// ByPostfixLog runs the command that reads Postfix's log: see [logReader].
	ByPostfixLog = "postfix-log"
)

// asksProvider reports that the services' own reconciler looks emails up.
func (r Reconcile) asksProvider() bool { return r == ByLog || r == ByList }

func (r Reconcile) readsPostfixLog() bool { return r == ByPostfixLog }

// AllowsPostfixLog reports that each attempt goes to one SMTP server, which keeps every copy as Postfix does.
func (s Schedule) AllowsPostfixLog() bool {
	s.Reconcile = ByPostfixLog
	return s.reconcileProblem() == nil
}

func (s Schedule) reconcileProblem() error {
	switch {
	case s.Reconcile != "" && !s.Reconcile.asksProvider() && !s.Reconcile.readsPostfixLog():
		return fmt.Errorf("reconcile is %q, and must be %s, %s or %s", s.Reconcile, ByPostfixLog, ByLog, ByList)
	case s.Reconcile.readsPostfixLog() && (s.HTTP() || scheduledVariants()[s.Variant].Deduplicating):
		return errors.New("postfix-log needs an SMTP server that keeps every copy, as Postfix does: use the variant at-most-once, at-least-once or default-policies")
	case s.Reconcile.readsPostfixLog() && s.Backup:
		return errors.New("postfix-log excludes backup: an attempt at the backup provider is in no line of the log")
	case s.Reconcile == ByList && !s.HTTP():
		return errors.New("only a mail API has a list to reconcile by: use the variant at-most-once-http")
	}
	for _, f := range s.Faults {
		lacksLog := s.Reconcile != ByLog && FaultNeeds(f.Name, faults.NeedsUnknown)
		lacksReports := !s.Reconcile.asksProvider() && FaultNeeds(f.Name, faults.NeedsReports)
		if lacksLog || lacksReports {
			return fmt.Errorf(`the fault %s needs "reconcile": %q`, f.Name, ByLog)
		}
		if s.Reconcile != ByList && FaultNeeds(f.Name, faults.NeedsList) {
			return fmt.Errorf(`the fault %s needs "reconcile": %q`, f.Name, ByList)
		}
	}
	return nil
}

// Apply lets the system find out what became of its emails.
func (r Reconcile) Apply(setup *Setup) {
	if r.readsPostfixLog() {
		setup.System.PostfixLog = true
		// The reader proves an email absent only if the log has one that was sent before it.
		setup.Load.Baseline = 1
		setup.Load.PerSecond = TicketRate
	}
	if !r.asksProvider() {
		return
	}
	system := &setup.System
	system.ReconcileEvery = cmp.Or(system.ReconcileEvery, 500*time.Millisecond)
	system.APILog = r == ByLog
	// The fakes end a session with its connection, and their log is 1.5 s late. So absence can be proven within a run.
	for _, service := range []string{"NOTIFYD_", "MONOLITHD_"} {
		system.Env[service+"SERVER_SESSION"], system.Env[service+"PROVIDER_PROCESSING"] = "1s", "2s"
	}
}
