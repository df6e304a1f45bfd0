package record

import (
	"time"
)

// RetryProbe is an email that was rejected once when the application had recovered, to see whether it still retries.
type RetryProbe struct {
	Customer string `json:"customer,omitempty"`
	Untried  string `json:"untried,omitempty"` // the reason, if so
	// Control is set if the email has not arrived, and the application retries in rejected-once.
	Control *RetryControl `json:"control,omitempty"`
}

// RetryControl is what the retries of rejected-once have needed at most.
type RetryControl struct {
	Took  time.Duration `json:"took"`  // of real time
	Ahead time.Duration `json:"ahead"` // of the fake clock
	// Partial is true if a recipient was retried although the email was accepted for another one.
	Partial bool `json:"partial,omitempty"`
}
