// Package readiness reports a process that cannot work. No rule on rows can see that, because such a process may store none.
//
// It guarantees that a check that has failed for a minute is shown by [Watch.Current], and is given to the alert webhook
// even if Postgres cannot store it. While Postgres can, all processes together raise one alert for each incident of a
// [Subject]. Otherwise each process posts its own.
package readiness

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
)

// After is how long a check must fail. A start, a restart of a server and an election take less.
const After = time.Minute

// Subject is what a check is about. The checks of one subject share an alert.
type Subject string

const (
	Postgres Subject = "Postgres"
	RabbitMQ Subject = "RabbitMQ"
	Events   Subject = "events" // the bridge, which Kafka or a single event can hold up
)

// Check is one entry in the body of /readyz.
type Check struct {
	Name    string
	Subject Subject
	Ask     func(context.Context) error // nil if the condition is met
	// Needs names the checks without which this one fails too. It is not reported beside them.
	Needs []string
}

// Failure is the checks of one subject that have failed for [After] in one process.
type Failure struct {
	Subject  Subject
	Instance string // such as notifyd-2
	Checks   []string
	Reason   string // of the first check; it may name a user or an address
}

// Summary says what the process cannot do.
func (f Failure) Summary() string {
	if f.Subject == Events {
		return f.Instance + " reads no events"
	}
	return f.Instance + " cannot use " + string(f.Subject)
}

func (f Failure) detail() string {
	return f.Summary() + ". Checks that have failed for a minute: " + strings.Join(f.Checks, ", ") + ". The reason: " + f.Reason
}

// dated is an error that knows since when it holds. It does not continue the streak of an earlier one, so short stalls
// of one partition after the other do not add up.
type dated interface {
	error
	Since() time.Time
}

// streaks has, for the name of each failing check, since when it fails.
type streaks map[string]time.Time

// lasts returns for how long a check has failed, or 0.
func (s streaks) lasts(name string, now time.Time) time.Duration {
	since, fails := s[name]
	if !fails {
		return 0
	}
	return now.Sub(since)
}

// note takes the result of each check, and returns the failures that have lasted.
func (s streaks) note(now time.Time, instance string, checks []Check, results []error) []Failure {
	for i, c := range checks {
		if results[i] == nil {
			delete(s, c.Name)
		} else if s[c.Name].IsZero() {
			s[c.Name] = now
		} else if cause, ok := errors.AsType[dated](results[i]); ok && cause.Since().After(s[c.Name]) {
			s[c.Name] = cause.Since()
		}
	}
	// The check that fails as a result may notice it a look earlier.
	explains := func(name string) bool { return s.lasts(name, now) >= After-2*every }
	var failures []Failure
	for i, c := range checks {
		if results[i] != nil && slices.ContainsFunc(c.Needs, explains) {
			s[c.Name] = now // after the repair of what it needs, it gets a minute to recover
		}
		if s.lasts(c.Name, now) < After {
			continue
		}
		at := slices.IndexFunc(failures, func(f Failure) bool { return f.Subject == c.Subject })
		if at < 0 {
			at = len(failures)
			failures = append(failures, Failure{Subject: c.Subject, Instance: instance, Reason: results[i].Error()})
		}
		failures[at].Checks = append(failures[at].Checks, c.Name)
	}
	return failures
}
