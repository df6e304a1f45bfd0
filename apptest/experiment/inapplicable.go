package experiment

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
	"mailproof/fakes/ledger"
)

// Why steps cannot be broken.
const (
	noServers  = "no container was recognised as a database or a queue; SQLite and files have no connection"
	NoServices = "the file names no services; SQLite and files have no connection"
)

// Unbreakable says why a fault needs no run, "" if it needs one.
func Unbreakable(c trial.Config, f trial.Fault, l record.Learned) string {
	switch {
	case f.Traits().Needs == faults.NeedsSharedEmail && len(trial.OneOfSeveral(l)) == 0:
		return noSharedEmail
	case f.Traits().Needs == faults.NeedsFakeClock && (!l.Clock || !(*facts.Record)(&l.Runs[len(l.Runs)-1]).ClockMayFollow()):
		return `the application's clock cannot be moved: that needs libfaketime ("mailproof setup" offers it), and does not work for Go, static programs or containers`
	case !facts.Watched(f.Name):
		return ruledOut(f, c.File, l)
	case c.File.Compose != "" && len(l.Servers) == 0:
		return noServers
	case c.File.Compose == "" && len(c.File.Services) == 0:
		return NoServices
	case c.File.Order == "" && slices.Contains(facts.StepFaults, f.Name) && !slices.ContainsFunc(slices.Collect(maps.Values(c.File.Processes)), faults.IsWorker):
		return judge.NoOrder
	}
	return ""
}

// withoutRun saves the record of a fault that cannot be injected.
func withoutRun(c trial.Config, f trial.Fault, why string) (record.Record, error) {
	r := record.Record{Format: record.Format, Fault: f.Name, Text: f.Text, Command: c.Again(f.Name), Skipped: why, Inapplicable: true}
	if err := os.MkdirAll(filepath.Join(c.Dir, f.Name), 0o777); err != nil {
		return record.Record{}, err
	}
	return r, record.Save(filepath.Join(c.Dir, f.Name, record.RecordFile), r)
}

const noSharedEmail = "no email to a customer has two recipients over SMTP; an API accepts or rejects them together"

// ruledOut says why the fault-free runs show that a fault cannot happen, "" if only its own run can tell. It goes by
// how the application is built. Whether a connection is kept can depend on timing, so idle-closed always gets a run.
func ruledOut(f trial.Fault, file application.File, l record.Learned) string {
	switch f.Traits().Needs {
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
func unlessSent(f trial.Fault, l record.Learned, fits func(ledger.Attempt) bool) string {
	var rows []ledger.Attempt
	for _, r := range l.Runs {
		rows = append(rows, r.Rows...)
	}
	if len(rows) == 0 || slices.ContainsFunc(rows, fits) {
		return ""
	}
	return f.Kind.Make(&faults.Application{Usual: rows}, faults.Params{}).Unavailable.Error()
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
