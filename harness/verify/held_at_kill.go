package verify

import "math"

// Under at-most-once, nobody may send an email again whose sender died with the claim. So a kill may leave
// undelivered what its process held, and nothing else.

// heldAtKills counts the chosen emails that are undelivered for that reason. Of each lane, a kill excuses at
// most what one process can hold.
func (e *Evidence) heldAtKills(chosen func(*Mail) bool) (excused int) {
	if e.Final == nil {
		return 0
	}
	type laneAtKill struct {
		lane string
		kill int64
	}
	held := map[laneAtKill]int{}
	e.mails(func(m *Mail) {
		if !chosen(m) || !e.missed(m) || e.policy(m) != "at-most-once" {
			return
		}
		if kill, ok := e.killedHolder(m); ok {
			held[laneAtKill{m.lane(), kill}]++
		}
	})
	for at, n := range held {
		excused += min(n, e.Final.MaxHeld[at.lane])
	}
	return excused
}

// killedHolder returns the first kill during the email's last claim, if that claim recorded no outcome: its
// row stayed SENDING until the lease was over.
func (e *Evidence) killedHolder(m *Mail) (kill int64, ok bool) {
	claims := e.claims(m)
	if len(claims) == 0 {
		return 0, false
	}
	last := claims[len(claims)-1]
	leaseOver, err := e.leaseEnd(last.Transition)
	if err != nil || last.end+sameInstant < leaseOver {
		return 0, false
	}
	kill = math.MaxInt64
	for _, name := range e.owners(last) {
		for _, at := range e.lives[name].withoutCleanExits().deaths {
			if at >= e.requested(last)-sameInstant && at <= last.end {
				kill = min(kill, at)
			}
		}
	}
	return kill, kill != math.MaxInt64
}

// lane is the key of the message in [evidence.Final.MaxHeld].
func (m *Mail) lane() string {
	switch {
	case m.Campaign != "":
		return "marketing"
	case m.SMS() && m.terms.Urgent:
		return "urgent-sms"
	case m.SMS():
		return "sms"
	case m.terms.Urgent:
		return "urgent"
	case m.direct():
		return "transactional"
	}
	return "ticket"
}
