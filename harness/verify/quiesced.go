package verify

var quiesced = Check{
	Name:      "quiesced",
	Statement: "After the last fault is removed, every email reaches a final state within the time limit.",
	Run:       checkQuiesced,
}

func checkQuiesced(e *Evidence, r *Report) {
	e.mails(func(m *Mail) {
		r.Looked(1)
		if !e.waiting(m) {
			return
		}
		left := e.unfinished(m)
		if e.LeftBroken() {
			r.Find(Invalid, m.Key, "%s", left.why)
			return
		}
		if !left.stalled {
			r.Find(Undecided, m.Key, "%s", left.why)
			return
		}
		if lost, _ := e.lost(m); lost {
			return // one breach, one finding: nothing-lost has it
		}
		r.Slowed(e.stillOnItsWay(m), m.Key, "%s", left.why)
	})
}
