package contract

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// orMissing returns an error for the first required field that a JSON object lacks, or else the cause for which the
// object is invalid. That cause would blame the field's zero value, as in "version 0 is not supported".
func orMissing(cause error, object []byte, required ...string) error {
	var fields map[string]any
	if json.Unmarshal(object, &fields) != nil {
		return cause
	}
	maps.DeleteFunc(fields, func(_ string, value any) bool { return value == nil })
	found := slices.Sorted(maps.Keys(fields))
	for _, name := range required {
		isName := func(other string) bool { return strings.EqualFold(other, name) } // as encoding/json compares
		if !slices.ContainsFunc(found, isName) {
			return fmt.Errorf("%s is missing; the fields are %.300q", name, strings.Join(found, ", "))
		}
	}
	return cause
}
