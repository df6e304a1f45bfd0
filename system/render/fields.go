package render

import (
	"encoding/json"
	"fmt"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/platform/plaintext"
)

// list prints as "a, b".
type list []any

func (l list) String() string {
	items := make([]string, len(l))
	for i, item := range l {
		items[i] = fmt.Sprint(item)
	}
	return strings.Join(items, ", ")
}

func listOf(texts []string) list {
	l := make(list, len(texts))
	for i, text := range texts {
		l[i] = text
	}
	return l
}

// decodeFields makes the values that templates see. A number becomes the text of its spelling.
// A field that is null is missing.
func decodeFields(data contract.Fields) (map[string]any, error) {
	object, err := data.Decode()
	if err != nil {
		return nil, err
	}
	return mapTexts(object, func(s string) any { return trimLink(plaintext.Visible(s)) }), nil
}

// mapTexts copies an object with each text changed.
func mapTexts(object map[string]any, change func(string) any) map[string]any {
	out := make(map[string]any, len(object))
	for name, value := range object {
		if value != nil {
			out[name] = mapValue(value, change)
		}
	}
	return out
}

func mapValue(value any, change func(string) any) any {
	switch v := value.(type) {
	case string:
		return change(v)
	case json.Number:
		return v.String()
	case map[string]any:
		return mapTexts(v, change)
	case []any:
		return mapValue(list(v), change)
	case list:
		out := make(list, len(v))
		for i, item := range v {
			out[i] = mapValue(item, change)
		}
		return out
	case nil: // in a list
		return null("")
	}
	return value
}
