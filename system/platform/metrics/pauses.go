package metrics

import (
	"sync"

	"mailproof/system/contract"
)

// pauses are the two causes of the gauge lane_paused.
type pauses struct {
	mu      sync.Mutex
	lanes   map[string]bool
	account bool
}

// LanePaused sets whether a lane has paused itself.
func (s *Set) LanePaused(lane string, paused bool) {
	s.pauses.mu.Lock()
	defer s.pauses.mu.Unlock()
	if s.pauses.lanes == nil {
		s.pauses.lanes = map[string]bool{}
	}
	s.pauses.lanes[lane] = paused
	s.exportPause(lane)
}

// AccountPaused sets whether the email account is paused, and with it each lane of emails.
func (s *Set) AccountPaused(paused bool) {
	s.pauses.mu.Lock()
	defer s.pauses.mu.Unlock()
	s.pauses.account = paused
	for lane := range s.pauses.lanes {
		s.exportPause(lane)
	}
}

func (s *Set) exportPause(lane string) {
	sendsSMS := lane == contract.TextMessage.Lane() || lane == contract.UrgentTextMessage.Lane()
	v := 0.0
	if s.pauses.lanes[lane] || (s.pauses.account && !sendsSMS) {
		v = 1
	}
	s.lanePaused.WithLabelValues(lane).Set(v)
}
