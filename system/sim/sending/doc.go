// Package sending tests whether an email waits although a provider would accept it. It holds tests only.
//
// It runs the sending side of notifyd or monolithd, as up to three processes, in the virtual time of testing/synctest:
// the SMTP client and its pool, the AMQP consumers or monolithd's loop, the workers, the budgets and the router, with
// the default settings. Below them are mail servers and a broker on connections in memory, and package rowmodel in place
// of Postgres.
//
// A schedule has customers, an operator, and what each mail server does over time. A behaviour may last for ever, so
// waiting for its end is no way to pass. Some schedules, which are drawn apart, break one process: its login is
// rejected, or its connections are refused or never greeted.
//
// # Properties
//
// They are judged by what the servers saw and would have done, not by what the system concluded. Their
// limits come from the manual (documented_test.go), not from the system's defaults.
//
//   - progress: if a provider that an email may use would have accepted it from any process throughout the last 30 s, it has it
//   - a backup never harms: no email is given up with a backup, or is 30 s later, that arrives without one
//   - nobody waits unseen: an urgent email that has waited for a minute has raised an alert
//   - bounded effort: attempts and logins keep to their backoffs, no email is given up early, and one that is always
//     refused while others pass ends
//   - safety: none is lost, none is sent twice unless its policy allows that, and none without a claim, or after a
//     cancellation, a verdict on its address, or any verdict of the primary
//   - no false alarm: no gauge or alert calls a provider failed that would have accepted new emails throughout
//   - a broken process slows no other: 95 % of what the healthy ones send alone has arrived at most 20 s later
//
// The rightful waits are the table exemptions. docs/system/delays.md gives operators the same list.
//
// The properties, the exemptions, the servers and the generator may only get stricter. Otherwise the censuses of two
// commits could not be compared. process_test.go only wires the system, and follows its code.
//
// # Use
//
//	make simulate FOR=2m SEED=7     new schedules, from this seed on
//	make simulate SCHEDULE='{…}'    one schedule, as a failure has printed it
//	make simulate-census            violations, exemptions and waits of 5,000 fixed schedules, three runs of each
//
// The JSON has the fields of the type schedule (schedule_test.go), with times in nanoseconds.
//
// A violation that a row of the table gaps explains, and that stays within the row's bound, is counted and printed. It
// fails a search only above the recorded rate (rate_test.go). ARGS=-show-gaps also describes it. Any other violation is
// a failure, and so is each one of safety. docs/contributing/known-gaps.md lists the gaps and their bounds.
//
// A failure is shrunk, and printed as a timeline in which the lines with ">" follow one email. The Go scheduler orders
// the goroutines of one instant, so the report says how often the failure repeats.
//
// # What it cannot show
//
// Crashes and failures of Postgres or RabbitMQ (package sim has those), SQL, TLS, the HTTP providers and SMS, expiry,
// attachments, and the time that the CPU takes. Campaigns are only load: progress is not demanded of them.
package sending
