package verify

// anyFaultExplains is the rule for the runs of earlier releases: see [evidence.ParamSweepGrace].
func (e *Evidence) anyFaultExplains(m *Mail, i int) (since int64, explained bool) {
	for _, tr := range m.Transitions[:i] {
		// An earlier recovery may have lost its message too. And the sweeper counts from the time at which the
		// email became due, also if a fault has delayed its wake-up message until just now.
		if !e.recovers(&tr) && (tr.From != stPending || tr.To != stPending) {
			since = tr.At
		}
	}
	at := m.Transitions[i].At
	return since, e.mayLoseMessage(m, since-sameInstant, at) || e.afterOutage(m, max(since, at-pausedAfterOutage), at)
}
