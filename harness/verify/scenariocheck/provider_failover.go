package scenariocheck

import (
	"fmt"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

const (
	FailsOverAndReturns, FailsOverInTime = "fails-over-and-returns", "fails-over-in-time"
	// FailoverLimit is how long an email may take during an outage. The first at a silent primary has SilentLimit.
	FailoverLimit, SilentLimit = 5 * time.Second, 30 * time.Second
	// ReturnLimit is the 30 s in which the system must return to the primary, and time for emails to show it.
	ReturnLimit = 40 * time.Second
)

var failsOverAndReturnsCheck = verify.Check{
	Name:      FailsOverAndReturns,
	Statement: "The backup carries emails while the primary provider is down, and the primary carries new ones afterwards.",
	Run:       checkFailsOverAndReturns,
}

func checkFailsOverAndReturns(e *verify.Evidence, r *verify.Report) {
	for _, f := range e.Faults {
		for _, outage := range f.Refused {
			byBackup, afterwards := 0, 0
			for _, a := range e.Attempts {
				if m := e.Mails.ByKey[a.Key]; a.Stored && m != nil && m.Confirmed() {
					byBackup += btoi(a.Backup && a.From > outage.From && a.From < outage.To)
					afterwards += btoi(!a.Backup && m.Ops[0].Call > outage.To)
				}
			}
			r.Measure("emails through the backup during the outage", float64(byBackup), "", fmt.Sprintf("and %d new ones through the primary afterwards", afterwards))
			if r.Looked(len(e.Attempts)); byBackup == 0 {
				r.Missed(outage.From, outage.To, "", "the backup carried no email while the primary was down")
			}
			if afterwards == 0 {
				missedAfter(e.History, r, f, outage.To, e.End, fmt.Sprintf("the primary carried no new email within %s of its return", ReturnLimit))
			}
		}
	}
}

var failsOverInTimeCheck = verify.Check{
	Name:      FailsOverInTime,
	Statement: fmt.Sprintf("While the primary provider is down, each email arrives within %s. The first one has %s if the provider is silent.", FailoverLimit, SilentLimit),
	Run:       checkFailsOverInTime,
}

func checkFailsOverInTime(e *verify.Evidence, r *verify.Report) {
	for _, f := range e.Faults {
		for _, s := range samplesOf(e.Mails) {
			into, took, limit := time.Duration(s.Intended-f.Start), s.Since(s.Accepted), FailoverLimit
			if f.Name == faults.ProviderSilentName && into < SilentLimit {
				limit = SilentLimit
			}
			if r.Looked(1); into > 0 && took != loadgen.Never {
				r.Measure(fmt.Sprintf("email requested %.0f s into the outage", into.Seconds()), loadgen.Milliseconds(took), "ms", "until a provider had it")
			}
			if into > 0 && took > limit {
				r.Missed(s.Intended, s.Intended+int64(limit), s.Key, "no provider had it within %s", limit)
			}
		}
	}
}
