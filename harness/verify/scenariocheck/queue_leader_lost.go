package scenariocheck

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

var outlivesLeaderCheck = verify.Check{
	Name:      "outlives-leader",
	Statement: "The tickets' queue works without the node that led it: emails that are confirmed during the outage are delivered during the outage.",
	Run:       checkOutlivesLeader,
}

func checkOutlivesLeader(e *verify.Evidence, r *verify.Report) {
	confirmed := map[string]int64{}
	for _, op := range e.Ops {
		if op.Name == "confirm" {
			confirmed[op.Key] = max(confirmed[op.Key], op.Call)
		}
	}
	meanwhile := func(f evidence.Fault) (n int) {
		for _, a := range e.Attempts {
			if at, ok := confirmed[a.Key]; ok && a.Stored && at >= f.Start && a.DotAt <= f.End {
				n++
			}
		}
		return n
	}
	gone := slices.DeleteFunc(slices.Clone(e.Faults), func(f evidence.Fault) bool {
		return f.Name != faults.LeaderKilledName && f.Name != faults.LeaderCutOffName
	})
	r.Looked(len(gone))
	for _, f := range gone {
		if n := meanwhile(f); n == 0 {
			r.Missed(f.Start, f.End, "", "no email that was confirmed after %s had begun was delivered in the %.1f s until it ended",
				f.Name, time.Duration(f.End-f.Start).Seconds())
		} else {
			r.Measure("confirmed and delivered during "+f.Name, float64(n), "", "")
		}
	}
}
