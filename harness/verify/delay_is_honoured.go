package verify

import "time"

var delayIsHonoured = rule{
	name:      "delay-is-honoured",
	statement: "No message is claimed, and none reaches its provider, before the send_after of its request (C-13).",
	rare:      true,
	check: func(e *Evidence, r *report) {
		e.mails(func(m *Mail) {
			if m.SendAfter.IsZero() || m.Campaign != "" { // retry-discipline has campaigns
				return
			}
			r.looked(1)
			if len(m.Attempts) > 0 {
				a := m.Attempts[0]
				if early := e.Monotonic(m.SendAfter) - a.From; early > sameInstant {
					r.breach(m.Key, "attempt %d began %s before its send_after", a.ID, time.Duration(early).Round(time.Millisecond))
					return
				}
			}
			if tr := m.firstClaim(); tr != nil && tr.CommitAt.Before(m.SendAfter) {
				r.breach(m.Key, "claimed %s before its send_after (commit %d)", m.SendAfter.Sub(tr.CommitAt).Round(time.Millisecond), tr.Order)
			}
		})
	},
}
