package verify

import (
	"cmp"
	"fmt"
	"time"

	"mailproof/harness/evidence"
)

// busy reports that the final state is no snapshot: see [evidence.Final.Busy].
func (e *Evidence) busy() bool { return e.Final != nil && e.Final.Busy }

// duringReading reports a time that only some of the sources cover.
func (e *Evidence) duringReading(at int64) bool { return e.busy() && at > e.bound() }

// inFlight reports an email of a busy system that the list of pending emails may lack: its row
// changed during the reading, or its request is still in Kafka.
func (e *Evidence) inFlight(m *Mail) bool {
	if n := len(m.Transitions); n > 0 {
		return e.duringReading(m.Transitions[n-1].At)
	}
	return e.busy() && len(m.Rows) == 0 && m.terms.Way == evidence.ByKafka && m.Confirmed() && !m.MayBeCancelled()
}

// waiting reports that the email had not finished when the run ended;
// checker quiesced evaluates that.
func (e *Evidence) waiting(m *Mail) bool { return e.readAsPending(m) || e.inFlight(m) }

func (e *Evidence) readAsPending(m *Mail) bool {
	if e.Final != nil && e.Final.Pending[m.Key] != "" {
		return true
	}
	switch m.State() {
	case pending, sending, failed:
		return true
	}
	return false
}

// missed reports an email that was confirmed and not cancelled, and that has ended without a delivery.
func (e *Evidence) missed(m *Mail) bool {
	return m.Confirmed() && !m.MayBeCancelled() && !m.Delivered() && !m.discarded() && !e.waiting(m)
}

// unfinished describes an email that was still pending at the time limit.
type unfinished struct {
	stalled bool // nothing moves it any more
	why     string
}

// unfinished says whether an email that is pending at the time limit has stalled.
func (e *Evidence) unfinished(m *Mail) unfinished {
	bound := e.bound()
	why := e.Final.Pending[m.Key]
	if why == "" {
		why = "its row is " + cmp.Or(m.State(), "missing")
	}
	last := e.lastSign(m)
	switch quiet := bound - e.stallAfter(); {
	case e.LeftBroken():
		return unfinished{false, "still waiting, because the scenario did not repair what it had broken: " + why}
	case last >= quiet:
		return unfinished{false, "still moving at the time limit: " + why}
	case e.drainedSince(quiet):
		return unfinished{false, "still waiting at the time limit while others finish: " + why}
	default:
		return unfinished{true, fmt.Sprintf("stalled for %d ms at the time limit: %s", (bound-last)/1e6, why)}
	}
}

// bound is the time limit. It is the start of the phase "evaluate", because reading the final state takes a while.
func (e *Evidence) bound() int64 {
	if at, _, ok := e.Phase("evaluate"); ok {
		return at
	}
	return e.Final.At
}

// stallAfter is how long an email may show no progress. It is well above the lease and the
// longest retry delay.
func (e *Evidence) stallAfter() int64 {
	longest := e.Meta.Lease
	for _, d := range e.Meta.RetryDelays {
		longest = max(longest, d)
	}
	return int64(2*longest + 5*time.Second)
}

// lastSign is the time of the latest evidence about the email.
func (e *Evidence) lastSign(m *Mail) int64 {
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
func (e *Evidence) stillWorking() bool {
	return e.Final != nil && (len(e.Final.Pending) > 0 || e.busy()) && e.drainedSince(e.bound()-e.stallAfter())
}

// drainedSince reports that some email finished after since: a backlog is
// being worked off.
func (e *Evidence) drainedSince(since int64) bool { return e.lastFinish >= since }

// latestFinish is when the last email finished. An email that loops for ever
// does not count.
func (e *Evidence) latestFinish() int64 {
	var latest int64
	for _, key := range e.Keys {
		m := e.Mails[key]
		if e.readAsPending(m) {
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
