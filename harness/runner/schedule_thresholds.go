package runner

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/internal/spelling"
)

// Thresholds is the part of a [Schedule] that lowers timers and batch sizes of bookingd and notifyd, so that a short
// outage and few customers cross them. docs/harness/write-a-scenario.md lists their names.
type Thresholds struct {
	Timers     map[string]Duration `json:"timers,omitempty"`
	BatchSizes map[string]int      `json:"batch_sizes,omitempty"`
}

// threshold is a timer or a batch size of the services that a schedule may lower.
type threshold[T int | time.Duration] struct {
	name, text string
	// variable is its setting; "" for a constant, which only the build with crash points reads, under name.
	variable string
	// A search draws from least to small. A schedule may have any value from least to shipped.
	least, small, shipped T
}

// failpoints is the variable of the services that sets their constants.
const failpoints = "FAILPOINTS"

const relayDeliveryTimeout = "relay.delivery-timeout"

// timers only decide when the services give something up and try it again. The send deadline and the lease decide
// whether an email may be sent twice, so no schedule chooses them: see [FastSystem].
func timers() []threshold[time.Duration] {
	const s = time.Second
	return []threshold[time.Duration]{
		{"booking.statement-timeout", "bookingd gives a statement up", "BOOKINGD_STATEMENT_TIMEOUT", 2 * s, 3 * s, 5 * s},
		{relayDeliveryTimeout, "the relay publishes an unacknowledged event again; Kafka gets half of this time for a request", "BOOKINGD_RELAY_DELIVERY_TIMEOUT", s, 2 * s, 30 * s},
		{"relay.session-timeout", "a silent relay loses its lock", "BOOKINGD_RELAY_SESSION_TIMEOUT", 2 * s, 3 * s, 10 * s},
		{"relay.probe-timeout", "the relay's probe of Kafka fails", "", s, 2 * s, 10 * s},
		{"relay.maintenance-interval", "the relay looks for dead events without an alert", "", s, 3 * s, 30 * s},
		{"handover.after", "a process that lacks a server gives up its partitions or the relay's lock", "", 2 * s, 3 * s, 30 * s},
		{"notify.statement-timeout", "notifyd gives a statement up", "NOTIFYD_STATEMENT_TIMEOUT", 2 * s, 3 * s, 10 * s},
		{"bridge.mark-after", "the bridge marks a waiting row as published", "", s, 2 * s, 10 * s},
		{"amqp.confirm-timeout", "a message without a confirm is published again", "NOTIFYD_CONFIRM_TIMEOUT", s, 3 * s, 30 * s},
		{"amqp.unacked-grace", "a consumer returns a message that it could not handle", "", 3 * s, 4 * s, 30 * s},
		{"worker.keep-chunk", "a worker returns the unsent emails of a campaign's chunk", "", s, 3 * s, 30 * s},
		{"scheduler.failure-memory", "a circuit breaker forgets its failures", "", 3 * s, 4 * s, 2 * time.Minute},
		{"scheduler.throttles-fail-after", "a provider that only throttles counts as failed", "", 3 * s, 4 * s, 15 * s},
		{"failover.probe-interval", "an idle backup is probed again", "", s, 3 * s, 15 * time.Minute},
		{"failover.incident-gap", "a further failover raises another alert", "", s, 2 * s, 10 * time.Minute},
		{"gate.stall-timeout", "scheduled emails wait for a group that commits nothing, so notifyd connects to Kafka anew", "", 2 * s, 4 * s, 15 * s},
	}
}

const (
	kafkaBatch        = "kafka.batch"
	shippedKafkaBatch = 500
)

// batchSizes are large enough for the rate of a schedule's customers.
func batchSizes() []threshold[int] {
	return []threshold[int]{
		{"relay.batch", "events that the relay publishes together", "BOOKINGD_RELAY_BATCH", 5, 20, 500},
		{kafkaBatch, "events that a consumer handles together; tickets overtake a backlog of full batches", "", 5, 20, shippedKafkaBatch},
		{"bridge.mark-batch", "rows that the bridge marks in one statement", "", 2, 10, 1000},
		{"campaign.batch", "recipients that are stored together, and share a chunk", "", 16, 40, 250},
		{"schedule.batch", "scheduled messages that a lane releases in a round", "", 15, 25, 500},
		{"amqp.publish-batch", "messages that one caller publishes before others get a turn", "", 1, 8, 256},
		{"delivery.batch", "claims and outcomes in one statement", "", 2, 8, 64},
		{"sweeper.batch", "rows that the sweeper handles in a round", "NOTIFYD_SWEEPER_BATCH", 5, 20, 500},
		{"sweeper.publish-batch", "messages that the sweeper publishes together", "", 1, 4, 50},
		{"scheduler.remembered-recipients", "failed recipients that the scheduler remembers", "", 6, 12, 10_000},
		{"gate.readings", "readings of Kafka's end offsets for which scheduled emails wait", "", 4, 8, 1024},
	}
}

