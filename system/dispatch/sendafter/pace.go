package sendafter

// minQueued is the length that a lane's queue may always have.
const minQueued = 4

// pace decides how many reminders a round releases. A receipt waits behind all that are in the queue, and the lane
// must not run dry. So the queue is filled up to twice what has left it since the last round.
//
// For example, a lane that sends 20 emails between two rounds has at most 40 in its queue, and a receipt passes that
// in two rounds. While the lane empties the queue, the number doubles with each round.
type pace struct {
	queued int // the queue's length after the last round
}

// limit returns how many reminders may be added to a queue of this length.
func (p pace) limit(ready int) int {
	taken := max(0, p.queued-ready)
	wanted := min(max(2*taken, minQueued), batch)
	return max(0, wanted-ready)
}
