package scenarios

import (
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// checkReportsRecorded looks for each accepted report in the database's log. A system is at rest only when it has
// accepted all reports about emails. The SMS provider repeats none, so its fault names the accepted ones.
func checkReportsRecorded(c *checking) {
	namesReports := map[string]bool{runner.FaultReports: true, "sms-undelivered": true}
	for _, key := range c.Keys {
		m := c.Mails[key]
		named := func(f evidence.Fault) bool { return namesReports[f.Name] && slices.Contains(f.Keys, key) }
		returned := func(a *evidence.Attempt) bool { return a.Stored && !m.SMS() && faults.Returned(a.Fault) }
		records := func(ch evidence.Change) bool { return ch.Database+"/"+ch.New["notification_id"] == m.Transitions[0].ID }
		isReported := slices.ContainsFunc(c.Faults, named) || slices.ContainsFunc(m.Attempts, returned)
		if c.looked(1); isReported && len(m.Rows) > 0 && len(m.Transitions) > 0 && !slices.ContainsFunc(c.Changes, records) {
			c.behind(key, "its report got a final response, so the provider does not repeat it, but it was not recorded")
		}
	}
}
