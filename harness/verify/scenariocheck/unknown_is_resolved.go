package scenariocheck

import (
	"fmt"

	"mailproof/harness/verify"
)

var reconciledCheck = verify.Check{
	Name:      "unknown-is-resolved",
	Statement: "An email that the server stored and that became UNKNOWN is found in the server's log and ends SENT.",
	Run:       checkReconciled,
}

func checkReconciled(e *verify.Evidence, r *verify.Report) {
	columns := verify.DefaultColumns().Mails
	became := map[string]bool{}
	for _, ch := range e.Changes {
		if ch.Table == columns.Table && ch.New[columns.Status] == "UNKNOWN" {
			became[fmt.Sprint(ch.New[columns.Key])] = true
		}
	}
	r.Looked(len(became))
	for _, row := range e.Final.Rows {
		if row.State != "sent" {
			behindOrSlowed(e.Mails, r, verify.IsUnfinished(row.State) || row.State == "unknown", row.Key, fmt.Sprintf("with the log at hand each email ends sent; it is %s", row.State))
		}
	}
	if len(became) == 0 {
		r.Find(verify.Invalid, "", "at least one email becomes UNKNOWN; none did")
	}
	r.Measure("emails that were UNKNOWN", float64(len(became)), "", "")
}
