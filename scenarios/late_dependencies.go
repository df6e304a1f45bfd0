package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// lateDependencies starts the services before anything that they need.
func lateDependencies() runner.Scenario {
	return runner.Scenario{
		Name:      "late-dependencies",
		Title:     "the services are started before Postgres, RabbitMQ and Kafka",
		Proves:    []string{"A2-03", "A2-10"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Schedule:  lateDependenciesSchedule,
		Expect:    60 * time.Second,
		Exclusive: true,
	}
}

func lateDependenciesSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return inTurn(v, seed, []runner.Scheduled{
		{Name: "started-before-parts"},
	})
}
