package script

import "encoding/json"

// Strike is an earlier name.
//
// Deprecated: Use [Fault].
type Strike = Fault

// withEarlierNames fills the deprecated fields.
func (s State) withEarlierNames() State {
	s.Struck, s.Healed = s.Injected, s.Exhausted
	return s
}

// UnmarshalJSON reads the state of a rule as any release has written it.
func (s *State) UnmarshalJSON(b []byte) error {
	type plain State
	var read plain
	if err := json.Unmarshal(b, &read); err != nil {
		return err
	}
	read.Injected = max(read.Injected, read.Struck)
	*s = State(read).withEarlierNames()
	return nil
}
