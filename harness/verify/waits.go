package verify

import "time"

// wait is how long something took after it was due.
type wait struct {
	key    string
	lasted time.Duration
	until  int64
}

// minLateUntouched late messages are no accident.
const minLateUntouched = 3

// shared returns the limit for a wait. Before format 3 no variant was repeated alone. Instead,
// the limit of one that shared the machine with n others was n+1 times as long.
func (e *Evidence) shared(limit time.Duration, w wait) time.Duration {
	if !e.Before3() {
		return limit
	}
	beside, _ := crowd(e.History, w.until-w.lasted.Nanoseconds(), w.until)
	return limit * time.Duration(1+beside)
}
