package worker

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/retry"
)

// keepChunk is how long a process keeps a chunk: far less than RabbitMQ's consumer timeout and the
// sweeper's grace, however slowly the emails go.
const keepChunk = 30 * time.Second

// refilterAfter is when the rest of a chunk and the lane's [waiters] are filtered again, because a campaign may have
// ended meanwhile.
const refilterAfter = time.Second

// firstWorkers is how many emails of a campaign are in progress at its start.
const firstWorkers = 2

// Chunks sends marketing emails. One message, a chunk, can name many of these emails ([contract.Chunk]).
//
// A chunk claims nothing: its rows are claimed one by one, each when a worker is free. The chunk is acked when each of
// its rows is finished or has a confirmed message of its own. The rows get these messages as soon as anything is
// unusual:
//
//   - The chunk is delivered again. The delivery limit then counts for each email alone.
//   - Only emails that wait for a slow mail server are left.
//   - The chunk was kept for [keepChunk].
//   - The lane is suspended.
type Chunks struct {
	w    *Worker
	rows func(context.Context, []uuid.UUID) ([]delivery.Row, error)
	// window is a semaphore with a slot for each email of a chunk that waits in the lane or is in progress.
	window chan struct{}
	// starting is a lock. The chunk whose rows are being started holds it, so that chunks end one after the other.
	starting chan struct{}
}

// NewChunks lets up to workers emails be sent at a time. rows reads the rows with the given ids, and omits missing
// rows.
func NewChunks(w *Worker, workers int, rows func(context.Context, []uuid.UUID) ([]delivery.Row, error)) *Chunks {
	w.Grow(min(firstWorkers, workers), workers, nil)
	window := make(chan struct{}, 2*workers+max(workers, w.cfg.SlowSends))
	return &Chunks{w: w, rows: rows, window: window, starting: make(chan struct{}, 1)}
}

// ChunkPrefetch is how many chunks keep the workers busy while the oldest chunk waits for its last emails.
func ChunkPrefetch(workers int) int { return 3 + 2*workers/contract.MaxChunk }

// HandleOne is [Worker.Handle] for a message that names one row.
func (c *Chunks) HandleOne(ctx context.Context, d *amqp.Delivery) {
	c.w.handle(ctx, &job{d: d, leavesAtOnce: true, pipelined: true})
}

// Handle handles a chunk. It returns without an ack if the lane stops, or after an error that it logs.
func (c *Chunks) Handle(ctx context.Context, d *amqp.Delivery) {
	if err := retry.Safely(func() error { return c.handle(ctx, d) }); err != nil {
		c.w.cfg.Log.Warn("chunk not acked, RabbitMQ will deliver it again", "message_id", d.MessageID, "error", err)
	}
}

func (c *Chunks) handle(ctx context.Context, d *amqp.Delivery) error {
	ids, err := chunkIDs(d.Body)
	if err != nil {
		return c.w.unreadable(ctx, d, err)
	}
	if d.Redelivered || d.DeliveryCount > 0 {
		c.w.cfg.Metrics.Delivery(c.w.lane, true)
		return c.split(ctx, d, ids)
	}
	c.w.unacked.add(d, ids...)
	defer c.w.unacked.remove(d)
	ids = c.w.filter(ctx, ids...)
	keep, cancel := context.WithTimeout(c.w.stopping, failpoint.Value("worker.keep-chunk", keepChunk))
	defer cancel()
	p := &progress{ids: ids, acked: make([]atomic.Bool, len(ids)), left: make(chan struct{}, len(ids))}
	defer p.running.Wait()
	defer d.LeavePlace() // the next chunk need not wait for slow emails
	c.start(ctx, keep, p)
	p.await(keep)
	if c.w.stopping.Err() != nil {
		p.running.Wait() // the drain finishes what has begun
	}
	rest := p.unfinished()
	if err := c.w.stopping.Err(); err != nil && len(rest) > 0 {
		return err
	}
	return c.split(ctx, d, rest)
}

