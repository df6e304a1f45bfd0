// Package envconfig reads the configuration of a service from environment
// variables into a struct, and lists it for people. The struct's fields carry
// tags:
//
//	env         the variable without the service's prefix; "-" for a field that is none
//	required    "true" if it must be set, and not be empty; "to send" if the service checks that
//	envDefault  its value when it is not set
//	doc         its meaning
//	zero        "allowed" for a number or duration that may be zero
//	lines       "several" for a value that may have line breaks
//	secret      "url" masks passwords and queries of URLs, "all" the whole value
//
// In a struct that several services embed, a tag such as monolithd.envDefault holds for that service alone.
//
// A variable whose name ends in _ADDR or _BROKERS holds host:port.
//
// It guarantees that each error names a variable, never a field, and that no error of its own
// quotes a secret. Beyond [Read] and [AboveZero], the service validates the values.
package envconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/caarlos0/env/v11"

	"mailproof/internal/duration"
	"mailproof/system/contract"
	"mailproof/system/platform/secreturl"
)

// Read fills a T from vars, or from the process's environment when vars is nil.
// There is an error for each variable that is missing, unknown or cannot be read; the
// others are read all the same.
func Read[T any](prefix string, vars map[string]string) (c T, problems []error) {
	values := Copy(vars)
	problems = unknown[T](prefix, values)
	for _, f := range fields(reflect.TypeFor[T]()) {
		name := nameOf(prefix, f)
		values[name] = cmp.Or(values[name], tagOf(prefix, f.Tag, "envDefault"))
		if values[name] == "" && tagOf(prefix, f.Tag, "required") == "true" {
			problems = append(problems, fmt.Errorf("%s: must be set", name))
		}
		if err := checkText(f, values[name]); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", name, err))
			if f.Type.Kind() != reflect.String && f.Type != reflect.TypeFor[[]string]() {
				delete(values, name) // its parser's error would quote it
			}
		}
	}
	parsers := map[reflect.Type]env.ParserFunc{
		reflect.TypeFor[time.Duration](): func(text string) (any, error) { return duration.Parse(text) },
	}
	err := env.ParseWithOptions(&c, env.Options{Prefix: prefix, Environment: values, FuncMap: parsers})
	all, _ := errors.AsType[env.AggregateError](err) // the library returns no other type
	for _, err := range all.Errors {
		if parse, ok := errors.AsType[env.ParseError](err); ok {
			err = fmt.Errorf("%s: %w", variable[T](prefix, parse.Name), parse.Err)
		}
		problems = append(problems, err)
	}
	return c, problems
}

// tagOf prefers the tag that is only for the service with this prefix.
func tagOf(prefix string, tags reflect.StructTag, key string) string {
	return cmp.Or(tags.Get(serviceOf(prefix)+"."+key), tags.Get(key))
}

// Copy returns a copy of vars, or of the process's environment when vars is nil.
func Copy(vars map[string]string) map[string]string {
	if vars == nil {
		return env.ToMap(os.Environ())
	}
	return maps.Clone(vars)
}

// AboveZero returns an error for each number and duration of c that is not above zero.
func AboveZero[T any](prefix string, c T) (out []error) {
	v := reflect.ValueOf(c)
	for _, f := range fields(v.Type()) {
		value, n := v.FieldByIndex(f.Index).Interface(), 0.0
		switch x := value.(type) {
		case time.Duration:
			n = float64(x)
		case int:
			n = float64(x)
		case int32:
			n = float64(x)
		case float64:
			n = x
		default:
			continue
		}
		if math.IsNaN(n) || math.IsInf(n, 0) {
			out = append(out, fmt.Errorf("%s: is %v, must be a number", nameOf(prefix, f), value))
		} else if zero := tagOf(prefix, f.Tag, "zero") == "allowed"; zero && n < 0 {
			out = append(out, fmt.Errorf("%s: is %v, must not be negative", nameOf(prefix, f), value))
		} else if !zero && n <= 0 {
			out = append(out, fmt.Errorf("%s: is %v, must be above zero", nameOf(prefix, f), value))
		}
	}
	return out
}

// fields are the variables of a struct, with those of the structs that it embeds.
func fields(t reflect.Type) []reflect.StructField {
	return slices.DeleteFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return f.Tag.Get("env") == "" || f.Tag.Get("env") == "-"
	})
}

func variable[T any](prefix, field string) string {
	f, ok := reflect.TypeFor[T]().FieldByName(field)
	if !ok {
		return field
	}
	return nameOf(prefix, f)
}

func nameOf(prefix string, f reflect.StructField) string { return prefix + f.Tag.Get("env") }

// Var is one variable with its value in force, secrets masked.
type Var struct {
	Name, Default, Value, Doc string
}

// Vars lists every variable with what c holds.
func Vars[T any](prefix string, c T) []Var {
	v := reflect.ValueOf(c)
	var out []Var
	for _, f := range fields(v.Type()) {
		out = append(out, Var{
			Name: nameOf(prefix, f), Default: tagOf(prefix, f.Tag, "envDefault"),
			Value: mask(f, text(v.FieldByIndex(f.Index).Interface())), Doc: tagOf(prefix, f.Tag, "doc"),
		})
	}
	return out
}

// Describe prints one line per variable: name, value, default, meaning.
func Describe[T any](w io.Writer, prefix string, c T) error {
	tw := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	fmt.Fprintln(tw, "VARIABLE\tVALUE\tDEFAULT\tMEANING")
	for _, v := range Vars(prefix, c) {
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\n", v.Name, cmp.Or(v.Value, "-"), cmp.Or(v.Default, "-"), v.Doc)
	}
	return tw.Flush()
}

// text is a value as it is written in the environment.
func text(value any) string {
	switch v := value.(type) {
	case []string:
		return strings.Join(v, ",")
	case []time.Duration:
		names := make([]string, len(v))
		for i, d := range v {
			names[i] = contract.DelayName(d)
		}
		return strings.Join(names, ",")
	default:
		return fmt.Sprint(v)
	}
}

const hidden = "***"

// mask also hides a value that [Read] refuses, and a whole list if one of its URLs is malformed: the comma may be in
// a password.
func mask(f reflect.StructField, text string) string {
	secret := f.Tag.Get("secret")
	switch {
	case text == "":
		return text
	case secret == "all" || checkText(f, text) != nil:
		return hidden
	case secret == "":
		return text
	}
	var urls []string
	for _, url := range elements(f, text) {
		masked, ok := secreturl.Mask(url)
		if !ok {
			return hidden
		}
		urls = append(urls, masked)
	}
	return strings.Join(urls, ",")
}
