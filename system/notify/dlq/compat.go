package dlq

import "encoding/json"

// MarshalJSON writes the report, with the fields of earlier releases.
func (r Report) MarshalJSON() ([]byte, error) {
	type fields Report // without this method
	return json.Marshal(struct {
		fields
		// Deprecated: it is dead_letters.
		Letters Tally `json:"letters"`
	}{fields(r), r.DeadLetters})
}
