// Package settings compares the environment of bookingd, notifyd and monolithd with their defaults.
//
// The harness must not import system/, so "make docs" copies the defaults from the services' source
// into defaults.json, and a test of system/platform/envconfig fails if that file is outdated.
package settings

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"mailproof/harness/evidence"
)

//go:embed defaults.json
var defaultsFile []byte

type variable struct {
	Default string `json:"default"`
	Secret  bool   `json:"secret"`
}

var variables = sync.OnceValue(func() (all map[string]variable) {
	if err := json.Unmarshal(defaultsFile, &all); err != nil {
		panic(err) // the file is generated, and every test of this package reads it
	}
	return all
})

var (
	// wiring matches the variables that hold an address, a name or a part of a login. Every installation has its own.
	wiring = regexp.MustCompile(`_(URLS?|ADDR(ESS)?|BROKERS|TOPIC|GROUP|INSTANCE|FROM|TEMPLATES|FILE|USER|SID|API_KEY|HTTP_AUTH|CLIENT_ID|SCOPE)$`)
	// runtimeSettings are read by Go itself, and hold no secret.
	runtimeSettings = regexp.MustCompile(`^(GO(GC|MEMLIMIT|MAXPROCS|DEBUG|TRACEBACK|RACE|COVERDIR)|TZ|WALL_CLOCK_SHIFT)$`)
	// librarySettings are read by libraries of the services, or by special builds.
	librarySettings = regexp.MustCompile(`^(PG[A-Z_]+|SSL_CERT_(FILE|DIR)|(?i:(HTTPS?|NO)_PROXY)|TMPDIR|FAILPOINTS)$`)
)

// hidden stands for the value of a variable that may hold a secret.
const hidden = "***"

// Changed returns the variables of env that differ from their defaults, sorted by name. It leaves out
// addresses, names and credentials.
func Changed(env map[string]string) (changed []evidence.Setting) {
	for _, name := range slices.Sorted(maps.Keys(env)) {
		value := env[name]
		v, known := variables()[name]
		isWiring := wiring.MatchString(name) && value != "off"
		if value == "" || v.Secret || isWiring {
			continue
		}
		setsConstants := name == "FAILPOINTS" && strings.Contains(value, "=set:")
		if !known && !runtimeSettings.MatchString(name) && !setsConstants {
			value = hidden
		}
		if usual := defaultOf(name, env); !equal(value, usual) {
			changed = append(changed, evidence.Setting{Name: name, Value: value, Default: usual})
		}
	}
	return changed
}

// defaultOf also knows the defaults that a service derives from other variables.
func defaultOf(name string, env map[string]string) string {
	declared := variables()[name].Default
	switch name {
	case "NOTIFYD_MAX_ATTEMPTS":
		return strconv.Itoa(1 + len(strings.Split(variables()["NOTIFYD_RETRY_DELAYS"].Default, ",")))
	case "NOTIFYD_TICKET_POLICY", "MONOLITHD_POLICY":
		service, _, _ := strings.Cut(name, "_")
		if env[service+"_TRANSPORT"] == "resend" {
			return "idempotent"
		}
		return "at-least-once"
	case "NOTIFYD_TICKET_CONSUMERS", "NOTIFYD_URGENT_CONSUMERS", "MONOLITHD_WORKERS":
		// Even the default value stops the lane from growing, if it is set.
		return declared + ", growing to " + strconv.Itoa(maxGrownLane)
	}
	return declared
}

func equal(a, b string) bool {
	first, errFirst := time.ParseDuration(a)
	second, errSecond := time.ParseDuration(b)
	if errFirst == nil && errSecond == nil {
		return first == second
	}
	return a == b
}

// Names returns the variables of these services, such as "notifyd".
func Names(services ...string) []string {
	all := slices.Sorted(maps.Keys(variables()))
	return slices.DeleteFunc(all, func(name string) bool {
		service, _, _ := strings.Cut(name, "_")
		return !slices.Contains(services, strings.ToLower(service))
	})
}

// IsRead reports whether one of the services, or a library in it, reads the variable.
func IsRead(name string, services ...string) bool {
	return runtimeSettings.MatchString(name) || librarySettings.MatchString(name) || slices.Contains(Names(services...), name)
}

// The sizes of lanes for which the services have no variable with a default.
const (
	maxGrownLane     = 128
	marketingWorkers = 32
)

// MaxHeld returns [evidence.Final.MaxHeld] for processes with this environment: each lane's maximum, the emails that it
// may claim ahead, and SLOW_SENDS.
func MaxHeld(env map[string]string, monolith bool) map[string]int {
	number := func(name string) int {
		n, _ := strconv.Atoi(cmp.Or(env[name], variables()[name].Default)) // with any other value, the service does not start
		return n
	}
	growing := func(size, maxSize string) int {
		if env[size] != "" {
			return cmp.Or(number(maxSize), number(size))
		}
		return cmp.Or(number(maxSize), maxGrownLane)
	}
	if monolith {
		return map[string]int{"ticket": 2*growing("MONOLITHD_WORKERS", "MONOLITHD_MAX_WORKERS") + number("MONOLITHD_SLOW_SENDS")}
	}
	consumers := number("NOTIFYD_MARKETING_CONSUMERS")
	lanes := map[string]int{
		"ticket":        growing("NOTIFYD_TICKET_CONSUMERS", "NOTIFYD_TICKET_MAX_CONSUMERS"),
		"urgent":        growing("NOTIFYD_URGENT_CONSUMERS", "NOTIFYD_URGENT_MAX_CONSUMERS"),
		"transactional": number("NOTIFYD_TRANSACTIONAL_CONSUMERS"),
		"sms":           number("NOTIFYD_SMS_CONSUMERS"),
		"urgent-sms":    number("NOTIFYD_URGENT_CONSUMERS"),
		"marketing":     cmp.Or(consumers*number("NOTIFYD_MARKETING_PARALLEL"), max(consumers, marketingWorkers)),
	}
	for lane, size := range lanes {
		ahead := size
		if lane == "marketing" && env["NOTIFYD_MARKETING_RATE"] != "0" {
			ahead = size / 4
		}
		lanes[lane] += ahead + number("NOTIFYD_SLOW_SENDS")
	}
	return lanes
}
