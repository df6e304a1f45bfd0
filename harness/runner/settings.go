package runner

import (
	"maps"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/targets/settings"
)

// addSettings notes how the processes were really configured, whoever chose that: the scenario, the
// harness or the command line.
func (env *Env) addSettings(final *evidence.Final) {
	if env.Parts.Services == nil {
		return
	}
	variables := map[string]string{}
	for _, p := range env.Target.Processes() {
		for _, assignment := range env.Parts.Services.Environment(p.Name()) {
			name, value, _ := strings.Cut(assignment, "=")
			if env.System.Monolith || !strings.HasPrefix(name, "MONOLITHD_") {
				variables[name] = value
			}
		}
	}
	final.Settings = settings.Changed(variables)
	final.MaxHeld = settings.MaxHeld(variables, env.System.Monolith)
}

// NotifydDefaults is notifyd as it ships. The fields only tell the checks what its defaults are.
func NotifydDefaults() System {
	s := System{
		SendDeadline: 30 * time.Second, ReplyDeadline: 10 * time.Minute, Lease: 45 * time.Second, SweepGrace: 5 * time.Minute,
		MaxAttempts: 4, RetryDelays: []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute}, ServiceTime: providerTime,
		Env: unset("NOTIFYD_", "LEASE_MARGIN", "SWEEPER_GRACE", "TICKET_PREFETCH", "KAFKA_SESSION_TIMEOUT", "STALE_AFTER"),
	}
	maps.Copy(s.Env, unset("BOOKINGD_", "MAIL_EVENTS_SESSION_TIMEOUT"))
	maps.Copy(s.Env, unset("NOTIFYD_", retryVariables...))
	return s
}

// ticketSweepGrace is the sweeper's grace in every lane but marketing. A grace that is set holds for all lanes.
func (s System) ticketSweepGrace() time.Duration {
	const systemDefault = 8 * time.Second
	value, isOverridden := s.Env["NOTIFYD_SWEEPER_GRACE"]
	isUnset := isOverridden && value == ""
	if isUnset || s.SweepGrace == 0 {
		return systemDefault
	}
	return s.SweepGrace
}

// MonolithdDefaults is the same for monolithd.
func MonolithdDefaults() System {
	s := NotifydDefaults()
	s.Monolith, s.Lease, s.MaxAttempts, s.RetryDelays = true, time.Minute, 5, append(s.RetryDelays, 15*time.Minute)
	s.Env = unset("MONOLITHD_", retryVariables...)
	return s
}

// retryVariables are what the fields of a [System] would set in both programs.
var retryVariables = []string{"SEND_DEADLINE", "DOT_TIMEOUT", "LEASE", "MAX_ATTEMPTS", "RETRY_DELAYS"}

// unset returns empty variables, for which a program takes its defaults.
func unset(prefix string, names ...string) map[string]string {
	env := map[string]string{}
	for _, name := range names {
		env[prefix+name] = ""
	}
	return env
}
