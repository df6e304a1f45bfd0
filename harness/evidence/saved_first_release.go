package evidence

import (
	"cmp"
	"encoding/json"
	"strings"
)

// firstNames are the policies and checks of the first release, with today's names.
var firstNames = map[string]string{
	"resend": "at-least-once", "hold": "at-most-once", "same-key": "idempotent",
	"at-most-one": "duplicates-explained", "no-phantom": "no-unrequested-email",
}

// NameToday returns today's name of a policy, a variant ("hold-http") or a check of the first
// release. It returns any other name as it is.
func NameToday(name string) string {
	if policy, ok := strings.CutSuffix(name, "-http"); ok {
		return NameToday(policy) + "-http"
	}
	return cmp.Or(firstNames[name], name)
}

// UnmarshalJSON also reads the meta of the first release, which has "floors" for Minimums. The
// variant keeps the name under which it was saved.
func (m *Meta) UnmarshalJSON(text []byte) error {
	type plain Meta
	saved := struct {
		*plain
		Floors *Minimums `json:"floors"`
	}{plain: (*plain)(m)}
	if err := json.Unmarshal(text, &saved); err != nil || saved.Floors == nil {
		return err
	}
	if m.Params == nil {
		m.Params = map[string]string{}
	}
	m.Params["cell"] = cmp.Or(m.Params["cell"], m.Policy)
	m.Minimums, m.Policy = *saved.Floors, NameToday(m.Policy)
	for i, name := range m.Invariants {
		m.Invariants[i] = NameToday(name)
	}
	return nil
}
