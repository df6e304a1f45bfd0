package runner

import (
	"context"

	"mailproof/harness/summary"
	"mailproof/internal/freememory"
)

// These names are for catalogue_test.go, which is outside the package because it imports package scenarios.

const (
	Failpoints      = failpoints
	MarketingPolicy = marketingPolicy
	MaxCustomers    = maxCustomers
	MostMarketing   = mostMarketing
)

var (
	Finding     = finding
	Named       = named
	RunAll      = runAll
	Skipped     = skipped
	VariablesOf = variablesOf
)

func (s Schedule) AllChecks() []string                        { return s.checks() }
func (s Schedule) MemoryProblem(free freememory.Amount) error { return s.memoryProblem(free) }
func (s System) HasShortTimers() bool                         { return s.shortTimers }
func (s System) TicketPrefetch() int                          { return s.ticketPrefetch() }

func (ev Evaluator) WasSkipped(result summary.Scenario, folder string) bool {
	return ev.wasSkipped(result, folder)
}

func (ev Evaluator) EvaluateVariantAgain(dir string, old summary.Scenario) summary.Scenario {
	return ev.evaluateVariantAgain(dir, old)
}

func WhyUnavailable(ctx context.Context, s Scenario, l Launcher) error {
	x := &variantRun{scenario: s, runner: &Runner{Launcher: l}}
	return x.unavailable(ctx)
}
