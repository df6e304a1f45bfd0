package scenarios

import (
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// lateDependencies starts the services before anything that they need.
func lateDependencies() runner.Scenario {
	const before = "started-before-parts"
	s := infraScenario("late-dependencies", "the services are started before Postgres, RabbitMQ and Kafka", before)
	s.Proves = []string{"A2-03", "A2-10"}
	s.Faults = func(env *runner.Env) []faults.Fault {
		var all []faults.Stoppable
		for _, p := range env.Target.Processes() {
			stoppable := stoppableProcess(env, p.Name())
			if stoppable == nil {
				return impossibleFaults(env, s.FaultNames, "the target's processes cannot be asked to end")
			}
			all = append(all, stoppable)
		}
		return outagesInTurn(env, faults.StartedBefore(env.Stack, all, env.Unready, func(process string) []string {
			if strings.HasPrefix(process, scenariocheck.MailService) {
				return []string{"database", "RabbitMQ", "Kafka"}
			}
			return []string{"database"} // the outbox waits for the rest
		}))
	}
	return s
}
