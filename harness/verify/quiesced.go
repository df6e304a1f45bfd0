package verify

var quiesced = Check{
	Name:      "quiesced",
	Statement: "After the last fault is removed, every email reaches a final state within the time limit.",
	Run:       checkQuiesced,
}

func checkQuiesced(e *Evidence, r *Report) {
	for _, m := range e.Mails.All {
		r.Looked(1)
		if !e.Ending.waiting(m) {
			continue
		}
		left := e.Ending.unfinished(m)
		if e.Ending.LeftBroken {
			r.Find(Invalid, m.Key, "%s", left.why)
			continue
		}
		if !left.stalled {
			r.Find(Undecided, m.Key, "%s", left.why)
			continue
		}
		if lost, _ := e.losses.lost(m); lost {
			continue // one breach, one finding: nothing-lost has it
		}
		r.Slowed(e.losses.stillOnItsWay(m), m.Key, "%s", left.why)
	}
}
