package judge

import (
	"testing"

	"mailproof/apptest/record"
)

// deferThird rejects some attempts for customer 3 with 450.
func (s *story) deferThird(attempts int) {
	s.Deferral = &record.Deferral{Recipient: customer(3)}
	for range attempts {
		s.refuse("smtp", 450, "450")
	}
}

// behindThird leaves customer 8 without an attempt.
func behindThird(attempts int) func(*story) {
	return func(s *story) {
		s.orders()
		if s.confirmAll(3, 8); s.broken() {
			s.deferThird(attempts)
		}
	}
}

func TestOnlyNeverReachingTheOtherEmailsFailsADeferral(t *testing.T) {
	plots{
		"the sender tries only the deferred address": {"fail lost=1", behindThird(5)},
		"the sender pauses":                          {"undecided late=1", behindThird(1)},
		"the deferred email comes in the end": {"pass", instead(func(s *story) {
			s.deferThird(5)
			s.Deferral.Until = s.pass(1)
			s.confirm(3)
		})},
		"the deferred email is dropped": {"fail lost=1", instead(func(s *story) {
			s.deferThird(1)
			s.Deferral.Until = s.pass(1)
		})},
	}.judge(t, Settings{})
}
