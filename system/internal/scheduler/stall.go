package scheduler

import "time"

// stallTimeout is how long a lane waits for a provider that accepts nothing.
const stallTimeout = 5 * time.Second

// waitsForItself reports that the provider is not what a link waits for, but Postgres or the account's own rate. Other
// lanes and processes may be using all of that rate.
func (k *Link) waitsForItself() bool {
	awaitsOnlyToken := k.asked > 0 && len(k.attempts) == 0 && k.health.breaker.result == Nothing
	return k.load.inDatabase > 0 || awaitsOnlyToken
}

// stallBegan is since when a link has waited for its provider in vain, moved on by the time that does not count.
func (k *Link) stallBegan() time.Duration {
	return max(k.excusedUntil, k.health.breaker.answeredAt, k.Lane.busySince)
}

// excuse takes the time since the last step out of the stall, if the provider is not to blame for it.
func (k *Link) excuse(elapsed time.Duration) {
	if k.waitsForItself() {
		k.excusedUntil = k.stallBegan() + elapsed
	}
}

// hasStalled sets no timer while time does not count, because only an event can end that.
func (k *Link) hasStalled() bool {
	stalledAt := k.stallBegan() + stallTimeout
	if !k.waitsForItself() {
		k.s.setTimer(stalledAt)
	}
	return k.s.now >= stalledAt
}
