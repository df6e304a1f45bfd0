// Package scheduler decides which email goes next, and to which provider. It has no goroutine, lock, clock or I/O.
// An event is a call of one of its exported methods inside [Scheduler.Step], which returns the commands that follow.
//
// A waiting email is an entry in its lane, ordered by rank and then by arrival. It holds nothing. An entry starts when
// it may use a provider, that provider's gates admit it, and its lane has room, an idle connection and a token there.
//
// Providers (route.go). An entry uses the first provider. It may use the next one too if the first has refused it,
// is shut for it, has accepted nothing for 5 s of waiting, or has kept it for BackupAfter (5 s if it is urgent).
//
// Gates (gate.go, retest.go). Each provider has a gate, and so has each troubled domain there. Campaigns have their own.
//   - A success opens a gate. Without a failure for two minutes, it opens by itself.
//   - A domain's gate shuts after failures for three recipients. A provider's gate shuts after failures in three domains,
//     after three failures before a recipient was named, or after one rejected login.
//   - Throttles shut a gate only once they have lasted for 5 s. A deferral counts only if another provider accepts that
//     email, or if it comes from a backup while the primary has failed.
//   - A shut gate lets one test through after a pause: see [pause]. The test is a login if the failure came before a
//     recipient was named, and otherwise the entry that is least likely to fail for a reason of its own.
//
// Refusals (refusal.go). A refusal is free while another provider may still take the email. If that one refuses too, the
// first provider's refusal decides whether an attempt is lost. An entry stays for any wait shorter than RetryDelay.
// A throttle or a rejected sender is free, unless it keeps hitting one recipient while others pass (recipients.go).
//
// Slow attempts (attempts.go). After 1 s, an attempt makes room for another, and its domain is slow: that may use only
// half of the extra room. After 10 s without getting to the final dot, an attempt is aborted if another provider is
// ready for the email. After 10 s without a reply to the dot, it counts as a failure, and keeps only its connection.
//
// Connections (connections.go, sharing.go). A lane dials while entries wait and it has room, and it grows while the
// server is the bottleneck. If a dial fails or is 1 s late, the lane keeps to the connections that it has and tries one
// more now and then, and less urgent lanes and processes close some of theirs. The gate counts such a dial only if
// nobody had a connection meanwhile.
//
// Overflow (overflow.go). If entries that wait for reasons of their own fill a lane's window, some are postponed, so that
// the emails behind them in the queue get their turn. So is every entry that has waited for MaxWait.
//
// After each step, no entry waits that could start, and every shut gate has a timer.
package scheduler
