package scenarios

import (
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// postgresFaults makes the database unavailable in three ways: the server is killed,
// connections are reset, and connections stall.
func postgresFaults() runner.Scenario {
	const killed, reset, stalled = "postgres-killed", "postgres-connections-reset", "postgres-stalled"
	s := infraScenario("postgres-faults", "Postgres is killed and restarted; its connections are reset, then they stall",
		killed, reset, stalled)
	s.Proves = []string{"A2-03", "A2-10", "M6-10", "OB-02"}
	s.System.Proxies = true
	s.Faults = func(env *runner.Env) []faults.Fault {
		return outagesInTurn(env,
			env.Outage(killed, usual), env.Outage(reset, usual),
			env.Outage(stalled, faults.Params{Lasts: 2 * outage}), // longer than the readiness waits for an answer
		)
	}
	return s
}
