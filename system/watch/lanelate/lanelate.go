// Package lanelate measures how long messages wait, whatever the cause, and raises an alert for each lane that is late.
// It reads only the rows, so it does not depend on what the workers conclude about a provider or a broker.
//
// A message waits from the time when it is stored and due until it is settled. So a backlog, a broken queue, a
// throttle, an unanswered attempt and a wait for evidence all count. The retry delay after a clear failure, such as a
// full mailbox, does not. A replay restarts the wait. A message that has expired, or that a cancellation forbids or
// holds, does not wait.
package lanelate

import (
	"time"

	"mailproof/system/contract"
)

// Lane is a lane whose messages can be late.
type Lane struct {
	Type contract.MailType
	// Limit is the wait from which a message is late. The rule LaneLate of alerts.yml has the same limits.
	Limit time.Duration
}

// Lanes returns all lanes but marketing, because a campaign waits for its rate.
func Lanes() []Lane {
	return []Lane{
		{contract.TicketConfirmation, 2 * time.Minute},
		{contract.Transactional, 5 * time.Minute},
		{contract.Urgent, time.Minute},
		{contract.TextMessage, 5 * time.Minute},
		{contract.UrgentTextMessage, time.Minute},
	}
}

// Waits has the longest wait in each of the [Lanes]. It is 0 where nothing waits.
type Waits map[contract.MailType]time.Duration

// IsLate reports whether a message of the lane has waited for its limit.
func (l Lane) IsLate(waits Waits) bool { return waits[l.Type] >= l.Limit }
