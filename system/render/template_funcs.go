package render

import (
	"errors"
	"fmt"
	htmltemplate "html/template"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// rules decide what the functions of a template accept.
type rules struct {
	schemes []string // of links, beside those that html/template allows; in lower case
	// lenient lets flaws pass. A flaw spoils a part of a message, such as a style. It refuses a new request, whose
	// sender can correct it. A ticket or a stored row is better sent with the flaw than DEAD, but not with a link
	// that reads ZgotmplZ.
	lenient bool
	// plusIsSpace is set for the values of urlquery: see [trustEncoded].
	plusIsSpace bool
}

// flaw returns the cause as an error, or nil if the rules are lenient.
func (r rules) flaw(cause string) error {
	if r.lenient {
		return nil
	}
	return errors.New(cause)
}

// funcs replaces each built-in function that can be wrong without an error. Go's own put "<no value>" and
// "%!d(string=…)" into the email, cut a letter in two, and find "100" less than "95".
func (r rules) funcs() map[string]any {
	encoded := r
	encoded.plusIsSpace = true
	funcs := map[string]any{
		"join": joinTexts, "optional": optionalField, "index": indexField, "printf": r.printf, guardFunc: asText,
		"print": r.print, "println": ofTexts(fmt.Sprintln), "len": length, "slice": r.slice, "eq": equalsAny, "ne": differs,
		"html": ofTexts(htmltemplate.HTMLEscaper), "js": ofTexts(htmltemplate.JSEscaper), "urlquery": ofTexts(htmltemplate.URLQueryEscaper),
		conditionFunc: asCondition, doubtFunc: r.refuseDoubt, "inPath": inPath, "printEncoded": encoded.print, "printfEncoded": encoded.printf,
	}
	for name, orders := range comparisons {
		funcs[name] = func(a, b any) (bool, error) {
			order, err := r.compare(a, b)
			return slices.Contains(orders, order), err
		}
	}
	return funcs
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

// formatProbe takes the place of a text in a trial of a format. It prints nothing, so that no "%!" of the data is
// taken for an error of package fmt.
type formatProbe struct {
	badVerb bool
	numeric bool // the verb means something else for a number: %x of "255" is 323535, and %.2v of "19.90" is 19
}

func (p *formatProbe) Format(state fmt.State, verb rune) {
	_, hasPrecision := state.Precision()
	switch {
	case verb == 'x', verb == 'X', verb == 'v' && hasPrecision:
		p.numeric = true
	case !strings.ContainsRune("sqv", verb):
		p.badVerb = true
	}
}

func (r rules) printf(format string, args ...any) (string, error) {
	const mismatch = "the format does not fit its values; a number is text, so use %s"
	if err := checkText(args...); err != nil {
		return "", fmt.Errorf("a value %w", err)
	}
	var numbers, texts formatProbe
	probes := slices.Clone(args)
	for i, arg := range args {
		text, isText := arg.(string)
		if decimal.MatchString(text) {
			probes[i] = &numbers
		} else if isText {
			probes[i] = &texts
		}
	}
	trial := fmt.Sprintf(strings.ReplaceAll(format, "%%", ""), probes...)
	if strings.Contains(trial, "%!") || numbers.badVerb || texts.badVerb {
		return "", errors.New(mismatch)
	}
	out := fmt.Sprintf(format, args...)
	if numbers.numeric {
		return out, r.flaw(mismatch)
	}
	if r.spoilsLink(format, args) {
		return out, r.flaw(spoilsQuery)
	}
	return out, nil
}

// length counts the characters of a text, not its bytes.
func length(value any) (int, error) {
	switch v := value.(type) {
	case string:
		return utf8.RuneCountInString(v), nil
	case list:
		return len(v), nil
	case map[string]any:
		return len(v), nil
	case null:
		return 0, nil
	}
	return 0, errors.New("only a text, a list or an object has a length")
}

const outOfRange = "an index is out of range"

// slice cuts a text between characters, or a list.
func (r rules) slice(value any, indexes ...int) (any, error) {
	switch v := value.(type) {
	case list:
		from, to, err := sliceBounds(indexes, len(v))
		return v[from:to], err
	case string:
		from, to, err := sliceBounds(indexes, len(v)) // a stored row may have been accepted by its number of bytes
		if err != nil {
			return nil, err
		}
		runes := []rune(v)
		part := string(runes[min(from, len(runes)):min(to, len(runes))])
		if len(indexes) > 0 && slices.Max(indexes) > len(runes) {
			return part, r.flaw(outOfRange)
		}
		return part, nil
	}
	return nil, errors.New("only a text or a list can be sliced")
}

// sliceBounds reads the indexes of x[from:to:capacity], each of which is optional.
func sliceBounds(indexes []int, size int) (from, to int, err error) {
	bounds := []int{0, size, size}
	if copy(bounds, indexes) < len(indexes) {
		return 0, 0, errors.New("there are too many indexes")
	}
	if bounds[0] < 0 || !slices.IsSorted(bounds) || bounds[2] > size {
		return 0, 0, errors.New(outOfRange)
	}
	return bounds[0], bounds[1], nil
}
