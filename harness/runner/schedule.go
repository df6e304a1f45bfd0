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
)

// Schedule is everything that a run does. It is complete before the run starts, so it can be
// saved and repeated.
type Schedule struct {
	Seed      uint64 `json:"seed"`                 // of what the faults draw themselves
	Monolith  bool   `json:"monolith,omitempty"`   // runs on monolithd
	Variant   string `json:"variant"`              // policy: at-least-once
	OneSender bool   `json:"one_sender,omitempty"` // one process of each service instead of two
	NoSweeper bool   `json:"no_sweeper,omitempty"` // the sweeper hides lost messages
	Workload
	Campaign
	Faults FaultList `json:"faults"`
	Configuration
	Thresholds
	// Reconcile says where the system looks up emails that are UNKNOWN: [ByLog], [ByList], "postfix-log", or "" for
	// nowhere. If it is set, a mail API also sends webhooks, and no email may stay UNKNOWN.
	Reconcile Reconcile `json:"reconcile,omitempty"`
	// Login lets the system use STARTTLS and a password at an SMTP server.
	Login bool `json:"login,omitempty"`
	// OAuth lets it use a token there: one of [TokenWays], or "".
	OAuth string `json:"oauth,omitempty"`
	// Backup gives the system a second SMTP provider. Faults of the mail server hit only the first.
	Backup bool `json:"backup,omitempty"`
	// OverLimit is what a connection gets that exceeds the limit of connections-scarce: one of [OverLimitWays], or "" for the first.
	OverLimit string `json:"over_limit,omitempty"`
	// WakeUps lets monolithd wake its workers over RabbitMQ.
	WakeUps bool `json:"wake_ups,omitempty"`
	// DefaultSettings runs the services as they ship, instead of with short timers.
	DefaultSettings bool `json:"default_settings,omitempty"`
	// P95Limit is for all tickets that are not cancelled, whatever faults they meet. 0 means 5 s beside
	// a whole campaign, and otherwise no such limit.
	P95Limit Duration `json:"p95_limit,omitzero"`
	// InTurn begins each fault when the one before it has ended, and the system delivers again.
	InTurn bool `json:"in_turn,omitempty"`
	// QuiesceLimit is how long the system may take to become idle after the faults; 0 means 90 s, and more with DefaultSettings.
	QuiesceLimit Duration `json:"quiesce_limit,omitzero"`
	// Minimums make a run invalid that has tested too little.
	Minimums Minimums `json:"minimums,omitzero"`
	// Checks must hold beside those that the schedule gets for its load and its faults.
	Checks []string `json:"checks,omitempty"`

	ignoredFields []string // the warnings about its file
	zeroShares    []int    // the indexes of the faults for which its file says "share": 0
}

// mostMarketing limits the campaign of a schedule: see also [Schedule.CheckMemory].
const mostMarketing = 1_000_000

