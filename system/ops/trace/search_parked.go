package trace

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"

	"mailproof/system/contract"
)

// ParkedSQL returns the ids of the parked events that have one of the [Query.ParkedArgs].
// The index parked_events_names serves only the default collation.
const ParkedSQL = `SELECT id FROM parked_events WHERE parked_names(record_key, body) && ARRAY(
  SELECT encode(name, 'escape') FROM unnest($1::bytea[]) AS name
  UNION ALL
  SELECT lower(encode(address, 'escape') COLLATE "C") FROM unnest($2::bytea[]) AS address) COLLATE "default"`

// ParkedArgs are those of [ParkedSQL].
func (q Query) ParkedArgs() []any {
	names := []string{q.Text, strings.TrimPrefix(q.Text, contract.RequestKey(""))}
	if q.suffix != "" {
		names = append(names, q.prefix+"*"+q.suffix)
	}
	return []any{inJSON(names), inJSON(q.spellings())}
}

// inJSON returns each text as it is, and as the encoders of JSON that write only ASCII have it.
func inJSON(texts []string) [][]byte {
	var all [][]byte
	for _, text := range texts {
		var escaped []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			if unit > unicode.MaxASCII {
				escaped = fmt.Appendf(escaped, `\u%04x`, unit)
			} else {
				escaped = append(escaped, byte(unit))
			}
		}
		all = append(all, []byte(text), escaped)
	}
	return all
}
