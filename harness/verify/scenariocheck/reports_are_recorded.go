package scenariocheck

import (
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

const ReportsAreRecorded = "reports-are-recorded"

var reportsRecordedCheck = verify.Check{
	Name:      ReportsAreRecorded,
	Statement: "On every route, a provider's report that got 2xx is in the database: a delivery, a bounce, a complaint or a failed SMS.",
	Run:       checkReportsRecorded,
}

// checkReportsRecorded looks for each accepted report in the database's log. A system is at rest only when it has
// accepted all reports about emails. The SMS provider repeats none, so its fault names the accepted ones.
func checkReportsRecorded(e *verify.Evidence, r *verify.Report) {
	namesReports := map[string]bool{faults.ReportsName: true, "sms-undelivered": true}
	for _, m := range e.Mails.All {
		named := func(f evidence.Fault) bool { return namesReports[f.Name] && slices.Contains(f.Keys, m.Key) }
		returned := func(a *evidence.Attempt) bool { return a.Stored && !m.SMS() && faults.Returned(a.Fault) }
		records := func(ch evidence.Change) bool { return ch.Database+"/"+ch.New["notification_id"] == m.Transitions[0].ID }
		isReported := slices.ContainsFunc(e.Faults, named) || slices.ContainsFunc(m.Attempts, returned)
		if r.Looked(1); isReported && len(m.Rows) > 0 && len(m.Transitions) > 0 && !slices.ContainsFunc(e.Changes, records) {
			r.Behind(m.Key, "its report got a final response, so the provider does not repeat it, but it was not recorded")
		}
	}
}
