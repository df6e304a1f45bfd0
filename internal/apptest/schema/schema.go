// Package schema describes mailproof.yaml, as a JSON Schema and for the manual. Names and types come
// from [application.File], and the texts from fields.go.
//
// The schema accepts every spelling that the parser does. Rules that involve several fields, and most
// limits, are left to the parser.
package schema

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"

	"mailproof/harness/targets/application"
)

type object = map[string]any

// Write prints the JSON Schema.
func Write(w io.Writer) error {
	root, err := of(reflect.TypeFor[application.File](), "")
	if err != nil {
		return err
	}
	root["$schema"], root["title"], root["type"] = "http://json-schema.org/draft-07/schema#", "mailproof.yaml", "object"
	root["patternProperties"] = object{"^(x-|<<$)": true}
	root["anyOf"] = requireAny("order", "workload")
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	return out.Encode(root)
}

// of is the schema of the value at a path such as "processes.NAME.run".
func of(kind reflect.Type, path string) (object, error) {
	switch {
	case kind.Kind() == reflect.Pointer:
		return of(kind.Elem(), path)
	case path == "services":
		names := []string{application.Postgres, application.MySQL, application.Redis, application.RabbitMQ, application.Kafka}
		word := anyCase(strings.Join(names, "|") + "|postgresql|mariadb|valkey")
		item := value(word, "string")
		item["examples"] = names
		return list(item, word, "string"), nil
	case path == "env":
		s := value("", "object", "array")
		s["additionalProperties"], s["patternProperties"] = text(), merge()
		s["items"] = object{"type": "string", "pattern": "^[^=]+="}
		return s, nil
	case kind == reflect.TypeFor[[]int]():
		return list(number(whole, "integer"), whole, "string", "integer"), nil
	case kind == reflect.TypeFor[time.Duration]():
		inWords := `\d+(\.\d+)?\s*` + anyCase("secs?|seconds?|mins?|minutes?|hrs?|hours?|d|days?") + "?"
		return number(`\+?(\s*(\d+(\.\d*)?|\.\d+)\s*`+anyCase("ns|us|µs|μs|ms|s|m|h")+")+|"+inWords, "number"), nil
	case kind == reflect.TypeFor[application.Limit]():
		s := number(whole+"|"+anyCase("any"), "integer")
		s["examples"] = []any{0, "any"}
		return s, nil
	case kind.Kind() == reflect.Int:
		return number(whole, "integer"), nil
	case kind.Kind() == reflect.Bool:
		return value(anyCase("yes|y|true|on|no|n|false|off"), "boolean", "string"), nil
	case kind.Kind() == reflect.String:
		return text(), nil
	case kind.Kind() == reflect.Map:
		member, err := of(kind.Elem(), path+".NAME")
		s := value("", "object")
		s["additionalProperties"], s["patternProperties"] = member, merge()
		return s, err
	case kind.Kind() == reflect.Struct:
		return ofStruct(kind, path)
	}
	return nil, fmt.Errorf("%s: no schema for the type %s", path, kind)
}

func ofStruct(kind reflect.Type, path string) (object, error) {
	properties := object{}
	for member := range kind.Fields() {
		name := member.Tag.Get("yaml")
		if name == "" || name == "-" {
			continue
		}
		f, err := find(strings.TrimPrefix(path+"."+name, "."))
		if err != nil {
			return nil, err
		}
		s, err := of(member.Type, f.path)
		if err != nil {
			return nil, err
		}
		var preset any
		if err := yaml.Unmarshal([]byte(f.preset), &preset); err != nil {
			return nil, fmt.Errorf("the default of %s: %w", f.path, err)
		}
		if preset != nil {
			s["default"] = preset
		}
		s["description"], properties[name] = f.text, s
	}
	s := value("", "object")
	s["properties"], s["patternProperties"], s["additionalProperties"] = properties, merge(), false
	if kind == reflect.TypeFor[application.Program]() { // or its command alone
		s["type"], s["anyOf"] = []string{"object", "string", "number", "boolean"}, requireAny("run")
	}
	return s, nil
}

const whole = `\+?\d+`

// value has one of the types, or is empty. The pattern applies to strings only.
func value(pattern string, types ...string) object {
	s := object{"type": append(types, "null")}
	if pattern != "" {
		s["pattern"] = `^\s*(` + pattern + `)\s*$`
	}
	return s
}

func text() object { return value("", "string", "number", "boolean") }

func number(pattern, kind string) object {
	s := value(pattern, kind, "string")
	s["minimum"] = 0
	return s
}

// list also accepts its words in one value: "postgres, redis".
func list(item object, word string, types ...string) object {
	s := value(`[\s,]*(`+word+`([\s,]+|$))*`, append([]string{"array"}, types...)...)
	s["items"] = item
	return s
}

// merge allows the key "<<", which a YAML 1.2 reader does not resolve.
func merge() object { return object{"^<<$": true} }

func requireAny(names ...string) (choices []object) {
	for _, name := range append(names, "<<") {
		choices = append(choices, object{"required": []string{name}})
	}
	return choices
}

// anyCase stands in for (?i), which JSON Schema lacks.
func anyCase(pattern string) string {
	var b strings.Builder
	for _, r := range pattern {
		if unicode.IsLetter(r) {
			b.WriteString(string([]rune{'[', r, unicode.ToUpper(r), ']'}))
		} else {
			b.WriteRune(r)
		}
	}
	return "(" + b.String() + ")"
}
