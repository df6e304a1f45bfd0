package mail

import (
	"encoding/json"
	"errors"
	"fmt"
	htmltemplate "html/template"
	"strconv"
	"strings"

	"mailproof/system/contract"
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
	return mapTexts(object, func(s string) any { return trimLink(visible(s)) }), nil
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

// templateFuncs replaces index and printf: Go's own put "<no value>" and "%!d(string=…)" into the email.
func templateFuncs() map[string]any {
	return map[string]any{
		"join": joinTexts, "optional": optionalField, "index": indexField, "printf": printFields, guardFunc: asText,
		"print": ofTexts(fmt.Sprint), "println": ofTexts(fmt.Sprintln),
		"html": ofTexts(htmltemplate.HTMLEscaper), "js": ofTexts(htmltemplate.JSEscaper), "urlquery": ofTexts(htmltemplate.URLQueryEscaper),
	}
}

func optionalField(object map[string]any, name string) any {
	if value, ok := object[name]; ok {
		return value
	}
	return ""
}

func indexField(value any, keys ...any) (any, error) {
	for _, key := range keys {
		name := fmt.Sprint(key)
		object, _ := value.(map[string]any)
		items, _ := value.(list)
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(items) {
			value = items[i]
		} else if value = object[name]; value == nil {
			return nil, fmt.Errorf("the field %.100q is missing", name)
		}
	}
	return value, nil
}

func printFields(format string, args ...any) (string, error) {
	if err := checkText(args...); err != nil {
		return "", fmt.Errorf("a value %w", err)
	}
	out := fmt.Sprintf(format, args...)
	if strings.Contains(out, "%!") && !strings.Contains(fmt.Sprint(args...), "%!") {
		return "", errors.New("the format does not fit its values; a number is text, so use %s")
	}
	return out, nil
}
