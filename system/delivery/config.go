package delivery

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"mailproof/system/contract"
)

// Config is what the statements need to know.
type Config struct {
	// Lease is how long a claim holds a row. It must exceed the sender's
	// deadline plus a margin; the service checks that at start.
	Lease time.Duration
	// ReattemptDelays is the wait after the first, second, … failed try. The last
	// one repeats.
	RetryDelays []time.Duration
	// MaxAttempts is the attempt limit of a new row.
	MaxAttempts int
	// Policies per email type; a missing type is at-most-once.
	Policies map[contract.MailType]Policy
	// Events is the topic of the mail events, which are written into table
	// outbox of the same database; the caller migrates that table and runs its
	// relay. Empty: none are written.
	Events string
	// RequestEvents is the same for requests without a booking.
	RequestEvents string
	// MarketingProvider is what a claim records for a marketing email: see [Row.Provider].
	MarketingProvider string
	// ProviderWebhook says that an email provider reports the emails that it accepts. After an unknown outcome,
	// at-least-once then waits at least for the second retry delay, as it does beside a running reader of Postfix's log.
	ProviderWebhook bool
}

// Validate names everything that is wrong with the configuration.
func (c Config) Validate() error {
	var errs []error
	if c.Lease <= 0 {
		errs = append(errs, fmt.Errorf("lease %s is not above zero", c.Lease))
	}
	if c.MaxAttempts < 1 {
		errs = append(errs, fmt.Errorf("max attempts %d is below 1", c.MaxAttempts))
	}
	if len(c.RetryDelays) == 0 {
		errs = append(errs, errors.New("no retry delay is given: a failed attempt would be repeated at once"))
	}
	for i, d := range c.RetryDelays {
		if d <= 0 {
			errs = append(errs, fmt.Errorf("retry delay %d is %s, not above zero", i+1, d))
		}
	}
	if err := c.ValidateEvents(); err != nil {
		errs = append(errs, err)
	}
	for t, p := range c.Policies {
		if p != Idempotent && p != AtLeastOnce && p != AtMostOnce {
			errs = append(errs, fmt.Errorf("policy %q of %s is not known", p, t))
		}
	}
	return errors.Join(errs...)
}

// typesWith lists the types that have one of the policies.
func (c Config) typesWith(policies ...Policy) []string {
	types := []string{}
	for t, p := range c.Policies {
		if slices.Contains(policies, p) {
			types = append(types, string(t))
		}
	}
	slices.Sort(types)
	return types
}

// Idempotent reports whether a type's mail server deduplicates.
func (c Config) Idempotent(t contract.MailType) bool { return c.Policies[t] == Idempotent }

// policies are the types of email by their policy, as arguments of statements.
type policies struct {
	idempotent, atLeastOnce []string
	resendable              []string // both
}

func (c Config) policies() policies {
	return policies{c.typesWith(Idempotent), c.typesWith(AtLeastOnce), c.typesWith(Idempotent, AtLeastOnce)}
}

// timers are the lease and the retry delays of a [Config].
type timers struct {
	lease       time.Duration
	retryDelays []time.Duration
}

func (c Config) timers() timers { return timers{c.Lease, c.RetryDelays} }
