package verify

import "time"

var delayIsHonoured = Check{
	Name:      "delay-is-honoured",
	Statement: "No message is claimed, and none reaches its provider, before the send_after of its request (C-13).",
	IfEmpty:   EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			if m.SendAfter.IsZero() || m.Campaign != "" { // retry-discipline has campaigns
				continue
			}
			r.Looked(1)
			if len(m.Attempts) > 0 {
				a := m.Attempts[0]
				if early := e.clock.monotonic(m.SendAfter) - a.From; early > sameInstant {
					r.Breach(m.Key, "attempt %d began %s before its send_after", a.ID, time.Duration(early).Round(time.Millisecond))
					continue
				}
			}
			if tr := m.firstClaim(); tr != nil && tr.CommitAt.Before(m.SendAfter) {
				r.Breach(m.Key, "claimed %s before its send_after (commit %d)", m.SendAfter.Sub(tr.CommitAt).Round(time.Millisecond), tr.Order)
			}
		}
	},
}
