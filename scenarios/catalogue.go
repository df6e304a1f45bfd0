package scenarios

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/spelling"
)

// Draw is how scenarios are drawn from command-line options.
type Draw struct {
	// RealDelays uses 10s, 1m, 5m where the requirements name them.
	RealDelays bool
	// CrashCell chooses cells of the crash table; nil means all.
	CrashCell func(policy string, p CrashPoint, act string) bool
}

// All is every scenario, in the order in which they are run.
func All(d Draw) []runner.Scenario {
	return append(slices.Concat([]runner.Scenario{
		wholeFlood(),
		idempotentAPI(),
		lostReply(),
		reconcileLog(),
		reconcilePostfixLog(),
		reconcileWebhook(),
		changed(killMidSend(), withLateSMS),
		duplicateEvents(),
		withSMS(smtpRejectsAll(d), 12, responses.FailsAlwaysNumber),
		smtpRefusesConnections(),
		expiredLease(),
		pausedAfterClaim(),
		cancelRaces(),
		withSMS(permanentErrors(), 10, responses.InvalidNumber, responses.OptedOutNumber, responses.FailsOnceNumber, responses.FailsAlwaysNumber, responses.AcceptedNumber),
		mailServerDown(),
		providerFailover(runner.Idempotent(), runner.AtMostOnce(), runner.AtLeastOnce()),
		failoverTime("failover-refused", "the primary provider refuses connections, and single emails must reach the backup in time", "mail-server-down", scenariocheck.FailoverLimit),
		failoverTime("failover-silent", "the primary provider is silent, and single emails must reach the backup in time", faults.ProviderSilentName, scenariocheck.SilentLimit),
		stalledDomain(),
		refusedCountry(),
		dlqReplay(),
		marketingFlood(),
		campaignIntake(),
		ownMessages(),
		experiments(),
		queueLeaderLost(),
		rabbitMQFaults(),
		kafkaFaults(),
		postgresFaults(),
		smtpBounces(),
		lostCommitReply(),
		shutdown(),
		lateDependencies(),
		crashSample(),
		malformedEvents(),
		brokerOutage(),
		offsetReset(),
		upgrade(),
		recovery(),
		handover(),
		cancelInOutage(),
		eventBacklog(),
		RandomInput(0),
	}, providerLimits(), onMonolith(), kept()), crashes(d)...)
}

// Ordered names the variants of the ordered experiment, which is what the requirements ask for. "make chaos QUICK=1"
// runs only these.
func Ordered() []string {
	return []string{wholeFloodName + "/" + runner.DefaultPolicies().Name(), idempotentAPIName, "duplicate-events", "cancel-races"}
}

// ShortOf names the scenarios and variants of "make chaos": the ordered experiment, T6.2 to T6.5 and T6.8, and those that
// find defects which no other scenario finds. The groups of the search have the faults of the others. They also kill
// workers under at-most-once, and lose replies under each policy.
func ShortOf(seed uint64) []string {
	failover := []string{"idempotent", "at-most-once", "at-least-once"}[seed%3]
	return append(Ordered(),
		"kill-mid-send/at-least-once", "smtp-rejects-all", "permanent-errors", "queue-leader-lost", "dlq-replay",
		"mail-server-down", "provider-limits-short", "provider-failover/"+failover,
	)
}

// Short names the scenarios of which "make chaos" runs a variant.
func Short() []string {
	names := ShortOf(0)
	for i, name := range names {
		names[i], _, _ = strings.Cut(name, "/")
	}
	return slices.Compact(names)
}

