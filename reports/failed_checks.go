package reports

import (
	"mailproof/harness/summary"
)

// FailedCheckLine names the check, and says how many findings it has and where.
func FailedCheckLine(c summary.FailedCheck) string {
	where := c.Where[0]
	if others := len(c.Where) - 1; others > 0 {
		where += " and " + number(others) + " more"
	}
	return CheckName(c.First.Invariant) + ": " + quantity(c.Findings, "finding", "findings") + " in " + where
}
