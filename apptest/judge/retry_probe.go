package judge

import (
	"cmp"
	"fmt"

	"mailproof/apptest/facts"
)

// probeExemptions keep the probe to its one question. What a rejection does without an outage is for rejected-once.
var probeExemptions = exemptions[finding]{
	{"probe-shows-only-loss", func(_ *facts.Run, f finding) bool { return f.class != absent }},
	{"probe-without-control", func(r *facts.Run, _ finding) bool { return !facts.ProbeHasControl(r.Record, r.History) }},
}

// withRetryProbe applies [probeExemptions] to the findings about the customer of the probe.
func withRetryProbe(r *facts.Run, all []finding) []finding {
	return facts.Map(all, func(f finding) finding {
		if f.mail == nil || !facts.IsRetryProbe(r.Record, r.History, f.mail.Recipient) {
			return f
		}
		if name := probeExemptions.find(r, f); name != "" {
			return finding{exemption: name}
		}
		return f
	})
}

func whyProbeMissing(r *facts.Run) cause {
	rejection, _ := facts.ProbeRejection(r.Record, r.History)
	detail := fmt.Sprintf("rejected once with %d when sending had resumed; in rejected-once, each such email arrived", rejection.Code)
	return because(retriesStop, detail).in(r.LastCaseBefore(r.RetryProbe.Customer).Label)
}

// outwaitedControl reports whether the probe has had all that the retries of rejected-once needed: their steps of the
// clock, and half as much real time again, for jitter.
func outwaitedControl(r *facts.Run, d facts.Delivery) bool {
	control := r.RetryProbe.Control
	if control == nil {
		return false
	}
	if retry, _ := facts.QueuesOf(r).RetryOf(d, r.AttemptsOf(d)); retry.Delay > 0 { // its job says that it is not due in real time
		onRealTimer := retry.Held || retry.InBroker || control.Ahead == 0
		if onRealTimer || !r.ClockMoved() {
			return false
		}
	}
	rejection, _ := facts.ProbeRejection(r.Record, r.History)
	return facts.Since(r.Closed, rejection.From) >= control.Took*3/2 && r.ClockAhead(r.Closed) >= min(control.Ahead, facts.Horizon)
}

// NoRetryControl is why a missing retry says nothing about the recovery.
const NoRetryControl = "even without an outage, a rejected email was not seen to be retried: see --only rejected-once"

// whyRetryUnshown is "" for a run that has no probe, or whose probe has an answer.
func whyRetryUnshown(r *facts.Run) string {
	_, rejected := facts.ProbeRejection(r.Record, r.History)
	switch {
	case r.RetryProbe == nil:
		return ""
	case !rejected:
		return cmp.Or(r.RetryProbe.Untried, "no attempt came that could be rejected")
	case r.OrderFailed(r.RetryProbe.Customer):
		return "the order failed when its email was rejected"
	case facts.ProbeMissing(r) && !facts.ProbeHasControl(r.Record, r.History):
		return NoRetryControl
	}
	return ""
}

// unshownRetries completes "Not tested: …".
func (t test) unshownRetries() []string {
	return t.untestedAfter("that retries still work", func(j *judgement) string { return whyRetryUnshown(j.Run) })
}
