package scenariocheck

import "mailproof/harness/verify"

const duplicatesCounter = `notifyd_bridge_events_total{result="duplicate"}`

var offsetResetCheck = verify.Check{
	Name:      "absorbed",
	Statement: "An event that arrives again is found by its key and changes nothing.",
	Run:       checkOffsetReset,
}

func checkOffsetReset(e *verify.Evidence, r *verify.Report) {
	again := 0
	for _, f := range e.Faults {
		if f.Name == "rewind" {
			again = f.Count
		}
	}
	absorbed := e.Final.Counters[duplicatesCounter]
	r.Looked(again)
	r.Measure("events that came again", float64(again), "", "")
	r.Measure("of those, recognised as duplicates", absorbed, "", "")
	switch {
	case again < 200:
		r.Find(verify.Invalid, "", "only %d events came again, the minimum is 200", again)
	case absorbed < float64(again):
		r.Behind("", "%d events came again, %.0f were found to be duplicates", again, absorbed)
	}
}
