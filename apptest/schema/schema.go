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

	"mailproof/apptest/application"
)

type object = map[string]any

// Write prints the JSON Schema.
func Write(w io.Writer) error {
	root, err := ofStruct(reflect.TypeFor[application.File](), "")
	if err != nil {
		return err
	}
	root["$schema"], root["title"] = "http://json-schema.org/draft-07/schema#", "mailproof.yaml"
	root["patternProperties"] = object{"^(x-|<<$)": true}
	demand(root, "order", "workload")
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
		wanted := strings.Join(names[:len(names)-1], ", ") + " or " + names[len(names)-1]
		item := value(matching(word, wanted))
		item["examples"] = names
		return value(list(item), words(word, wanted)), nil
	case path == "prepare-each-run":
		return value(typed("boolean"), matching(anyCase("yes|y|true|on|no|n|false|off|never"), "yes, no or never")), nil
	case path == "env":
		assignment := matching(`[^=]+=[\s\S]*`, "NAME=value")
		return value(mapOf(value(scalars()...)), list(assignment)), nil
	case kind == reflect.TypeFor[[]string]():
		return value(append(scalars(), list(value(scalars()...)))...), nil
	case kind == reflect.TypeFor[[]int]():
		port := value(number("integer"), matching(whole, "a port"))
		return value(list(port), number("integer"), words(whole, "ports such as 25, 587")), nil
	case kind == reflect.TypeFor[time.Duration]():
		inUnits := `\+?(\s*(\d+(\.\d*)?|\.\d+)\s*` + anyCase("ns|us|µs|μs|ms|s|m|h") + ")+"
		inWords := `\d+(\.\d+)?\s*` + anyCase("secs?|seconds?|mins?|minutes?|hrs?|hours?|d|days?") + "?"
		return value(matching(inUnits+"|"+inWords, "a time such as 30s, 5m or 1h"), number("number")), nil
	case kind == reflect.TypeFor[application.Limit]():
		s := value(number("integer"), matching(whole+"|"+anyCase("any"), "a whole number, or any"))
		s["examples"] = []any{0, "any"}
		return s, nil
	case kind.Kind() == reflect.Int:
		return value(number("integer"), matching(whole, "a whole number")), nil
	case kind.Kind() == reflect.Bool:
		return value(typed("boolean"), matching(anyCase("yes|y|true|on|no|n|false|off"), "yes or no")), nil
	case kind.Kind() == reflect.String:
		return value(scalars()...), nil
	case kind.Kind() == reflect.Map:
		member, err := of(kind.Elem(), path+".NAME")
		return value(mapOf(member)), err
	case kind == reflect.TypeFor[application.Program](): // or its command alone
		s, err := ofStruct(kind, path)
		if err != nil {
			return nil, err
		}
		demand(s, "run")
		return object{"anyOf": append([]object{s}, scalars()...)}, nil
	case kind.Kind() == reflect.Struct:
		s, err := ofStruct(kind, path)
		return value(s), err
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
	return object{"type": "object", "properties": properties, "patternProperties": merge(), "additionalProperties": false}, nil
}

const whole = `\+?\d+`

// value has one of the forms, each of another type, or is empty. Ajv's strict mode refuses a list of
// types, and with anyOf an editor reports each mistake as a wrong type.
func value(forms ...object) object {
	s := object{"if": typed("null"), "else": forms[0]}
	for _, form := range forms[1:] {
		s = object{"if": typed(form["type"].(string)), "then": form, "else": s}
	}
	return s
}

func typed(name string) object { return object{"type": name} }

func scalars() []object { return []object{typed("string"), typed("number"), typed("boolean")} }

func number(kind string) object { return object{"type": kind, "minimum": 0} }

func list(item object) object { return object{"type": "array", "items": item} }

func mapOf(member object) object {
	return object{"type": "object", "additionalProperties": member, "patternProperties": merge()}
}

// matching is a string with a pattern. Validators quote the pattern that fails, so the one that fails
// says in words what is wanted. patternErrorMessage would do that too, but Ajv refuses unknown keywords.
func matching(pattern, wanted string) object {
	return object{"type": "string", "if": object{"not": object{"pattern": `^\s*(` + pattern + `)\s*$`}}, "then": object{"pattern": wanted}}
}

// words is a list in one value: "postgres, redis".
func words(word, wanted string) object { return matching(`[\s,]*(`+word+`([\s,]+|$))*`, wanted) }

// merge allows the key "<<", which a YAML 1.2 reader does not resolve.
func merge() object { return object{"^<<$": true} }

// demand makes s need a property, unless it has one of the others or a merge.
func demand(s object, name string, others ...string) {
	has := func(name string) object { return object{"required": []string{name}, "properties": object{name: true}} }
	for _, other := range others {
		next := object{}
		s["if"], s["else"] = has(other), next
		s = next
	}
	s["if"], s["else"] = has("<<"), has(name)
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
