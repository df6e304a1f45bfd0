package scenariocheck

import (
	"fmt"
	"slices"

	"mailproof/harness/verify"
)

var recoveryAsPromisedCheck = verify.Check{
	Name:      "recovery-as-promised",
	Statement: "After the manual's recovery steps, every ticket has arrived. Only the emails that the manual names arrive twice, or although they were cancelled.",
	Run:       checkRecoveryAsPromised,
}

func checkRecoveryAsPromised(e *verify.Evidence, r *verify.Report) {
	for _, m := range e.Mails.All {
		if m.Confirmed() && len(e.Faults) == 1 && e.Faults[0].Witness != "" { // else the run is invalid
			r.Looked(1)
			copies, minCopies := len(m.Copies()), btoi(!m.MayBeCancelled())
			maxCopies := minCopies + btoi(slices.Contains(e.Faults[0].Keys, m.Key))
			if copies < minCopies || copies > maxCopies {
				text := fmt.Sprintf("the recipient has %d copies, and the manual promises %d to %d", copies, minCopies, maxCopies)
				if copies < minCopies {
					r.Behind(m.Key, "%s", text)
				} else {
					r.Slowed(e.Resent(m.Key), m.Key, "%s", text)
				}
			}
		}
	}
}
