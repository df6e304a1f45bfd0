package runner

import (
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

// Setup is what one variant does: its system, its load, its faults and what must hold. A [Schedule] is translated
// into one.
type Setup struct {
	// Seed draws the workload and the faults; 0: the runner's seed does.
	Seed   uint64
	System System
	Load   Load
	// Adjust changes the drawn workload before it starts, from the seed's stream
	// alone: other recipients, say. May be nil.
	Adjust func(p *Plan, r *rand.Rand)

	// Faults draws the faults. Everything random comes from the seed of the environment.
	Faults func(env *Env) []faults.Fault
	// FaultNames are the names of the faults that Faults draws: a run in which
	// one of them has no record is invalid.
	FaultNames []string
	// FaultsUntilSettled keeps the faults in place until no email is pending,
	// for scenarios about a fault that never ends.
	FaultsUntilSettled bool
	// FaultTimeout bounds each step of the faults, beyond a workload of fixed length; 0 means 3 min.
	FaultTimeout time.Duration
	// Quiesce bounds the wait for the system to become idle; 0 means 60 s.
	Quiesce time.Duration
	// relayWait is added to it if scheduled messages may wait after an outage of Kafka. They show no sign of life meanwhile.
	relayWait time.Duration

	// Checks names everything that must hold: checks of the packages verify and scenariocheck.
	Checks   []string
	Minimums evidence.Minimums
	// Undelivered says how many confirmed emails of this plan the faults may leave
	// undelivered; all others must arrive. nil: none. What a killed process held under
	// at-most-once is excused in addition.
	Undelivered func(p Plan) int
	// MeasureCPU samples the CPU time of the system's processes over an idle
	// stretch and over the faults phase.
	MeasureCPU       bool
	MarketingWaiting int           // marketing emails that must wait while tickets are measured
	wholeCampaign    int           // the emails of a campaign that is sent to its end
	p95Limit         time.Duration // of all tickets; 0 means none

	// Schedule is saved beside the evidence, so that the run can be repeated and shrunk. May be nil.
	Schedule *Schedule
}

// System is how the system under test is configured.
type System struct {
	// Monolith runs monolithd, a system of one program and one database.
	Monolith bool
	// WakeUps lets monolithd wake its workers over RabbitMQ.
	WakeUps      bool
	SendDeadline time.Duration
	// ReplyDeadline limits the wait for the reply to the final dot; 0: SendDeadline does.
	ReplyDeadline time.Duration
	Lease         time.Duration
	MaxAttempts   int
	RetryDelays   []time.Duration
	// DLQSyncEvery is the period at which dead letters are compared with their
	// rows; 0 leaves the system's default.
	DLQSyncEvery time.Duration
	// SweepEvery is the period of the sweeper; 0 leaves the system's default.
	SweepEvery time.Duration
	// SweepGrace is how long a row must have been due before its wake-up message
	// counts as lost.
	SweepGrace time.Duration
	// NeedsSweeper keeps it on, whatever the command line or a planted defect says.
	NeedsSweeper bool
	// ReconcileEvery is how often emails that are UNKNOWN are looked up in the mail
	// server's log; 0 gives the system no log.
	ReconcileEvery time.Duration
	// APILog gives the system the log of a mail API, in place of its list of emails.
	APILog bool
	// Login lets the system use STARTTLS and a password at an SMTP server.
	Login bool
	// Backup gives the system a second SMTP provider.
	Backup bool
	// OAuth is [Schedule.OAuth].
	OAuth string
	// SMS gives the system an SMS provider, and OwnTemplates the templates for a [Notification].
	SMS, OwnTemplates bool
	// MailServices is the number of processes that send, BookingServices of
	// those that take bookings; 0 means one.
	MailServices, BookingServices int
	// CrashPoints asks for a build with crash points.
	CrashPoints bool
	// Clocks says by how much the wall clock of a process is wrong, by its name.
	Clocks map[string]time.Duration
	// Env are variables of the system's processes.
	Env map[string]string
	// LightServers asks for the cheaper servers of [InfraConfig.LightServers].
	LightServers bool
	// Proxies puts proxies between the system and its servers.
	Proxies bool
	// WatchReadiness makes every change of a process's readiness evidence.
	WatchReadiness bool
	// ServiceTime is how long the mail server works on each email before it
	// answers, as a provider does; 0 answers at once. Connections is how many it
	// grants at a time; 0 leaves the server's default.
	ServiceTime time.Duration
	Connections int

	BounceEmails bool   // the SMTP server posts its bounces to the mail service
	PostfixLog   bool   // a [logReader] runs beside the system
	readsLogLate bool   // the write-ahead log is read after the load, from which it would take CPU time
	OverLimit    string // what a connection above Connections gets
	shortTimers  bool   // it has [Thresholds.Timers]
	kafkaBatch   int    // see [evidence.ParamKafkaBatch]; 0: no backlog is planned
}

// Load is the open-loop workload: arrivals keep their schedule whatever the
// system does.
type Load struct {
	// Baseline bookings are confirmed before the first fault.
	Baseline int
	// Bookings are confirmed while the faults are in place.
	Bookings int
	// PerSecond is the mean rate; gaps are exponential.
	PerSecond float64
	// Cancels is how many of the Bookings their customers cancel, up to two
	// seconds after they confirmed.
	Cancels int
	// UntilFaultsEnd ends the arrivals when the last fault has ended
	// and the minimum is reached. If the Bookings run out before that, further
	// customers come at the same rate, until the load has lasted for 20 minutes.
	UntilFaultsEnd bool
}

// FastSystem is the default configuration of scenarios, with deadline and lease as short as real
// sends allow. If a lease ends before the outcome is recorded, another worker sends the email
// again. On an overloaded machine, starting to send or recording the outcome can take 6 s.
func FastSystem() System {
	return System{
		SendDeadline: 2 * time.Second,
		Lease:        9 * time.Second,
		MaxAttempts:  4,
		RetryDelays:  []time.Duration{time.Second, 2 * time.Second, 4 * time.Second},
		SweepEvery:   500 * time.Millisecond,
		// An email that the sweeper recovers without a fault is a finding: see
		// ticketPrefetch.
		SweepGrace: 10 * time.Second,
	}
}

// WithSendDeadline returns the system with a longer deadline, so that a slow send on full cores does not fail. The
// lease keeps its margin, and the sweeper's grace grows with the deadline, which keeps the prefetch.
func (s System) WithSendDeadline(deadline time.Duration) System {
	s.Lease = deadline + max(s.Lease-s.SendDeadline, deadline/2)
	s.SweepGrace = s.SweepGrace / s.SendDeadline * deadline
	s.SendDeadline = deadline
	return s
}

// StuckAfter outlasts the sweeper's grace and a lease. A shorter [Setup.Quiesce] leaves a run with a stuck email undecided.
func (s System) StuckAfter() time.Duration { return s.SweepGrace + s.Lease }

// ticketPrefetch returns a prefetch at which each email is claimed within the sweeper's grace,
// even if every send takes its whole deadline. One deadline is left as a margin. 0 means the
// system's default, also for a sweeper that is early on purpose.
func (s System) ticketPrefetch() int {
	const systemDefault = 10
	n := int(s.SweepGrace / s.SendDeadline)
	if n < 1 || n > systemDefault {
		return 0
	}
	return max(1, n-1)
}

// EveryEmail names the checks of every scenario. A run without the evidence for one of them
// is invalid.
func EveryEmail() []string {
	return []string{
		"nothing-lost", "enough-delivered", "duplicates-explained", "no-needless-send", "no-unrequested-email",
		"sent-is-true", "failures-have-a-cause", "unknown-justified", "dead-justified", "quiesced",
		"retry-discipline", "on-time", "untouched-on-time", "single-flight", "dot-within-lease", "terminal-is-final", "legal-transitions", "one-row-per-key",
		"key-discipline", "content-and-recipient", "provider-id-is-own",
		"outbox-atomicity", "relay-complete", "queue-conservation", "quorum-queues", "sweeper-explained", "messages-have-a-reason",
		"repeats-explained", "row-is-true", "cancel-was-asked", "reported-status-is-true", "answers-are-kept", "mistakes-are-refused", "no-crash", "logs-name-nobody", "counters-are-true", "alerts-are-true",
	}
}

// WithoutSweeper switches the sweeper off, because it would hide a lost message.
func WithoutSweeper() map[string]string { return map[string]string{"NOTIFYD_SWEEPER": "off"} }

// EveryEmailWithEarlySweeper is EveryEmail for a sweeper that is early on purpose, and so
// recovers emails that only wait for a worker.
func EveryEmailWithEarlySweeper() []string {
	return slices.DeleteFunc(EveryEmail(), func(name string) bool { return name == "sweeper-explained" })
}
