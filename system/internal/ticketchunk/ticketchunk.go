// Package ticketchunk describes the wake-up messages that name several tickets of a burst. Their body is
// that of a campaign's chunk.
package ticketchunk

// They have a queue of their own, because an earlier release would read only one row of each.
const (
	Queue      = "q.notify.burst"
	RoutingKey = "notify.burst.email"
)

// A chunk names Min to Max tickets. It is small, so that a process holds few tickets that another could send.
const Min, Max = 4, 16

// Workers is how many tickets of a backlog may be in progress in a lane that can grow, however fast the
// mail server is. Fewer would share too few statements. It holds for monolithd too.
const Workers = 32

// Prefetch is how many of the smallest chunks keep so many workers busy.
func Prefetch(workers int) int { return 4 + workers/Min }
