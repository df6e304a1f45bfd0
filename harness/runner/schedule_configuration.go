package runner

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/internal/spelling"
)

const (
	// UsualAttempts is the default of [Configuration.Attempts]: one more than there are retry delays.
	UsualAttempts = 4
	// maxAttempts is its highest value. Each further attempt repeats the longest delay.
	maxAttempts = 100

	// The limits of the other fields of a [Configuration].
	minRetryDelay, maxRetryDelay = time.Second, 10 * time.Minute
	maxSendDeadline              = 30 * time.Second
	minSenders, maxSenders       = 2, 4
	maxServiceTime               = time.Second
)

// Configuration is the part of a [Schedule] that changes how the services and the mail server work.
type Configuration struct {
	// Attempts is how many an email gets, up to [maxAttempts]. 0 means [UsualAttempts], or the default with DefaultSettings.
	Attempts int `json:"attempts,omitempty"`
	// Settings are names of [Settings].
	Settings []string `json:"settings,omitempty"`
	// RetryDelays replace those of [FastSystem]. Attempts then defaults to the number of delays plus one.
	RetryDelays []Duration `json:"retry_delays,omitempty"`
	// SendDeadline replaces that of [FastSystem] with a longer one. The lease and the sweeper's grace grow with it.
	SendDeadline Duration `json:"send_deadline,omitzero"`
	// Senders is the number of processes that send; 0 means two, or one with [Schedule.OneSender].
	Senders int `json:"senders,omitempty"`
	// ServiceTime is how long the mail server works on each email.
	ServiceTime Duration `json:"service_time,omitzero"`
}

// Setting switches the services to a code path that their defaults do not take.
type Setting struct {
	Name      string
	text      string
	variables map[string]string
}

// MarketingAtLeastOnce is the [Setting] that only a schedule with marketing notices.
const MarketingAtLeastOnce = "marketing-at-least-once"

// Settings returns those that a schedule can have. No schedule reaches their limits, so they excuse nothing.
func Settings(monolith bool) []Setting {
	all := []Setting{
		{"fixed-workers", "the lanes do not grow in a burst", map[string]string{
			"NOTIFYD_TICKET_CONSUMERS": "8", "NOTIFYD_URGENT_CONSUMERS": "4", "MONOLITHD_WORKERS": "8",
		}},
		{"stated-rate", "the processes share a rate for each provider", map[string]string{
			"NOTIFYD_PROVIDER_RATE": "1000", "NOTIFYD_TWILIO_RATE": "1000", "MONOLITHD_PROVIDER_RATE": "1000",
		}},
		{"daily-limits", "emails and SMS are counted against daily limits", map[string]string{
			"NOTIFYD_PROVIDER_DAILY_QUOTA": "10000000", "NOTIFYD_SMS_DAILY_CAP": "1000000", "NOTIFYD_SMS_DAILY_CAP_PER_RECIPIENT": "100",
		}},
		{MarketingAtLeastOnce, "a marketing email with an unknown outcome is sent again; only over SMTP", map[string]string{marketingPolicy: "at-least-once"}},
		{"own-unsubscribe-key", "unsubscribe links are signed with a key that is not in the database", map[string]string{
			"NOTIFYD_UNSUBSCRIBE_KEY": "mailproof-harness-unsubscribe-key",
		}},
		{"debug-log", "the services write every log line", map[string]string{
			"NOTIFYD_LOG_LEVEL": "DEBUG", "BOOKINGD_LOG_LEVEL": "DEBUG", "MONOLITHD_LOG_LEVEL": "DEBUG",
		}},
	}
	for _, setting := range all {
		maps.DeleteFunc(setting.variables, func(name, _ string) bool { return strings.HasPrefix(name, "MONOLITHD_") != monolith })
	}
	return slices.DeleteFunc(all, func(setting Setting) bool { return len(setting.variables) == 0 })
}

// AllowsSetting reports whether the setting works with the schedule's kind of mail server.
func (s Schedule) AllowsSetting(name string) bool { return name != MarketingAtLeastOnce || !s.HTTP() }

func (s Schedule) configurationProblem() error {
	isConfigured := s.Attempts != 0 || s.SharedAddresses || len(s.Settings) > 0
	if isConfigured && (s.WholeCampaign || s.BehindMarketing) {
		return errors.New("whole_campaign and behind_marketing exclude attempts, shared_addresses and settings, because their checks assume the usual configuration")
	}
	if err := cmp.Or(s.rangesProblem(), s.overriddenProblem()); err != nil {
		return err
	}
	if s.DefaultSettings && s.Attempts > UsualAttempts {
		return fmt.Errorf("attempts is %d, and with default_settings must be from 1 to %d", s.Attempts, UsualAttempts)
	}
	for _, f := range s.Faults {
		if s.SharedAddresses && FaultNeeds(f.Name, faults.NeedsOwnAddress) {
			return fmt.Errorf("the fault %s cannot run with shared_addresses, because the checks attribute its replies by the recipient", f.Name)
		}
	}
	var names []string
	for _, setting := range Settings(s.Monolith) {
		names = append(names, setting.Name)
	}
	for _, name := range s.Settings {
		if !slices.Contains(names, name) {
			return fmt.Errorf("settings has no %q%s (for this system, there are %s)", name, spelling.Suggest(name, slices.Values(names)), strings.Join(names, ", "))
		}
		if !s.AllowsSetting(name) {
			return fmt.Errorf("the setting %s needs an SMTP variant: notifyd refuses that policy for the mail API", name)
		}
	}
	return nil
}

