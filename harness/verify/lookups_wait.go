package verify

var lookupsWait = Check{
	Name:      "lookups-wait",
	Statement: "If the provider's log asks to wait (Retry-After), the connection that was told so asks nothing before that time.",
	IfEmpty:   EmptyPasses, // only one fault asks for that
	Run: func(e *Evidence, r *Report) {
		for i := range e.faults {
			if f := &e.faults[i]; f.Early > 0 {
				r.Looked(f.Early)
				r.Breach("", "%d requests to the %s came before the time that it had asked to wait for", f.Early, f.Target)
			}
		}
	},
}