// alwaysLowered are capacities that only one group fills.
var alwaysLowered = []string{"scheduler.remembered-recipients", "gate.readings"}

// DrawThresholds lowers every timer, and about three of four batch sizes. The others keep their size, because some
// defects need a large batch.
func (th *Thresholds) DrawThresholds(r *rand.Rand) {
	th.Timers = map[string]Duration{}
	th.BatchSizes = map[string]int{}
	for _, t := range timers() {
		th.Timers[t.name] = Duration(t.draw(r).Round(100 * time.Millisecond))
	}
	for _, b := range batchSizes() {
		if r.IntN(4) > 0 || slices.Contains(alwaysLowered, b.name) {
			th.BatchSizes[b.name] = b.draw(r)
		}
	}
}

func (t threshold[T]) draw(r *rand.Rand) T { return t.least + T(r.Int64N(int64(t.small-t.least)+1)) }

func (th Thresholds) timerValues() map[string]time.Duration {
	values := map[string]time.Duration{}
	for name, value := range th.Timers {
		values[name] = value.D()
	}
	return values
}

func (th Thresholds) thresholdsProblem(monolith bool) error {
	if monolith && len(th.Timers)+len(th.BatchSizes) > 0 {
		return errors.New("a schedule of monolithd has no timers or batch_sizes")
	}
	return cmp.Or(rangeProblem("timers", timers(), th.timerValues()), rangeProblem("batch_sizes", batchSizes(), th.BatchSizes))
}

func rangeProblem[T int | time.Duration](field string, all []threshold[T], values map[string]T) error {
	var names []string
	for _, t := range all {
		names = append(names, t.name)
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		i := slices.Index(names, name)
		if i < 0 {
			return fmt.Errorf("%s has no %q%s (there are %s)", field, name, spelling.Suggest(name, slices.Values(names)), strings.Join(names, ", "))
		}
		t := all[i]
		if value := values[name]; value < t.least || value > t.shipped {
			return fmt.Errorf("%s: %s is %v, and must be from %v to %v", field, name, value, t.least, t.shipped)
		}
	}
	return nil
}

// withThresholds gives the system the schedule's timers and batch sizes, and the constants that its faults need.
func (th Thresholds) withThresholds(system *System, scheduled FaultList) {
	constants := map[string]string{}
	setThresholds(system.Env, constants, timers(), th.timerValues())
	setThresholds(system.Env, constants, batchSizes(), th.BatchSizes)
	for _, f := range scheduled {
		maps.Copy(constants, scheduledKind(f.Name).Constants)
	}
	var entries []string
	for _, name := range slices.Sorted(maps.Keys(constants)) {
		entries = append(entries, name+"=set:"+constants[name])
	}
	if len(entries) > 0 {
		system.Env[failpoints] = strings.Join(entries, ";")
	}
	if timeout, ok := th.Timers[relayDeliveryTimeout]; ok {
		system.Env["BOOKINGD_RELAY_PRODUCE_TIMEOUT"] = (timeout.D() / 2).String()
	}
	system.shortTimers = len(th.Timers) > 0
	system.kafkaBatch = th.BatchSizes[kafkaBatch]
	if scheduled.has("cancellations-repeated") || scheduled.has("offsets-reset") {
		system.kafkaBatch = cmp.Or(system.kafkaBatch, shippedKafkaBatch)
	}
}

// setThresholds adds each value to env if it has a setting, and otherwise to constants.
func setThresholds[T int | time.Duration](env, constants map[string]string, all []threshold[T], values map[string]T) {
	for _, t := range all {
		switch value, isSet := values[t.name]; {
		case !isSet:
		case t.variable != "":
			env[t.variable] = fmt.Sprint(value)
		default:
			constants[t.name] = fmt.Sprint(value)
		}
	}
}

// lowersThresholds reports that the services may have to be built with crash points.
func (s Schedule) lowersThresholds() bool {
	hasConstants := func(f Scheduled) bool { return len(scheduledKind(f.Name).Constants) > 0 }
	return len(s.Timers)+len(s.BatchSizes) > 0 || slices.ContainsFunc(s.Faults, hasConstants)
}
