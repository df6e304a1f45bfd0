package verify

var lookupsWait = rule{
	name:      "lookups-wait",
	statement: "If the provider's log asks to wait (Retry-After), the connection that was told so asks nothing before that time.",
	rare:      true, // only one fault asks for that
	check: func(e *Evidence, r *report) {
		for i := range e.Faults {
			if f := &e.Faults[i]; f.Early > 0 {
				r.looked(f.Early)
				r.breach("", "%d requests to the %s came before the time that it had asked to wait for", f.Early, f.Target)
			}
		}
	},
}
