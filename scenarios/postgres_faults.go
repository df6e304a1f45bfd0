package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// postgresFaults makes the database unavailable in three ways: the server is killed,
// connections are reset, and connections stall.
func postgresFaults() runner.Scenario {
	return runner.Scenario{
		Name:      "postgres-faults",
		Title:     "Postgres is killed and restarted; its connections are reset, then they stall",
		Proves:    []string{"A2-03", "A2-10", "M6-10", "OB-02"},
		Variants:  []runner.Variant{runner.AtLeastOnce()},
		Schedule:  postgresFaultsSchedule,
		Expect:    60 * time.Second,
		Exclusive: true,
	}
}

func postgresFaultsSchedule(v runner.Variant, seed uint64) runner.Schedule {
	return inTurn(v, seed, []runner.Scheduled{
		{Name: "postgres-killed", Lasts: outage},
		{Name: "postgres-connections-reset"},
		{Name: "postgres-stalled", Lasts: 2 * outage}, // longer than the readiness waits for an answer
	})
}
