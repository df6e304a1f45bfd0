package scenariocheck

import (
	"fmt"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

const (
	SMSTakePart = "sms-take-part"
	// leastSMS must be asked for, and leastKilledSMS be with the provider when their process is killed.
	leastSMS, leastKilledSMS = 20, 3
)

// What checkSMSTakePart measures.
const (
	SMSAsked      = "SMS asked for"
	SMSDelivered  = "SMS delivered"
	SMSDuplicates = "SMS duplicates"
	SMSDead       = "SMS DEAD"
	SMSAttempts   = "attempts per SMS"
	SMSKilled     = "SMS with the provider at a kill"
)

var smsTakePartCheck = verify.Check{
	Name:      SMSTakePart,
	Statement: fmt.Sprintf("At least %d tickets also go by SMS. Where notifyd is killed, %d of them are with the provider at that moment.", leastSMS, leastKilledSMS),
	Run:       checkSMSTakePart,
}

func checkSMSTakePart(e *verify.Evidence, r *verify.Report) {
	var asked, delivered, duplicates, dead, attempts, killed int
	for _, m := range e.Mails.All {
		if !m.SMS() || !m.Confirmed() {
			continue
		}
		asked, attempts, dead = asked+1, attempts+len(m.Attempts), dead+btoi(m.State() == "dead")
		delivered, duplicates = delivered+btoi(m.Delivered()), duplicates+max(0, len(m.Copies())-1)
		killed += btoi(slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool {
			return a.PeerGone && slices.ContainsFunc(e.Processes, func(p evidence.Process) bool { return p.Event == "killed" && p.At >= a.From && p.At <= a.To })
		}))
	}
	r.Looked(asked)
	r.Measure(SMSAsked, float64(asked), "", "")
	r.Measure(SMSDelivered, float64(delivered), "", "")
	r.Measure(SMSDuplicates, float64(duplicates), "", "")
	r.Measure(SMSDead, float64(dead), "", "")
	r.Measure(SMSAttempts, float64(attempts)/float64(max(asked, 1)), "", "")
	if asked < leastSMS {
		r.Find(verify.Invalid, "", "%d SMS were asked for, the minimum is %d", asked, leastSMS)
	}
	if !slices.ContainsFunc(e.Faults, func(f evidence.Fault) bool { return f.Name == faults.SMSLateName }) {
		return
	}
	if r.Measure(SMSKilled, float64(killed), "", ""); killed < leastKilledSMS {
		r.Find(verify.Invalid, "", "%d SMS were with the provider when their process was killed, the minimum is %d", killed, leastKilledSMS)
	}
}
