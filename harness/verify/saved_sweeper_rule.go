package verify

// anyFaultExplains is the rule for the runs of earlier releases: see [evidence.ParamSweepGrace].
func anyFaultExplains(faults faultLog, rows *rowLog, delays *delayCauses, m *Mail, i int) (since int64, explained bool) {
	for _, tr := range m.Transitions[:i] {
		// An earlier recovery may have lost its message too. And the sweeper counts from the time at which the
		// email became due, also if a fault has delayed its wake-up message until just now.
		if !rows.recovers(&tr) && (tr.From != stPending || tr.To != stPending) {
			since = tr.At
		}
	}
	at := m.Transitions[i].At
	return since, delays.mayLoseMessage(m, since-sameInstant, at) || faults.afterOutage(m, max(since, at-pausedAfterOutage), at)
}
