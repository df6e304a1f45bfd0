package worker

import (
	"context"
	"errors"
	"time"

	"mailproof/system/contract"
	"mailproof/system/dispatch/sms"
)

var errNoMemory = errors.New("postponed: other emails with large attachments are being sent")

// maxMemoryWait is how long an email waits for memory in the process.
const maxMemoryWait = 15 * time.Second

// SetLimits sets the memory that the lanes of a process share, and the caps of SMS. Call it before the first delivery.
func (w *Worker) SetLimits(m *MemoryLimit, caps sms.Caps) { w.memory, w.caps = m, caps }

// sendWithinLimits is [Worker.send] within the caps of an SMS, or the memory of an email.
func (w *Worker) sendWithinLimits(ctx context.Context, c *claimed) (result, error) {
	row := c.row
	defer func() {
		c.room.release()
		c.room = nil
	}()
	if row.Channel == contract.SMS {
		return w.sendWithinCaps(ctx, c)
	}
	if w.memory == nil || w.cfg.Attachments == nil {
		return w.send(ctx, c)
	}
	need := memoryNeed{urgent: row.Type.IsUrgent()}
	rendered := false
	err := w.cfg.Retry.Do(ctx, "read attachments", nil, func(ctx context.Context) (err error) {
		need.files, rendered, err = w.memory.Size(ctx, row)
		return err
	})
	if err != nil {
		return result{}, err
	}
	if c.room == nil {
		c.room = w.memory.try(need)
	}
	if c.room == nil {
		return w.withoutMemory(need), nil
	}
	if rendered && len(row.Rendered) == 0 { // too large to come with the claim
		err = w.cfg.Retry.Do(ctx, "read row", nil, func(ctx context.Context) error {
			whole, err := w.cfg.Store.Get(ctx, row.ID)
			c.row.Rendered = whole.Rendered
			return err
		})
		if err != nil {
			return result{}, err
		}
	}
	return w.send(ctx, c)
}

// withoutMemory gives the claim back. A retry queue takes seconds, in which the memory would lie idle. So some emails
// wait in the process instead, up to half of SlowSends.
func (w *Worker) withoutMemory(need memoryNeed) result {
	if 2*int(w.awaitingMemory.Load()) >= w.cfg.SlowSends {
		return postpone(errNoMemory, w.memory.turn(need, w.cfg.Now()))
	}
	res := postpone(errNoMemory, atOnce)
	res.awaits = need
	return res
}

// awaitMemory reserves memory for the next claim of an email, while the lane sends other emails.
func (w *Worker) awaitMemory(ctx context.Context, c *claimed, need memoryNeed) (reserved bool) {
	w.awaitingMemory.Add(1)
	defer w.awaitingMemory.Add(-1)
	c.d.LeavePlace()
	ctx, cancel := context.WithTimeout(ctx, maxMemoryWait)
	defer cancel()
	defer context.AfterFunc(w.stopping, cancel)()
	c.room = w.memory.wait(ctx, need)
	return c.room != nil
}
