package verify

import "mailproof/harness/evidence"

// Slowed returns the finding f as a failure that slowness in the span can explain. The zero span means that the
// evidence rules slowness out.
func (e *Evidence) Slowed(f Finding, during evidence.Span) Finding {
	f.Verdict = Fail
	if !measuresStalls(e.History) {
		during = e.timeoutOfEarlierRelease(f, during)
	}
	if during == (evidence.Span{}) {
		return f
	}
	return Missed(e.History, f, during.From, during.To)
}

// Behind returns the finding f about a final state that more work could make right. That proves nothing about a system
// which was still working, or which the scenario has left broken.
func (e *Evidence) Behind(f Finding) Finding {
	switch {
	case e.LeftBroken():
		f.Verdict = Invalid
	case e.busy():
		f.Verdict = Undecided
	default:
		return e.Slowed(f, e.Lifetime(f.Key))
	}
	return f
}

// excuses reports that the machine was too slow for the finding f to be a failure.
func (e *Evidence) excuses(f Finding, during evidence.Span) bool {
	return e.Slowed(f, during).Verdict != Fail
}
