package verify

import "math"

// Under at-most-once, nobody may send an email again whose sender died with the claim. So a kill may leave
// undelivered what its process held, and nothing else.

// heldAtKills counts the chosen emails that are undelivered for that reason. Of each lane, a kill excuses at
// most what one process can hold.
func heldAtKills(e *Evidence, chosen func(*Mail) bool) (excused int) {
	if e.Final == nil {
		return 0
	}
	type laneAtKill struct {
		lane string
		kill int64
	}
	held := map[laneAtKill]int{}
	for _, m := range e.Mails.All {
		if !chosen(m) || !e.Ending.undelivered(m) || e.config.policy(m) != "at-most-once" {
			continue
		}
		if kill, ok := killedHolder(e.processes, e.rows, m); ok {
			held[laneAtKill{laneOf(m), kill}]++
		}
	}
	for at, n := range held {
		excused += min(n, e.Final.MaxHeld[at.lane])
	}
	return excused
}

// killedHolder returns the first kill during the email's last claim, if that claim recorded no outcome: its
// row stayed SENDING until the lease was over.
func killedHolder(processes *processLog, rows *rowLog, m *Mail) (kill int64, ok bool) {
	claims := m.claims()
	if len(claims) == 0 {
		return 0, false
	}
	last := claims[len(claims)-1]
	leaseOver, err := rows.leaseEnd(last.Transition)
	if err != nil || last.end+sameInstant < leaseOver {
		return 0, false
	}
	kill = math.MaxInt64
	for _, name := range processes.owners(last) {
		for _, at := range processes.lives[name].withoutCleanExits().deaths {
			if at >= rows.requested(last)-sameInstant && at <= last.end {
				kill = min(kill, at)
			}
		}
	}
	return kill, kill != math.MaxInt64
}

// laneOf is the key of the message in [evidence.Final.MaxHeld].
func laneOf(m *Mail) string {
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
