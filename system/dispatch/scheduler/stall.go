package scheduler

import "time"

// stallTimeout is how long a lane waits for a provider that accepts nothing.
const stallTimeout = 5 * time.Second

// waitsForDBOrPermit reports that an upstream waits for Postgres or for the account's rate limit, and not for the provider.
// Other lanes and processes may be using all of that rate.
func (u *Upstream) waitsForDBOrPermit() bool {
	awaitsOnlyPermit := u.pendingPermits > 0 && len(u.attempts) == 0 && !u.health.breaker.result.ConcernsProvider()
	return u.load.inDatabase > 0 || awaitsOnlyPermit
}

// stallBegan returns since when an upstream has waited for its provider without a success. The result is later by the
// time that [Upstream.pauseStallClock] has excluded.
func (u *Upstream) stallBegan() time.Duration {
	return max(u.excusedUntil, u.health.breaker.succeededAt, u.Lane.busySince)
}

// pauseStallClock excludes the time since the last step from the stall, if the provider has not caused that wait.
func (u *Upstream) pauseStallClock(elapsed time.Duration) {
	if u.waitsForDBOrPermit() {
		u.excusedUntil = u.stallBegan() + elapsed
	}
}

// hasStalled reports that the provider has accepted nothing for stallTimeout. It sets no timer while the upstream waits
// for Postgres or a permit, because only an event can end that wait.
func (u *Upstream) hasStalled() bool {
	stalledAt := u.stallBegan() + stallTimeout
	if !u.waitsForDBOrPermit() {
		u.s.setTimer(stalledAt)
	}
	return u.s.now >= stalledAt
}
