package verify

import "mailproof/harness/evidence"

// slownessRules give a failure its verdict, if a timeout or a slow machine can explain it. Checks use them through
// their [Report].
type slownessRules struct {
	config   *systemConfig
	machine  machineLoad
	mails    *MailIndex
	rows     *rowLog
	ending   *Ending
	failures *failureCauses
}

// slowed returns the finding f as a failure that slowness in the span can explain. The zero span means that the
// evidence rules slowness out.
func (slowness *slownessRules) slowed(f Finding, during evidence.Span) Finding {
	f.Verdict = Fail
	if !slowness.config.measuresStalls() {
		during = slowness.timeoutOfEarlierRelease(f, during)
	}
	if during == (evidence.Span{}) {
		return f
	}
	return slowness.machine.missed(f, during.From, during.To)
}

// behind returns the finding f about a final state that more work could make right. That proves nothing about a system
// which was still working, or which the scenario has left broken.
func (slowness *slownessRules) behind(f Finding) Finding {
	switch {
	case slowness.ending.LeftBroken:
		f.Verdict = Invalid
	case slowness.ending.busy():
		f.Verdict = Undecided
	default:
		return slowness.slowed(f, slowness.mails.Lifetime(f.Key))
	}
	return f
}

// excuses reports that the machine was too slow for the finding f to be a failure.
func (slowness *slownessRules) excuses(f Finding, during evidence.Span) bool {
	return slowness.slowed(f, during).Verdict != Fail
}