// Select returns what names asks for, in the order of All: scenarios, variants
// ("kill-mid-send/at-most-once"), experiments ("lab-flag"), or the scenario of an acceptance
// criterion ("ac5"). No names means all that are not on demand.
func Select(all []runner.Scenario, names []string) ([]runner.Scenario, error) {
	if len(names) == 0 {
		return slices.DeleteFunc(slices.Clone(all), func(s runner.Scenario) bool { return s.OnDemand }), nil
	}
	names = withoutAliases(names)
	wanted := map[string][]string{} // scenario → policies, empty: every one
	var chosenExperiments []string
	for _, n := range names {
		if isExperiment(n) {
			chosenExperiments = append(chosenExperiments, n)
			if _, whole := wanted[experimentsName]; !whole {
				wanted[experimentsName] = nil
			}
			continue
		}
		if n == experimentsName {
			chosenExperiments = experimentNames()
		}
		name, policy, narrowed := strings.Cut(n, "/")
		i := slices.IndexFunc(all, func(s runner.Scenario) bool { return s.Name == name })
		if i < 0 {
			return nil, unknownScenario(n, all)
		}
		if !narrowed {
			wanted[name] = nil
			continue
		}
		if !slices.ContainsFunc(all[i].Variants, func(v runner.Variant) bool { return v.Name() == policy }) {
			return nil, fmt.Errorf("scenario %s has no variant %q; it has %s", name, policy, strings.Join(policies(all[i]), ", "))
		}
		if have, seen := wanted[name]; !seen || have != nil {
			wanted[name] = append(have, policy)
		}
	}
	var chosen []runner.Scenario
	for _, s := range all {
		keep, ok := wanted[s.Name]
		if !ok {
			continue
		}
		if s.Name == experimentsName && len(chosenExperiments) > 0 {
			s = experiments(chosenExperiments...)
		}
		if keep != nil {
			s.Variants = slices.DeleteFunc(slices.Clone(s.Variants), func(v runner.Variant) bool { return !slices.Contains(keep, v.Name()) })
		}
		chosen = append(chosen, s)
	}
	return chosen, nil
}

func unknownScenario(given string, all []runner.Scenario) error {
	if strings.HasPrefix(filepath.Ext(given), ".json") {
		return fmt.Errorf("no scenario is called %q; to run a file, use --schedule", given)
	}
	name, _, _ := strings.Cut(given, "/")
	return fmt.Errorf("no scenario is called %q%s (chaos --list shows all)", name, spelling.Suggest(name, slices.Values(list(all))))
}

// requirementIDs name their scenarios on the command line.
var requirementIDs = map[string]string{
	"t6.1": "duplicate-events", "t6.2": "kill-mid-send", "t6.3": "smtp-rejects-all", "t6.4": "permanent-errors",
	"t6.5": "queue-leader-lost", "t6.6": "marketing-flood", "t6.7": "lost-reply", "t6.8": "dlq-replay",
	"case-2": "broker-outage", "case-3": "offset-reset",
}

func withoutAliases(names []string) []string {
	var plain []string
	for _, n := range names {
		name, policy, _ := strings.Cut(n, "/")
		if scenario, ok := requirementIDs[strings.ToLower(name)]; ok {
			n = strings.TrimSuffix(scenario+"/"+policy, "/")
		}
		if criteria, err := ChooseCriteria(Criteria(), []string{n}); err == nil {
			plain = append(plain, criteria[0].names()...)
			continue
		}
		plain = append(plain, n)
	}
	return plain
}

func list(all []runner.Scenario) []string {
	names := make([]string, len(all))
	for i, s := range all {
		names[i] = s.Name
	}
	return names
}

func policies(s runner.Scenario) []string {
	names := make([]string, len(s.Variants))
	for i, v := range s.Variants {
		names[i] = v.Name()
	}
	return names
}

// monolithPrefix begins the names of the scenarios that run on monolithd.
const monolithPrefix = "mono-"

// keptSchedules have each found a defect, or catch a mutant.
//
//go:embed testdata/schedules
var keptSchedules embed.FS

// kept returns the scenarios of these schedules.
func kept() (all []runner.Scenario) {
	files, err := fs.Glob(keptSchedules, "testdata/schedules/*.json")
	for _, file := range files {
		body, reading := keptSchedules.ReadFile(file)
		schedule, loading := runner.ParseSchedule(file, body)
		scenario, drawing := schedule.Scenario("schedule-" + strings.TrimSuffix(path.Base(file), ".json"))
		all, err = append(all, scenario), errors.Join(err, reading, loading, drawing)
	}
	if err != nil {
		panic(err) // a test reads every file
	}
	return all
}

// NewEvaluator returns the evaluator for saved runs of the catalogue's scenarios.
func NewEvaluator() runner.Evaluator {
	return runner.Evaluator{Scenarios: All(Draw{})}
}

// changed returns a scenario whose schedules have a change.
func changed(s runner.Scenario, change func(*runner.Schedule)) runner.Scenario {
	draw := s.Schedule
	s.Schedule = func(v runner.Variant, seed uint64) runner.Schedule {
		schedule := draw(v, seed)
		change(&schedule)
		return schedule
	}
	return s
}
