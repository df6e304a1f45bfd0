package runner

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/faults"
	"mailproof/internal/spelling"
)

const (
	// UsualAttempts is the default of [Configuration.Attempts]: one more than there are retry delays.
	UsualAttempts = 4
	// maxAttempts is its highest value. Each further attempt repeats the longest delay.
	maxAttempts = 100
)

// Configuration is the part of a [Schedule] that changes how the services and the mail server work.
type Configuration struct {
	// Attempts is how many an email gets, up to [maxAttempts]. 0 means [UsualAttempts], or the default with DefaultSettings.
	Attempts int `json:"attempts,omitempty"`
	// Settings are names of [Settings].
	Settings []string `json:"settings,omitempty"`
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
	if s.Attempts < 0 || s.Attempts > maxAttempts {
		return fmt.Errorf("attempts is %d, and must be from 1 to %d", s.Attempts, maxAttempts)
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

// delayProblem says why the fault cannot have its delay.
func (f Scheduled) delayProblem() error {
	if f.Delay != 0 && !FaultNeeds(f.Name, faults.NeedsDelay) {
		takers := slices.DeleteFunc(ScheduledFaults(false), func(name string) bool { return !FaultNeeds(name, faults.NeedsDelay) })
		return fmt.Errorf("only %s take a delay", strings.Join(takers, ", "))
	}
	return nil
}

// withConfiguration gives the system the schedule's attempts and settings. The checks read the attempts from system too.
func (c Configuration) withConfiguration(system *System) {
	if c.Attempts > 0 {
		system.MaxAttempts = c.Attempts
		for len(system.RetryDelays) < c.Attempts-1 {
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

// hasFewAttempts reports that a few kills or lost replies can use up the attempts of an email.
func (c Configuration) hasFewAttempts() bool { return c.Attempts > 0 && c.Attempts < UsualAttempts }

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
