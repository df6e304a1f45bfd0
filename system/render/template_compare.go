package render

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"regexp"
	"strings"
	"text/template/parse"
	"time"
)

// comparisons has the results of [rules.compare] for which each function is true.
var comparisons = map[string][]int{"lt": {-1}, "le": {-1, 0}, "gt": {1}, "ge": {0, 1}}

// maxNumberLength and the three digits of an exponent bound the cost of a comparison.
const maxNumberLength = 1000

var (
	decimal = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d{1,3})?$`)
	// significantSpelling marks a [decimal] that may be a code, a phone number or a hash: 007, +4915112345678 or 12e34.
	significantSpelling = regexp.MustCompile(`^-?0\d|[+eE]`)
	// quantity is a text whose alphabetical order is not the one meant: 1,200 or $95 or 90.00 EUR or 1/2/2026.
	quantity = regexp.MustCompile(`^[-+−]?([A-Z]{0,2}\p{Sc}|[A-Z]{3}\pZ)?\pZ?-?\.?\p{Nd}[\p{Nd}.,'’\pZ]*([eE][-+]?\d+|\p{Sc}|%|\pL{1,3})?$` +
		`|^\d\d?[/-]\d\d?[/-]\d{4}$`)
)

// compare orders two numbers by their exact values, two RFC 3339 times by their instants, and other texts, such as
// names and ISO dates, by their bytes.
func (r rules) compare(a, b any) (int, error) {
	const notNumbers = "both values must be plain numbers such as 1200.50, without a unit or a thousands separator"
	x, aIsNumber := parseDecimal(a)
	y, bIsNumber := parseDecimal(b)
	if aIsNumber && bIsNumber {
		return x.Cmp(y), nil
	}
	s, aIsText := a.(string)
	t, bIsText := b.(string)
	if !aIsText || !bIsText {
		return 0, errors.New(notNumbers)
	}
	if order, areTimes := compareTimes(s, t); areTimes {
		return order, nil
	}
	order := strings.Compare(s, t)
	if quantity.MatchString(strings.TrimSpace(s)) || quantity.MatchString(strings.TrimSpace(t)) {
		return order, r.flaw(notNumbers)
	}
	if order*compareDigitCounts(s, t) < 0 {
		return order, r.flaw("as text, 10 would come before 9; pass plain numbers, or pad them with zeros, as in 09:30")
	}
	return order, nil
}

// equalsAny is eq.
func equalsAny(a, b any, further ...any) (bool, error) {
	for _, other := range append([]any{b}, further...) {
		if same, err := equal(a, other); same || err != nil {
			return same, err
		}
	}
	return false, nil
}

// differs is ne.
func differs(a, b any) (bool, error) {
	same, err := equal(a, b)
	return !same, err
}

// equal compares two plain decimals by their exact values, and other texts by their bytes. A null is the empty text.
func equal(a, b any) (bool, error) {
	x, aIsNumber := parsePlainDecimal(a)
	y, bIsNumber := parsePlainDecimal(b)
	if aIsNumber && bIsNumber {
		return x.Cmp(y) == 0, nil
	}
	s := reflect.ValueOf(a)
	t := reflect.ValueOf(b)
	switch {
	case a == nil || b == nil:
		return a == b, nil
	case s.Kind() == reflect.String && t.Kind() == reflect.String:
		return s.String() == t.String(), nil
	case s.Kind() == reflect.Bool && t.Kind() == reflect.Bool:
		return a == b, nil
	}
	return false, errors.New("both values must be plain numbers such as 1200.50, or both texts, or both booleans")
}

func parsePlainDecimal(value any) (*big.Rat, bool) {
	if text, isText := value.(string); isText && significantSpelling.MatchString(strings.TrimSpace(text)) {
		return nil, false
	}
	return parseDecimal(value)
}

func compareTimes(s, t string) (order int, areTimes bool) {
	first, firstErr := time.Parse(time.RFC3339, s)
	second, secondErr := time.Parse(time.RFC3339, t)
	return first.Compare(second), firstErr == nil && secondErr == nil
}

// compareDigitCounts compares the lengths of the first numbers in which two texts differ. It returns 0 if they first
// differ elsewhere.
func compareDigitCounts(s, t string) int {
	const digits = "0123456789"
	common := 0
	for common < min(len(s), len(t)) && s[common] == t[common] {
		common++
	}
	start := len(strings.TrimRight(s[:common], digits))
	count := func(text string) int { return len(text) - start - len(strings.TrimLeft(text[start:], digits)) }
	if count(s) == 0 || count(t) == 0 {
		return 0
	}
	return cmp.Compare(count(s), count(t))
}

// parseDecimal reads a field, a constant or a length. The constant 0.1 is one tenth, not the float64 next to it.
func parseDecimal(value any) (*big.Rat, bool) {
	text := strings.TrimSpace(fmt.Sprint(value))
	if checkText(value) != nil || len(text) > maxNumberLength || !decimal.MatchString(text) {
		return nil, false
	}
	return new(big.Rat).SetString(text)
}

// quoteLongConstants keeps the digits of a compared constant that a float64 would lose.
func quoteLongConstants(call *parse.CommandNode) {
	const float64Digits = 15
	function := call.Args[0].String()
	if comparisons[function] == nil && function != "eq" && function != "ne" {
		return
	}
	for i, arg := range call.Args {
		if n, ok := arg.(*parse.NumberNode); ok && len(n.Text) > float64Digits && decimal.MatchString(n.Text) {
			call.Args[i] = stringNode(n.Pos, n.Text)
		}
	}
}