func chunkIDs(body []byte) ([]uuid.UUID, error) {
	chunk, err := contract.DecodeChunk(body)
	if err != nil {
		return nil, err
	}
	ids := make([]uuid.UUID, len(chunk.NotificationIDs))
	for i, id := range chunk.NotificationIDs {
		if ids[i], err = uuid.Parse(id); err != nil {
			return nil, fmt.Errorf("chunk: notificationIds[%d]: %w", i, err)
		}
	}
	return ids, nil
}

// start offers each row to the lane when the window has a free slot, until keep ends.
func (c *Chunks) start(ctx, keep context.Context, p *progress) {
	wanted := p.ids // not yet offered, and not ended by the filter
	filteredAt := time.Now()
	if !take(keep, c.starting) {
		return
	}
	defer func() { <-c.starting }()
	for i, id := range p.ids {
		if time.Since(filteredAt) >= refilterAfter {
			wanted = c.w.filter(ctx, wanted...)
			filteredAt = time.Now()
		}
		if len(wanted) == 0 || wanted[0] != id {
			p.acked[i].Store(true)
			p.left <- struct{}{}
			continue
		}
		wanted = wanted[1:]
		if !take(keep, c.window) {
			return
		}
		leave := sync.OnceFunc(func() {
			<-c.window
			p.left <- struct{}{}
		})
		d := amqp.NewDelivery(amqp.Delivery{Body: wakeup.OnlyID(id), MessageID: id.String(), Queue: contract.QueueChunks}, func() error {
			p.acked[i].Store(true)
			return nil
		})
		d.OnLeavePlace(leave)
		p.running.Go(func() {
			defer leave()
			c.w.handle(ctx, &job{d: d, pipelined: true})
		})
	}
}

// split publishes a separate message for each row that may still need a message, and acks the chunk.
func (c *Chunks) split(ctx context.Context, d *amqp.Delivery, ids []uuid.UUID) error {
	messages, err := c.messagesOf(ctx, ids)
	if err != nil {
		return err
	}
	if err := c.w.cfg.Messages.Publish(ctx, messages...); err != nil {
		return err
	}
	return c.w.ack(d)
}

// messagesOf returns the messages that replace a chunk. A suspended lane cannot read the rows, so each row gets a
// message.
func (c *Chunks) messagesOf(ctx context.Context, ids []uuid.UUID) (messages []amqp.Message, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var rows []delivery.Row
	s := c.w.suspension.Load()
	err = c.w.cfg.Retry.Do(ctx, "read the rows of a chunk", s.givesUp, func(ctx context.Context) (err error) {
		rows, err = c.rows(ctx, ids)
		return err
	})
	if err != nil && s.givesUp(err) {
		for _, id := range ids {
			messages = append(messages, wakeup.WithBody(c.w.cfg.Type, wakeup.OnlyID(id), "", 0))
		}
		return messages, nil
	}
	for _, r := range rows {
		// In the other final states, a dead letter or an alert may be missing.
		if r.Status != delivery.Sent && r.Status != delivery.Cancelled {
			messages = append(messages, wakeup.Message(r))
		}
	}
	return messages, err
}

// take acquires a slot of a semaphore, unless ctx ends first.
func take(ctx context.Context, tokens chan<- struct{}) bool {
	if ctx.Err() != nil {
		return false
	}
	select {
	case tokens <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// progress tracks the rows of one chunk.
type progress struct {
	ids     []uuid.UUID
	running sync.WaitGroup
	left    chan struct{} // gets a value for each row that has left the window
	acked   []atomic.Bool
}

// await returns when every row has left the window, or ctx has ended.
func (p *progress) await(ctx context.Context) {
	for range p.ids {
		select {
		case <-p.left:
		case <-ctx.Done():
			return
		}
	}
}

func (p *progress) unfinished() (ids []uuid.UUID) {
	for i, id := range p.ids {
		if !p.acked[i].Load() {
			ids = append(ids, id)
		}
	}
	return ids
}
