// Package dispatch has no code. Its packages choose the next email and its provider, send it, and recover the stuck ones:
//
//	scheduler  decides which email goes next, and to which provider, without any I/O
//	worker     claims the row, makes the attempt, and records its outcome
//	budget     shares the limits of a provider's account among lanes and processes
//	accounts   connects the budgets and senders of one process
//	failover   follows a forced provider, and probes an idle backup
//	standby    withdraws a lane that cannot send while another process can
//	sms        the limits that apply only to SMS
//	sendafter  publishes the wake-up messages of scheduled emails when they are due
//	sweeper    recovers rows that no worker handles
//	dlq        publishes dead letters, and lets operators replay or discard them
//
// They guarantee:
//
//   - A worker records the outcome, then publishes a retry or a dead letter, and acks last. So a crash loses
//     no email (AC3).
//   - Every attempt sends the bytes of the first (OB-03), and no final dot is sent once the lease is over.
//   - While the mail server is unavailable or rejects the sender, no email loses an attempt.
//   - An email with an unresolved attempt keeps its provider, unless its policy is at-least-once.
//   - Among the processes that know of an account's limit, no other email gets a permit while a ticket waits for one.
//   - A due row without a wake-up message gets a new one, and no crash loses a dead letter or an alert.
//
// Terms (docs/glossary.md): chunk, claim, final dot, lane, lease, policy, provider, scheduler, sweeper, ticket,
// UNKNOWN, unknown outcome, wake-up message, withdrawn.
package dispatch
