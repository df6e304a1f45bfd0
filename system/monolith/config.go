package monolith

import (
	"fmt"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/platform/envconfig"
	"mailproof/system/wiring"
)

// Prefix starts the name of each variable.
const Prefix = "MONOLITHD_"

// Config of one monolithd process. Durations are written as Go writes them: 200ms, 10s, 1m.
type Config struct {
	wiring.Settings

	Workers    int             `env:"WORKERS" envDefault:"8" doc:"emails sent in parallel; if it is set, the number grows only with MAX_WORKERS"`
	MaxWorkers int             `env:"MAX_WORKERS" envDefault:"0" zero:"allowed" doc:"emails sent in parallel in a burst: 32 of them at once, more while the mail server is the bottleneck; 0 means 128, or WORKERS if that is set"`
	Policy     delivery.Policy `env:"POLICY" doc:"when the outcome of an attempt is unknown: idempotent, at-least-once or at-most-once; empty: idempotent over Resend, else at-least-once"`

	Poll  time.Duration `env:"POLL" envDefault:"1s" doc:"how often idle workers look without a wake-up: for retries, lost wake-ups, and emails whose worker died"`
	Sweep time.Duration `env:"SWEEP" envDefault:"1m" doc:"how often to look for emails that no worker may send, and for missing alerts"`
}

// Load reads the environment, or vars if not nil. The error names every variable that is
// missing or wrong.
func Load(vars map[string]string) (Config, error) {
	vars = envconfig.Copy(vars)
	c, problems := readConfig(vars)
	return c, envconfig.Join(Prefix, append(problems, c.MissingToRun(vars)...))
}

// LoadForCommand is [Load] for a command that sends no email and serves no route.
func LoadForCommand() (Config, error) {
	c, problems := readConfig(envconfig.Copy(nil))
	return c, envconfig.Join(Prefix, problems)
}

// LoadForMigration needs only the database, so that a test of an application can prepare one.
func LoadForMigration() (Config, error) {
	c, problems := envconfig.Read[Config](Prefix, envconfig.Copy(nil))
	return c, envconfig.Join(Prefix, problems)
}

func readConfig(vars map[string]string) (Config, []error) {
	c, problems := envconfig.Read[Config](Prefix, vars)
	c.Program = wiring.Monolithd
	if c.Policy == "" {
		c.Policy = c.DefaultPolicy()
	}
	if len(problems) == 0 {
		if c.MaxWorkers == 0 {
			c.MaxWorkers = defaultMaxWorkers(c.Workers, vars)
		}
		problems = c.problems()
	}
	problems = append(problems, c.Missing()...)
	if len(problems) == 0 {
		if err := c.CheckSending(); err != nil {
			problems = append(problems, err)
		}
	}
	return c, problems
}

// defaultMaxWorkers keeps the number that an operator has set: it may be all that the provider allows.
func defaultMaxWorkers(workers int, vars map[string]string) int {
	if vars[Prefix+"WORKERS"] != "" {
		return workers
	}
	return defaultGrowth
}

const defaultGrowth = 128

func (c Config) problems() []error {
	out := envconfig.AboveZero(Prefix, c)
	bad := func(wrong bool, format string, args ...any) {
		if wrong {
			out = append(out, fmt.Errorf(Prefix+format, args...))
		}
	}
	// TRAP-1-3: a lease that a send outlives gives the email to a second worker.
	bad(c.SendDeadline*4/3 > c.Lease, "LEASE: is %s, must be longer than SEND_DEADLINE (%s) by a third at least", c.Lease, c.SendDeadline)
	limit := max(c.Workers, 1000)
	bad(c.MaxWorkers < c.Workers || c.MaxWorkers > limit, "MAX_WORKERS: is %d, must be from WORKERS = %d to %d", c.MaxWorkers, c.Workers, limit)
	bad(c.Pool == 1, "POOL: must be at least 2")
	err := c.delivery().Validate()
	bad(err != nil, "RETRY_DELAYS, MAX_ATTEMPTS, POLICY: %w", err)
	return append(out, c.Problems(map[string]delivery.Policy{"POLICY": c.Policy})...)
}
