package verify

import "mailproof/harness/evidence"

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
