package scenarios

import (
	"time"

	"mailproof/harness/faults"
)

// postgresFaults makes the database unavailable in three ways: the server is killed,
// connections are reset, and connections stall.
func postgresFaults() Scenario {
	const killed, stalled = "postgres-killed", "postgres-stalled"
	s := infraScenario("postgres-faults", "Postgres is killed and restarted; its connections are reset, then they stall",
		killed, "postgres-connections-reset", stalled)
	s.Proves = []string{"A2-03", "A2-10", "M6-10", "OB-02"}
	s.System.Proxies = true
	s.Faults = func(env *Env) []faults.Fault {
		pg := env.Stack.Postgres()
		return env.sequence(
			faults.ServerKilled(killed, pg, outage, faults.PostgresRefuses(pg)),
			faults.ConnectionsReset("Postgres", env.Proxies.Postgres, 4, 500*time.Millisecond),
			// Longer than the readiness waits for an answer.
			faults.Stalled("Postgres", env.Proxies.Postgres, 2*outage, false),
		)
	}
	return s
}
