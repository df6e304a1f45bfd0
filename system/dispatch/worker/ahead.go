package worker

import (
	"mailproof/system/delivery"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/provider"
)

// limitedAheadShare is the share of the connections that get an email ahead in a lane with a rate limit of its own. More
// would only add to the unknown outcomes of a kill, because the limit sets the pace.
const limitedAheadShare = 0.25

func aheadShare(limit Limiter) float64 {
	if limit != nil {
		return limitedAheadShare
	}
	return 1
}

// transmitInTurn is [Worker.transmit] for an email that may have been claimed ahead. A recalled email has sent no body,
// and waits in the lane again.
func (w *Worker) transmitInTurn(c *claimed, lease held) result {
	m := provider.Message{
		From: w.cfg.From, To: c.row.Recipient, IdempotencyKey: c.row.DedupeKey, Bytes: c.bytes, Expires: expiry(c.row, lease.until),
	}
	if c.turn != nil {
		if connection, ok := c.sender.(provider.Pipeliner); ok && len(c.turn) == 0 {
			c.sender = connection.Announce(m)
			defer func() { _ = c.sender.Close() }() // it cannot fail
		}
		if reason := w.awaitTurn(c); reason != "" {
			return recalled(c.row, reason)
		}
	}
	res := w.transmit(c, m, lease)
	w.reportReply(c, &res)
	return res
}

// recalled is the result of an email that has not begun. After a stop no lane keeps its place, so its row does.
func recalled(row delivery.Row, reason scheduler.Reason) result {
	r := backToLane(reason)
	if reason == scheduler.LaneStopped {
		r.refusal.RetryAfter = -max(ageAt(row, row.ChangedAt), atOnce)
	}
	return r
}

// awaitTurn returns why the email is recalled, or "".
func (w *Worker) awaitTurn(c *claimed) scheduler.Reason {
	select {
	case reason := <-c.turn:
		return reason
	case <-w.suspension.Load().begun:
		w.dispatcher.step(c.entry.Recall)
		return <-c.turn
	}
}
