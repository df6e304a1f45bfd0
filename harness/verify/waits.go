package verify

import "time"

// wait is how long something took after it was due.
type wait struct {
	key    string
	lasted time.Duration
	until  int64
}

// ticketBound is how long 95 % of the tickets may take that no fault delays (AC6).
const ticketBound = 5 * time.Second

// minLateUntouched late messages are no accident.
const minLateUntouched = 3

// sharedLimit returns the limit for a wait. Before format 3 no variant was repeated alone. Instead,
// the limit of one that shared the machine with n others was n+1 times as long.
func sharedLimit(config *systemConfig, machine machineLoad, limit time.Duration, w wait) time.Duration {
	if !config.isBeforeFormat3() {
		return limit
	}
	beside, _ := machine.crowd(w.until-w.lasted.Nanoseconds(), w.until)
	return limit * time.Duration(1+beside)
}
