package loadgen

import "time"

// Sample is one operation with the times at which what it asked for came true,
// monotonic nanoseconds; 0 means never.
type Sample struct {
	Kind     string // "ticket", "campaign", "sms", "notification"
	Key      string
	Intended int64
	Accepted int64 // the mail server had it
	Sent     int64 // the system had written that down
}

// Since is the time from the intended time to t; [Never] when t is 0.
func (s Sample) Since(t int64) time.Duration {
	if t == 0 {
		return Never
	}
	return time.Duration(t - s.Intended)
}
