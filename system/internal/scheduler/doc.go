// Package scheduler decides which email goes next, and to which provider. It has no goroutine, lock, clock or I/O.
// An event is a call of one of its exported methods inside [Scheduler.Step], which returns the commands that follow.
//
// A waiting email is an entry in its lane, ordered by rank and then by arrival. It holds nothing. An entry starts when
// it may use a provider, that provider's breakers admit it, and its lane has capacity, an idle connection and a token there.
//
// Providers (route.go). An entry uses the first provider. It may use the next one too if the first has refused it, is
// tripped for it, holds it back for a slow domain, has given its lane no success for 5 s, or has kept it for BackupAfter
// (5 s if it is urgent, or if new logins fail). A failed dial refuses one entry. An ordinary throttle refuses none.
//
// Circuit breakers (breaker.go, probes.go). Each provider has one, and so has each troubled domain there. Campaigns have their own.
//   - A success or a permanent rejection closes a breaker. So do two minutes without a failure or an overdue reply.
//   - A domain's breaker trips after failures for three recipients. A provider's breaker trips after failures in three domains,
//     after three failures before a recipient was named, or after one rejected login. The provider has then failed.
//   - Throttles trip a breaker only once they have lasted for 5 s. A deferral counts only if another provider accepts that
//     email, or at a backup while the primary has failed. What a working primary refuses too cannot fail a backup.
//   - A tripped breaker lets one probe through after a [pause]. The probe is a login if the failure came before a recipient was
//     named. Otherwise it is the entry that is least likely to fail for a reason of its own, even if a backup has capacity.
//
// Refusals (refusal.go). A deferral or a timeout costs an attempt, unless another provider may still take the email. If
// that one refuses too, the first provider's refusal decides. Other refusals are free, unless they keep hitting one
// recipient while others pass (recipients.go). An entry leaves for a retry queue if it must wait for RetryDelay or longer.
//
// Slow attempts (attempts.go). After 1 s, an attempt frees its capacity for another, and its domain is slow: that may use only
// half of the extra capacity. Before its final dot, it is aborted after 10 s, or when its breaker trips, if another provider
// has no line, has a connection or passes a login probe, and had not just refused it. After 10 s without a reply to the
// dot, it keeps only its connection. Both kinds of silence count as failures.
//
// Connections (connections.go, sharing.go). A lane dials while entries wait and it has capacity. It grows with each email
// that has waited for a slow server: see [Link.grow]. If a dial fails or is 1 s late, the lane keeps to the connections
// that it has and tries one more now and then, and less urgent lanes and processes close some of theirs. A dial that is
// refused, or gets no greeting for 10 s, counts as a failure only if nobody had a connection meanwhile.
//
// Overflow (overflow.go). If entries that wait for reasons of their own fill a lane's window, some are postponed, so that
// the emails behind them in the queue get their turn. So are all of them after six retry delays, and any entry after MaxWait.
//
// After each step, no entry waits that could start, and every tripped breaker has a timer: for its probe, or for its end.
package scheduler
