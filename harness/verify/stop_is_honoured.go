package verify

import (
	"time"

	"mailproof/harness/evidence"
)

var stopIsHonoured = Check{
	Name:      "stop-is-honoured",
	Statement: "Once the stop of a campaign is acknowledged, no further email of it is claimed: what had not been claimed is never sent (C-14).",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			if m.Campaign == "" {
				continue
			}
			stopped := stoppedAt(m)
			if stopped == 0 {
				continue
			}
			r.Looked(1)
			for i := range m.Transitions {
				tr := &m.Transitions[i]
				if late := time.Duration(tr.At - stopped); tr.claim && late > claimInProgress {
					r.Missed(stopped, tr.At, m.Key, "claimed %s after the stop of campaign %s had been acknowledged (commit %d)", late.Round(time.Millisecond), m.Campaign, tr.Order)
				}
			}
		}
	},
}

// stoppedAt is when the first acknowledged stop of the email's campaign returned,
// 0 if there was none.
func stoppedAt(m *Mail) int64 {
	for _, o := range m.Ops {
		if o.Name == "stop" && o.Outcome == evidence.OpOK {
			return o.Return
		}
	}
	return 0
}
