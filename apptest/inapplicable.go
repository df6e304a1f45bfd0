package apptest

import (
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// ruledOut says why the fault-free runs show that a fault cannot happen, "" if only its own run can tell. It goes by
// how the application is built. Whether a connection is kept can depend on timing, so idle-closed always gets a run.
func ruledOut(f Fault, file application.File, l record.Learned) string {
	switch f.traits().Needs {
	case faults.NeedsAPI:
		return unlessSent(f, l, ledger.Attempt.HTTP)
	case faults.NeedsSMTP:
		return unlessSent(f, l, func(a ledger.Attempt) bool { return !a.HTTP() })
	case faults.NeedsBatch:
		return unlessSent(f, l, func(a ledger.Attempt) bool { return a.Batch })
	case faults.NeedsSendingChild:
		if allSenders(file, l, func(c facts.Connection, _ application.Program) bool { return c.Child == 0 }) {
			return "no child process sends: each connection came from one of the processes itself"
		}
	case faults.NeedsSecondSender:
		if allSenders(file, l, func(_ facts.Connection, p application.Program) bool { return p.Ready != "" || p.Single }) {
			return "there is only one of each process that sends: it has single: yes or ready"
		}
	}
	return ""
}

// unlessSent returns a fault's own reason if no attempt of the fault-free runs fits. Such a fault looks only at the usual
// emails before it says why.
func unlessSent(f Fault, l record.Learned, fits func(ledger.Attempt) bool) string {
	var rows []ledger.Attempt
	for _, r := range l.Runs {
		rows = append(rows, r.Rows...)
	}
	if len(rows) == 0 || slices.ContainsFunc(rows, fits) {
		return ""
	}
	return f.kind.Make(&faults.Application{Usual: rows}, faults.Params{}).Unavailable.Error()
}

// allSenders reports whether each connection of the fault-free runs came from a process that may be killed, and fits.
func allSenders(file application.File, l record.Learned, fits func(facts.Connection, application.Program) bool) bool {
	seen := false
	for _, r := range l.Runs {
		for _, c := range r.Connections {
			p, known := file.Processes[c.Process]
			if !known || !p.Kill || !fits(c, p) {
				return false
			}
			seen = true
		}
	}
	return seen && file.Compose == ""
}
