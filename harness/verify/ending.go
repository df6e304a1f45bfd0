package verify

import (
	"cmp"
	"fmt"
	"time"

	"mailproof/harness/evidence"
)

// Ending is the state in which a run ended: which emails still waited, and whether anything still moved them.
type Ending struct {
	// LeftBroken says that a step of the scenario ended before it had restarted a process or recovered lost data.
	// Work that still waits then proves nothing about the system.
	LeftBroken bool

	final *evidence.Final // nil if it was not read
	// bound is the time limit. It is the start of the phase "evaluate", because reading the final state takes a while.
	bound int64
	// stallAfter is how long an email may show no progress. It is well above the lease and the longest retry delay.
	stallAfter int64
	lastFinish int64 // when the last email finished
}

func newEnding(h *evidence.History, config *systemConfig, faults faultLog, mails *MailIndex) *Ending {
	longest := config.Lease
	for _, d := range config.RetryDelays {
		longest = max(longest, d)
	}
	ending := &Ending{final: h.Final, stallAfter: int64(2*longest + 5*time.Second)}
	var stillDown []string
	if h.Final != nil {
		ending.bound = h.Final.At
		if at, _, ok := h.Phase("evaluate"); ok {
			ending.bound = at
		}
		stillDown = leftDown(h.Processes, ending.bound)
	}
	ending.LeftBroken = isLeftBroken(faults, stillDown)
	ending.lastFinish = ending.latestFinish(mails)
	return ending
}

// busy reports that the final state is no snapshot: see [evidence.Final.Busy].
func (ending *Ending) busy() bool { return ending.final != nil && ending.final.Busy }

// duringReading reports a time that only some of the sources cover.
func (ending *Ending) duringReading(at int64) bool { return ending.busy() && at > ending.bound }

// inFlight reports an email of a busy system that the list of pending emails may lack: its row
// changed during the reading, or its request is still in Kafka.
func (ending *Ending) inFlight(m *Mail) bool {
	if n := len(m.Transitions); n > 0 {
		return ending.duringReading(m.Transitions[n-1].At)
	}
	return ending.busy() && len(m.Rows) == 0 && m.terms.Way == evidence.ByKafka && m.Confirmed() && !m.MayBeCancelled()
}

// waiting reports that the email had not finished when the run ended;
// the check quiesced evaluates that.
func (ending *Ending) waiting(m *Mail) bool { return ending.readAsPending(m) || ending.inFlight(m) }

func (ending *Ending) readAsPending(m *Mail) bool {
	if ending.final != nil && ending.final.Pending[m.Key] != "" {
		return true
	}
	switch m.State() {
	case pending, sending, failed:
		return true
	}
	return false
}

// undelivered reports an email that was confirmed and not cancelled, and that has ended without a delivery.
func (ending *Ending) undelivered(m *Mail) bool {
	return m.Confirmed() && !m.MayBeCancelled() && !m.Delivered() && !m.discarded() && !ending.waiting(m)
}

// unfinished describes an email that was still pending at the time limit.
type unfinished struct {
	stalled bool // nothing moves it any more
	why     string
}

// unfinished says whether an email that is pending at the time limit has stalled.
func (ending *Ending) unfinished(m *Mail) unfinished {
	why := ending.final.Pending[m.Key]
	if why == "" {
		why = "its row is " + cmp.Or(m.State(), "missing")
	}
	last := lastSign(m)
	switch quiet := ending.bound - ending.stallAfter; {
	case ending.LeftBroken:
		return unfinished{false, "still waiting, because the scenario did not repair what it had broken: " + why}
	case last >= quiet:
		return unfinished{false, "still moving at the time limit: " + why}
	case ending.drainedSince(quiet):
		return unfinished{false, "still waiting at the time limit while others finish: " + why}
	default:
		return unfinished{true, fmt.Sprintf("stalled for %d ms at the time limit: %s", (ending.bound-last)/1e6, why)}
	}
}

// lastSign is the time of the latest evidence about the email.
func lastSign(m *Mail) int64 {
	var last int64
	for _, o := range m.Ops {
		last = max(last, o.Return)
	}
	for _, a := range m.Attempts {
		last = max(last, a.To)
	}
	for i := range m.Transitions {
		last = max(last, m.Transitions[i].At)
	}
	return last
}

// stillWorking reports that the system was working off a backlog at the time limit.
func (ending *Ending) stillWorking() bool {
	return ending.final != nil && (len(ending.final.Pending) > 0 || ending.busy()) && ending.drainedSince(ending.bound-ending.stallAfter)
}

// drainedSince reports that some email finished after since: a backlog is
// being worked off.
func (ending *Ending) drainedSince(since int64) bool { return ending.lastFinish >= since }

// latestFinish is when the last email finished. An email that loops for ever
// does not count.
func (ending *Ending) latestFinish(mails *MailIndex) int64 {
	var latest int64
	for _, m := range mails.All {
		if ending.readAsPending(m) {
			continue
		}
		if n := len(m.Transitions); n > 0 && m.Transitions[n-1].From != m.Transitions[n-1].To {
			latest = max(latest, m.Transitions[n-1].At)
		}
		for _, a := range m.Attempts {
			if a.Stored {
				latest = max(latest, a.To)
			}
		}
	}
	return latest
}
