// Package sim tests the notification system in memory: thousands of schedules of customers and
// faults in a few seconds, without servers. It holds tests only.
//
// "make chaos" runs it first, and "make simulate-crashes" alone. Package rapid draws confirmations,
// reopenings, requests and their cancellations in any order, singly or in batches, and shrinks a
// schedule that fails.
//
// The bridge with its intake of requests, the workers and their scheduler with notifyd's default
// sizes, the sweeper and the synchronisation of the dead-letter queue are the real ones. Below them,
// lists replace Kafka and RabbitMQ, package rowmodel replaces Postgres, a function replaces the mail
// server, and testing/synctest the clock. Each call of one of these is a step. A step waits until
// the schedule lets it happen, so one schedule gives one order of steps.
//
// # What it checks
//
// The checks compare what the mail server received with what the customers asked for. They do
// not read the counters of the row, and take no key, recipient or time limit from the system.
//
//   - lost: an email was neither delivered nor reported to an operator, or it was given up
//     without a reason
//   - duplicate: more emails than 1 + the attempts whose outcome a fault kept from being known;
//     under at-most-once, more than one
//   - wrong: an email that nobody asked for, or one with another recipient, key or text
//   - needless: an attempt after a 250 was recorded
//   - cancelled: an attempt after the bridge had received its cancellation
//   - untrue: the row says that no email arrived, but one did
//   - late: faults of one customer delayed the email of another
//   - stuck, no end: a message is handled for ever, or comes again for ever
//
// # When a test fails
//
// It prints a timeline, the violation, and the command that repeats the schedule. Each line of the
// timeline is one step, with the fault that happened there in capitals. A process dies or pauses
// before its step. Time is simulated.
//
//	make simulate-crashes FOR=10m SEED=7         random schedules
//	go test ./system/sim -run Every              all schedules of one customer with up to 2 faults
//	go test ./system/sim -run Every -faults 3    with up to 3 faults: minutes
//
// The Go scheduler orders goroutines that wake in the same moment, so a schedule can have a second
// order of steps. The printed command therefore runs it up to 20 times.
//
// # What it cannot show
//
// SQL and locks (the tests of package delivery compare rowmodel with Postgres), the clients and
// real brokers, statements that workers share, marketing, invalid and scheduled requests, expiry, the
// reconciler, and the end of a process by SIGTERM. The scenarios cover these.
//
// It has no SMTP connections, and it sets no time limit after a fault of the mail server. So it
// passes a scheduler that never probes a failed provider, and waits until its breaker expires.
// Package sending looks for such delays.
//
// # Planted defects
//
// Each one changes what a customer receives. The columns are the faults of the shrunk schedule, and
// the number of the first schedule that fails in "make simulate-crashes SEED=1".
//
//	defect                                                        faults  schedule
//	worker: leaves a row to another worker, which is dead              1         2
//	worker: acks before it records the outcome                         1         4
//	row: a claim ignores the cancellation                              0         7
//	worker: takes a lost reply for a rejection                         1         8
//	sweeper: does not replace a lost wake-up message                   1        12
//	intake: takes a cancellation for a repeat of its request           0        12
//	bridge: applies only the first cancellation of a batch             0        18
//	worker: does not know its own claim after a lost reply             1        53
//	worker: puts a message aside without a dead letter                 1        64
//	worker: does not extend its lease for a slow mail server           1        91
//	bridge: marks a row as published before it publishes               1       106
//	worker: takes 4yz for 5yz                                          1       126
//	bridge: no wake-up message for a row that exists already           1       130
//	worker: acks before it publishes the retry                         2       288
//	worker: a dead email without an alert after a crash                2      1585
//
// Package sending, below it, simulates the sending side against generated mail servers: "make simulate".
//
// Terms (docs/glossary.md): bridge, claim, lease, lost reply, request, schedule, scheduler, sweeper, wake-up message.
package sim