func (c Configuration) rangesProblem() error {
	shortest := FastSystem().SendDeadline
	switch deadline := c.SendDeadline.D(); {
	case c.Attempts < 0 || c.Attempts > maxAttempts:
		return fmt.Errorf("attempts is %d, and must be from 1 to %d", c.Attempts, maxAttempts)
	case len(c.RetryDelays) >= maxAttempts:
		return fmt.Errorf("retry_delays has %d entries, and may have %d", len(c.RetryDelays), maxAttempts-1)
	case deadline != 0 && (deadline < shortest || deadline > maxSendDeadline):
		return fmt.Errorf("send_deadline is %s, and must be from %s to %s", deadline, shortest, maxSendDeadline)
	case c.Senders != 0 && (c.Senders < minSenders || c.Senders > maxSenders):
		return fmt.Errorf(`senders is %d, and must be from %d to %d; for one, there is "one_sender"`, c.Senders, minSenders, maxSenders)
	case c.ServiceTime < 0 || c.ServiceTime.D() > maxServiceTime:
		return fmt.Errorf("service_time is %s, and must be from 0s to %s", c.ServiceTime.D(), maxServiceTime)
	}
	if !slices.IsSorted(c.RetryDelays) {
		return errors.New("retry_delays has a delay that is shorter than the one before it")
	}
	for _, delay := range c.RetryDelays {
		if d := delay.D(); d < minRetryDelay || d > maxRetryDelay || d%time.Second != 0 {
			return fmt.Errorf("retry_delays has %s, and each must be whole seconds from %s to %s", d, minRetryDelay, maxRetryDelay)
		}
	}
	return nil
}

// overriddenProblem finds a field of the configuration whose value another field or a fault would replace.
func (s Schedule) overriddenProblem() error {
	hasTimers := len(s.RetryDelays) > 0 || s.SendDeadline != 0
	switch {
	case hasTimers && s.DefaultSettings:
		return errors.New("default_settings excludes retry_delays and send_deadline")
	case s.Senders != 0 && s.OneSender:
		return errors.New("one_sender and senders both say how many processes send: choose one")
	case s.BehindMarketing && (s.SendDeadline != 0 || s.ServiceTime != 0 || s.Senders != 0):
		return errors.New("behind_marketing excludes send_deadline, service_time and senders, because it sizes the mail server for its own")
	case s.SendDeadline != 0 && s.Faults.has(faults.PausedName):
		return fmt.Errorf("the fault %s excludes send_deadline: it needs a lease of %s", faults.PausedName, shortLease)
	}
	return nil
}

// delayProblem says why the fault cannot have its delay.
func (f Scheduled) delayProblem() error {
	if f.Delay != 0 && !FaultNeeds(f.Name, faults.NeedsDelay) {
		takers := slices.DeleteFunc(ScheduledFaults(false), func(name string) bool { return !FaultNeeds(name, faults.NeedsDelay) })
		return fmt.Errorf("only %s take a delay", strings.Join(takers, ", "))
	}
	return nil
}

// withConfiguration configures the system. The checks read the attempts and the timers from system too.
func (c Configuration) withConfiguration(system *System) {
	system.ServiceTime = c.ServiceTime.D()
	system.MailServices = cmp.Or(c.Senders, system.MailServices)
	if c.SendDeadline != 0 {
		*system = system.WithSendDeadline(c.SendDeadline.D())
	}
	if len(c.RetryDelays) > 0 {
		system.RetryDelays = nil
		for _, delay := range c.RetryDelays {
			system.RetryDelays = append(system.RetryDelays, delay.D())
		}
	}
	if attempts := c.attempts(); attempts > 0 {
		system.MaxAttempts = attempts
		for len(system.RetryDelays) < attempts-1 {
			system.RetryDelays = append(system.RetryDelays, slices.Max(system.RetryDelays))
		}
		delete(system.Env, "NOTIFYD_MAX_ATTEMPTS") // default_settings has emptied both
		delete(system.Env, "MONOLITHD_MAX_ATTEMPTS")
	}
	for _, setting := range Settings(system.Monolith) {
		if slices.Contains(c.Settings, setting.Name) {
			maps.Copy(system.Env, setting.variables)
		}
	}
}

// attempts is [Configuration.Attempts], or what the retry delays make its default.
func (c Configuration) attempts() int {
	if c.Attempts == 0 && len(c.RetryDelays) > 0 {
		return len(c.RetryDelays) + 1
	}
	return c.Attempts
}

// hasFewAttempts reports that a few kills or lost replies can use up the attempts of an email.
func (c Configuration) hasFewAttempts() bool { return c.attempts() > 0 && c.attempts() < UsualAttempts }

// WithOwnAddresses returns the schedule in which no customer has the address of an earlier one.
func (s Schedule) WithOwnAddresses() Schedule {
	s.SharedAddresses = false
	s.Customers = slices.Clone(s.Customers)
	taken := map[string]bool{}
	for i, b := range s.Customers {
		address := strings.ToLower(b.Recipient)
		if taken[address] {
			s.Customers[i].Recipient = fmt.Sprintf("own-address-%d@customers.test", i+1)
		}
		taken[address] = true
	}
	return s
}
