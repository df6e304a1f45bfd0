package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

const (
	// besideOutage is how long half of the other channel's messages may wait for a worker.
	besideOutage = 1500 * time.Millisecond
	// leastBeside is the smallest sample.
	leastBeside = 5
)

var channelsAreIndependent = Check{
	Name:      "channels-are-independent",
	Statement: "While the provider of one channel is down, stalled or slow, half of the other channel's messages are claimed within 1.5 s after their row was due.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		for i := range e.faults {
			f := &e.faults[i]
			if f.Outcome != evidence.Installed || !slices.Contains([]evidence.Effect{evidence.Down, evidence.Stalled, evidence.Slow}, f.Effect) {
				continue
			}
			waits := waitsBeside(e.Mails, e.delays, f)
			r.Looked(len(waits))
			late := slices.DeleteFunc(slices.Clone(waits), func(w wait) bool { return w.lasted <= besideOutage })
			if len(waits) >= leastBeside && 2*len(late) > len(waits) {
				r.Missed(f.Start, f.End, late[0].key, "during %s, %d of %d messages of the other channel waited more than %s for a worker in the queue; this one %s",
					f.Name, len(late), len(waits), besideOutage, late[0].lasted.Round(time.Millisecond))
			}
		}
	},
}

// waitsBeside returns the waits of the other channel's messages that became due during a provider's
// fault, early enough to be late because of it.
func waitsBeside(mails *MailIndex, delays *delayCauses, f *evidence.Fault) (waits []wait) {
	if !f.Breaks(serverMail) && !f.Breaks(evidence.SMSProvider) {
		return nil
	}
	for _, m := range mails.All {
		claim := m.firstClaim()
		if claim == nil || m.Campaign != "" || !m.SendAfter.IsZero() || f.Breaks(m.provider()) {
			continue
		}
		due := m.Transitions[0].At
		if due >= f.Start && due <= f.End-int64(besideOutage) && !delays.brokenBetween(m, due, claim.At, serverDatabase, serverBroker, m.provider()) {
			waits = append(waits, wait{m.Key, time.Duration(claim.At - due), claim.At})
		}
	}
	return waits
}
