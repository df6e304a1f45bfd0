package scenarios

import (
	"fmt"
	"time"

	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

// reconcileLog is lost-reply under at-most-once, and the system can read the mail server's log. Each
// email whose 250 was lost becomes UNKNOWN, is found in the log, and ends SENT, without a duplicate.
func reconcileLog() runner.Scenario {
	s := lostReply()
	s.Name = "reconcile-log"
	s.Title = "the 250 is lost, and what became of the email is read in the server's log"
	s.Proves = []string{"OB-07"}
	s.Variants = []runner.Variant{runner.AtMostOnce()}
	s.System.ReconcileEvery = 300 * time.Millisecond
	s.Checks = append(s.Checks, "unknown-is-resolved")
	return s
}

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
			behindOrSlowed(e, r, runner.IsUnfinished(row.State) || row.State == "unknown", row.Key, fmt.Sprintf("with the log at hand each email ends sent; it is %s", row.State))
		}
	}
	if len(became) == 0 {
		r.Find(verify.Invalid, "", "at least one email becomes UNKNOWN; none did")
	}
	r.Measure("emails that were UNKNOWN", float64(len(became)), "", "")
}
