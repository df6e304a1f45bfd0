package verify

import (
	"encoding/json"
	"fmt"
)

// UnmarshalText reads "unknown" of the first release as [Undecided]. It refuses a word that is no
// verdict, because that would count as a pass.
func (v *Verdict) UnmarshalText(text []byte) error {
	*v = Verdict(text)
	if *v == "unknown" {
		*v = Undecided
	}
	if _, ok := lattice[*v]; !ok && *v != "" {
		return fmt.Errorf("%q is no verdict", text)
	}
	return nil
}

// UnmarshalJSON reads "story" of the first release as Timeline.
func (f *Finding) UnmarshalJSON(text []byte) error {
	type plain Finding
	return json.Unmarshal(text, &struct {
		*plain
		Story *[]string `json:"story"`
	}{(*plain)(f), &f.Timeline})
}
