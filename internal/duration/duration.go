// Package duration reads the durations that people type in flags, settings and files.
// It imports only the standard library, so every folder may import it.
package duration

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	inWords     = regexp.MustCompile(`^(\d+(?:\.\d+)?)\s*(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?)$`)
	bareNumber  = regexp.MustCompile(`^\d+(\.\d+)?$`)
	splitNumber = regexp.MustCompile(`\d\s+\d`)
	mayBeMonths = regexp.MustCompile(`\d\s*M$`)

	units = map[byte]time.Duration{'s': time.Second, 'm': time.Minute, 'h': time.Hour, 'd': 24 * time.Hour}
)

// Parse reads what [time.ParseDuration] reads, also with spaces and capitals, and a number with a unit
// in words or in days: "1 h", "90 seconds", "2d". A number other than 0 needs a unit.
func Parse(typed string) (time.Duration, error) {
	typed = strings.TrimSpace(typed)
	if mayBeMonths.MatchString(typed) {
		return 0, fmt.Errorf("%q could mean minutes or months: write it like 5m or 30d", typed)
	}
	text := strings.ToLower(typed)
	if d, err := time.ParseDuration(strings.Join(strings.Fields(text), "")); err == nil && !splitNumber.MatchString(text) {
		return d, nil
	}
	if bareNumber.MatchString(text) {
		return 0, fmt.Errorf("%q needs a unit, such as %[2]ss, %[2]sm, %[2]sh or %[2]sd", typed, text)
	}
	parts := inWords.FindStringSubmatch(text)
	if parts == nil {
		return 0, fmt.Errorf("%q is not a duration such as 200ms, 30s, 5m, 1h or 2d", typed)
	}
	number, _ := strconv.ParseFloat(parts[1], 64) // too large a number is infinite
	nanoseconds := number * float64(units[parts[2][0]])
	if nanoseconds >= math.MaxInt64 {
		return 0, fmt.Errorf("%q is too long a duration", typed)
	}
	return time.Duration(nanoseconds), nil
}

// Flag is a duration as the value of a flag: flags.Var((*duration.Flag)(&d), name, usage).
type Flag time.Duration

// Set reads text with [Parse].
func (f *Flag) Set(text string) error {
	d, err := Parse(text)
	if err == nil {
		*f = Flag(d)
	}
	return err
}

// String returns "0" for zero, which the help then does not show as a default.
func (f *Flag) String() string {
	if *f == 0 {
		return "0"
	}
	return time.Duration(*f).String()
}

// Type names the value in the help.
func (*Flag) Type() string { return "duration" }
