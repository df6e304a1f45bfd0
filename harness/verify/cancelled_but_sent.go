package verify

// cancelledButSent counts the delivered messages whose sending began after their cancellation, or after the stop
// of their campaign, as far as the run's checks forbid that.
func (e *Evidence) cancelledButSent(chosen []Check) (own, marketing int) {
	late := Report{evidence: e}
	for _, c := range chosen {
		switch c.Name {
		case cancelIsHonoured.Name:
			e.findSentAfterCancel(&late)
		case stopIsHonoured.Name:
			stopIsHonoured.Run(e, &late)
		}
	}
	counted := map[string]bool{}
	for _, f := range late.out.Findings {
		m := e.Mails[f.Key]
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
func (e *Evidence) findSentAfterCancel(r *Report) {
	receipts := e.receipts()
	e.mails(func(m *Mail) {
		if got, ok := receipts[m.Key]; ok {
			checkInTime(e, m, got, r)
		}
		for i := range m.Transitions {
			if tr := &m.Transitions[i]; tr.claim {
				checkAfterCancel(e, m, tr, r)
			}
		}
		checkLateClaims(e, m, r)
		checkOvertaken(m, r)
		checkUnstored(e, m, r)
	})
}
