// Package scheduler decides which email goes next, and to which provider. It has no goroutine, lock, clock or I/O.
// The caller reports an event by calling an exported method inside [Scheduler.Step], which returns the commands to run.
//
// A [Lane] holds the emails of one queue, and has an [Upstream] for each provider. A waiting email is an [Entry] in its
// lane, ordered by rank and then by arrival. It holds no connection, permit or lease. After each step, no entry waits
// that could start, and every tripped circuit breaker has a timer.
//
// docs/system/pauses.md describes the rules below for operators. Their thresholds cannot be configured.
//
// # Terms
//
//   - attempt: one try to send an entry, on one connection.
//   - capacity: how many attempts an upstream may have at a time.
//   - dial: the opening of a connection, with its greeting and login.
//   - final dot: the end of an email's content. After it, the provider may have the email.
//   - follower: an email that is claimed ahead for a connection, which another email, its holder, still uses.
//   - limit: how many connections a provider seems to allow an upstream.
//   - peers: the other processes that use the same account.
//   - permit: the right to send one email under the account's rate limit.
//   - probe: a login or an email that tests whether a provider that has failed works again.
//   - ready: said of an entry that may use an upstream now.
//   - yield: to close a connection for a more urgent lane or process.
//
// # How an email starts
//
//  1. The caller adds the email with [Lane.Offer].
//  2. The entry is ready for an upstream if it may use that provider, and the provider's circuit breakers admit it.
//  3. An upstream with ready entries and free capacity, but no idle connection, commands a [Dial].
//  4. For each idle connection that a ready entry could use, the upstream commands [RequestPermit]. The caller waits for
//     a permit under the account's rate limit (package budget), and then calls [Upstream.Granted].
//  5. Only now does the upstream choose: its first ready entry gets the permit and an idle connection, in an [Assignment].
//  6. The caller claims the email's row and sends the email. It reports [Entry.Claimed], [Entry.Committed] and
//     [Entry.Replied], and at last [Entry.Gone] or [Entry.Recorded], which free the connection and the capacity.
//
// # Claims ahead
//
// A saturated upstream gives a permit to a follower, whose claim then overlaps the holder's dialogue (ahead.go). An
// upstream is saturated if it has no free capacity and is not growing, or uses all connections that the provider allows.
//   - A connection has at most one follower, and only if its last email was accepted within 250 ms. Followers, and holders
//     that have passed their connection on and are not yet recorded, are at most AheadShare of the busy connections.
//   - Nothing is claimed ahead while an attempt is slow, after a failure that no success has followed, or while the upstream
//     yields. A probe neither is a follower nor has one.
//   - A follower gets its [Turn] with the holder's reply. It is recalled if the holder is slow or is not accepted, unless
//     the holder is rejected for good before its dot. It is also recalled at a stop, at a suspension, when its breaker trips,
//     and at any throttle of an API.
//
// # Providers
//
// An entry uses the first provider (route.go). It may also use the next provider for one of these reasons, which the log
// names:
//   - The first provider has refused the email, or has not replied. A failed dial lets one entry go on in the same way.
//     An ordinary throttle does not.
//   - The first provider's breaker has tripped, for all emails or for the entry's domain.
//   - The first provider has accepted nothing for 5 s while the lane waited for it. Waiting for Postgres, or only for a
//     permit, does not count (stall.go).
//   - The entry has waited for BackupAfter. The wait is 5 s if the entry is urgent, or if new logins fail.
//
// # Circuit breakers
//
// Each provider has a breaker, and so has each failing domain at that provider (breaker.go). Campaigns have separate
// breakers.
//   - A domain's breaker trips after failures for three recipients. A provider's breaker trips after failures in three
//     domains, after three failures before a recipient was named, or after one rejected login.
//   - Throttles trip a breaker only once they have lasted for 5 s. A deferral counts only if another provider accepts
//     that email, or if a backup defers it while the primary has failed. An email that a working primary refuses too
//     cannot trip the backup's breaker.
//   - A success or a permanent rejection closes a breaker. So do two minutes without a failure or an overdue reply.
//   - Operators are told that a provider has failed when its breaker trips, or when three recipients of one domain have
//     failed and nothing is accepted in the next 5 s. Throttles must last for 15 s.
//
// A tripped breaker lets one probe through after each [pause] (probes.go). The pause grows to 2 s after throttles, to
// 30 s after a rejected login, a rejected campaign or lost replies, and otherwise to 4 s. The probe is a login if the
// failure came before a recipient was named. Otherwise the probe is the entry that is least likely to fail for a reason
// of its own, even if a backup has capacity. An email that may already have arrived is not used as a probe while another
// provider may take it. If a probe fails and nothing was accepted since the first failure, the connections from before
// that failure are closed. Two probes do not follow each other while another entry waits only for a permit.
// A login probe that is refused or 1 s late while other lanes or processes hold connections closes the breaker, so that
// its lane can compete for a connection.
//
// # Refusals
//
// A deferral or a timeout costs an attempt, unless another provider may still take the email (refusal.go). If the other
// provider refuses too, the first provider's refusal decides. Other refusals cost no attempt, unless they keep hitting
// one recipient while other emails are accepted (recipients.go). A rejected sender then costs an attempt from the second
// refusal on, and a throttle or a quota from the sixth. For this rule, a campaign's accepted emails count in every lane,
// but the emails of other lanes do not count for a campaign. An entry leaves for a retry queue if it must wait for
// RetryDelay or longer.
//
// # Slow attempts
//
// After 1 s, an attempt moves to the extra capacity (SlowSends), so that another attempt can start. Its domain may use
// only half of the extra capacity (attempts.go).
//
// Before the final dot, an attempt is aborted after 10 s, or when its breaker trips, if another provider can take the
// email at once. That provider must have no waiting entry of the same or a more urgent rank, must have a connection or
// pass a login probe, and must not have just refused the email. After 10 s without a reply to the final dot, an attempt
// uses no capacity, and keeps only its connection. Both timeouts count as failures.
//
// # Connections
//
// A lane dials while entries wait and it has capacity (connections.go). Its capacity grows with each email that has
// waited for a slow server, and up to 32 with each ticket that has waited for 0.5 s: see [Upstream.grow]. If a dial fails
// or is 1 s late, the lane keeps to the connections that it has, and tries one more at growing intervals of up to 4 s
// (connection_limit.go). A dial that is refused, or gets no greeting for 10 s, counts against the breaker only if no
// process had a connection meanwhile.
//
// Less urgent lanes and processes close connections for a lane that has no connection, or whose entries have waited for
// 1 s (sharing.go). A new connection stays open for as long as it took to open, unless its dial may only have waited for a
// freed connection. If another process still gets no connection within 3 s, its need is ignored for 30 s, and after
// further such trials for up to 5 min (yield_trial.go).
//
// # Withdrawal
//
// A lane cannot reach a provider if it has no connection there and its dials have failed for 2 s, or if the provider's
// breaker has tripped after 2 s of failed logins or of a rejected sender (withdrawal.go). A lane that reaches no provider
// is cut off, and package standby withdraws it if another process works. A withdrawn lane returns its entries without a
// claim. It probes with a login or, where a login proves nothing, with one email at growing intervals of up to 30 s.
// A lane that reaches only the backup does not withdraw. It postpones an entry that the backup has refused after
// RetryDelay, if the email is six retry delays old, so that another process can get the email.
//
// # Head-of-line blocking
//
// An entry may wait for a reason of its own, such as a failing domain. If such entries fill a lane's window, some are
// postponed, so that the emails behind them in the queue can enter the lane (overflow.go). All such entries are postponed
// after six retry delays, and any entry is postponed after MaxWait. A slow domain is such a reason if it takes three
// times as long as the other domains (latency.go), or has had no success for 5 s.
package scheduler