// problem returns why the schedule cannot be run, or nil.
func (s Schedule) problem() error {
	if _, ok := scheduledVariants()[s.Variant]; !ok {
		return fmt.Errorf("no variant is called %q; there are %s", s.Variant, strings.Join(ScheduledVariants(), ", "))
	}
	if s.Monolith && s.Marketing > 0 {
		return errors.New("monolithd takes no marketing")
	}
	if s.WakeUps && !s.Monolith {
		return errors.New(`wake_ups needs "monolith": the pipeline always has RabbitMQ`)
	}
	if s.Backup && (s.HTTP() || s.Faults.Needs(faults.NeedsDesk)) {
		return errors.New("backup needs an SMTP variant, and no fault in which an operator acts: operators see only the primary's emails")
	}
	err := cmp.Or(
		s.customersProblem(), s.campaignProblem(), s.reconcileProblem(), s.ownMessagesProblem(s.Monolith), s.loginProblem(),
		s.stepsProblem(s.Monolith), s.sharingProblem(), s.thresholdsProblem(s.Monolith), s.configurationProblem(), s.overLimitProblem(),
		s.turnsProblem(), s.loadProblem(s.Monolith), s.Minimums.problem(s.Faults), s.checksProblem(),
	)
	if err != nil {
		return err
	}
	if s.QuiesceLimit < 0 {
		return fmt.Errorf("quiesce_limit is %s, and must be positive", s.QuiesceLimit.D())
	}
	if s.Marketing < 0 || s.Marketing > mostMarketing {
		return fmt.Errorf("marketing is %d, and must be from 0 to %d", s.Marketing, mostMarketing)
	}
	for i, f := range s.Faults {
		if f.Share < 0 || f.Share > 1 {
			return fmt.Errorf("fault %d (%s): share is %g, and must be from 0 to 1", i+1, f.Name, f.Share)
		}
		if err := s.faultProblem(f); err != nil {
			return err
		}
		if err := cmp.Or(s.Faults.nestingProblem(i), s.progressProblem(f), s.queueProblem(f), f.delayProblem(), f.timesProblem(), f.stagesProblem(), f.placementProblem(), f.connectionsProblem()); err != nil {
			return fmt.Errorf("fault %d (%s): %w", i+1, f.Name, err)
		}
		if f.lastsThroughout() && slices.ContainsFunc(s.Faults[:i], func(earlier Scheduled) bool { return earlier.Name == f.Name && earlier.lastsThroughout() }) {
			return fmt.Errorf("fault %d (%s): it lasts throughout the run, so list it once", i+1, f.Name)
		}
		if f.When != "" && !slices.Contains(States(s.Monolith), f.When) {
			return fmt.Errorf("no email is ever %q; there are %s", f.When, strings.Join(States(s.Monolith), ", "))
		}
	}
	return nil
}

// HTTP reports that the emails go to a mail API, and not to an SMTP server.
func (s Schedule) HTTP() bool { return strings.HasSuffix(s.Variant, "-http") }

// Allows reports whether the fault works with the schedule's kind of mail server.
func (s Schedule) Allows(fault string) bool {
	if s.HTTP() {
		return !FaultNeeds(fault, faults.NeedsSMTP)
	}
	return !FaultNeeds(fault, faults.NeedsHTTP)
}

func scheduledVariants() map[string]Variant {
	all := map[string]Variant{}
	for _, v := range []Variant{AtLeastOnce(), AtMostOnce(), Idempotent(), IdempotentHTTP(), AtMostOnceHTTP(), DefaultPolicies()} {
		all[v.Name()] = v
	}
	return all
}

// ScheduledVariants returns the names of the variants that a [Schedule] can have.
func ScheduledVariants() []string { return slices.Sorted(maps.Keys(scheduledVariants())) }

// Scenario returns the scenario that runs the schedule.
func (s Schedule) Scenario(name string) (Scenario, error) {
	if err := s.problem(); err != nil {
		return Scenario{}, fmt.Errorf("schedule: %w", err)
	}
	s = s.withCampaign().WithSeed(s.Seed)
	return Scenario{
		Name: name, Title: s.String(), Variants: []Variant{scheduledVariants()[s.Variant]},
		Setup:     func(Variant, uint64) Setup { return s.setup() },
		Expect:    s.expect(),
		Alone:     s.WholeCampaign || s.keepsFloodWaiting(),
		Exclusive: s.Faults.Exclusive(),
	}, nil
}

// expect is the schedule's [Scenario.Expect].
func (s Schedule) expect() time.Duration {
	if s.keepsFloodWaiting() {
		return FloodTakes
	}
	takes := 40*time.Second + s.RelayWait()
	if s.DefaultSettings {
		takes += s.system().Lease
	}
	if s.WholeCampaign {
		takes += time.Duration(s.Marketing) * time.Second / usualCampaignRate
	}
	return takes
}

// String describes the schedule in one line.
func (s Schedule) String() string {
	words := []string{s.describeCustomers()}
	if len(s.Notifications) > 0 {
		words = append(words, fmt.Sprintf("%d notifications", len(s.Notifications)))
	}
	if s.Marketing > 0 {
		words = append(words, fmt.Sprintf("%d marketing emails", s.Marketing))
	}
	if s.Attempts > 0 {
		words = append(words, fmt.Sprintf("attempts limited to %d", s.Attempts))
	}
	if s.SharedAddresses {
		words = append(words, "shared addresses")
	}
	if s.InTurn {
		words = append(words, "faults in turn")
	}
	for _, f := range s.Faults {
		words = append(words, f.String())
	}
	return strings.Join(words, "; ")
}
