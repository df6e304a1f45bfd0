// Package erlangvm has the settings of RabbitMQ nodes that share one machine, as processes or in containers.
package erlangvm

import (
	"fmt"

	"mailproof/harness/infra/proctime"
)

// Unbound is the value of RABBITMQ_SCHEDULER_BIND_TYPE. Bound, the first schedulers of all nodes share one core.
const Unbound = "u"

// Schedulers returns the flags that give a node a third of the cores. By default each takes all, and their threads
// spend much of their time waking each other.
func Schedulers() string {
	return fmt.Sprintf("+S %[1]d:%[1]d +SDcpu %[1]d:%[1]d +SDio %[2]d", max(1, proctime.Cores()/3), max(4, proctime.Cores()))
}
