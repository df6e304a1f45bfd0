package verify

// cancelledButSent counts the delivered messages whose sending began after their cancellation, or after the stop
// of their campaign, as far as the run's checks forbid that.
func cancelledButSent(e *Evidence, chosen []Check) (own, marketing int) {
	late := Report{slowness: e.slowness}
	for _, c := range chosen {
		switch c.Name {
		case cancelIsHonoured.Name:
			findSentAfterCancel(e, &late)
		case stopIsHonoured.Name:
			stopIsHonoured.Run(e, &late)
		}
	}
	counted := map[string]bool{}
	for _, f := range late.out.Findings {
		m := e.Mails.ByKey[f.Key]
		if f.Verdict != Fail || counted[f.Key] || !m.Delivered() {
			continue
		}
		counted[f.Key] = true
		if isMarketing(m) {
			marketing++
		} else {
			own++
		}
	}
	return own, marketing
}

// findSentAfterCancel is the part of cancel-is-honoured that is about attempts, and not about the state of a row.
func findSentAfterCancel(e *Evidence, r *Report) {
	for _, m := range e.Mails.All {
		if got, ok := e.cancellations.receipts[m.Key]; ok {
			checkInTime(e.clock, e.events, m, got, r)
		}
		for i := range m.Transitions {
			if tr := &m.Transitions[i]; tr.claim {
				checkAfterCancel(e.Columns.Mails, m, tr, r)
			}
		}
		checkLateClaims(e.config, e.machine, e.delays, m, r)
		checkOvertaken(m, r)
		checkUnstored(e.Mails, e.rows, e.cancellations, m, r)
	}
}
