package summary

import "mailproof/harness/verify"

// FromHistory fills in what the evidence of a scenario says about its faults and
// queues, and its timeline. Verdict, counts and latency are the checks'.
func FromHistory(e *verify.Evidence, s *Scenario) {
	h := e.History
	if h.Final != nil {
		s.Queues = h.Final.Queues
		s.Settings = h.Final.Settings
	}
	s.Faults = make([]FaultResult, 0, len(h.Faults))
	for _, f := range h.Faults {
		s.Faults = append(s.Faults, FaultResult{Name: f.Name, Outcome: f.Outcome, Witness: f.Witness, Count: f.Count, Reason: f.Reason})
	}
	s.Kills = countKills(h)
	s.RepliesToNobody = e.RepliesToNobody()
	s.anyKill = AnyKill(h)
	if s.LimitsAllTickets() {
		s.Timeline = timelineOf(h, timedTickets(h, mails(e)), s.P95.Limit)
	} else {
		s.Timeline = timelineOf(h, mails(e), 0)
	}
}
