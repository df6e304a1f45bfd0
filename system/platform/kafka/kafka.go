// Package kafka reads a topic as a member of a consumer group.
//
// It guarantees that the offsets of a batch are committed only after the whole
// batch was handled. A crash, or a commit that fails, brings the batch again. A
// rebalance waits for the batch, so two members never handle the same one, unless
// Kafka has declared one of them dead: then its commit is refused.
//
// It reads only committed records: those of an aborted transaction reach no handler, and an open
// transaction holds up its partition.
//
// It is a member only while its handler can work. It leaves the group when it stops, and when it has lacked one of the
// handler's servers for 30 s; its batch then stays uncommitted.
//
// No record stops the others: see [Handler]. Some may be handled ahead of their turn: see [Config.Overtake].
package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/handover"
	"mailproof/system/platform/kafka/kafkaclient"
	"mailproof/system/platform/kafka/overtake"
	"mailproof/system/platform/retry"
)

const (
	// leaveLimit is how long a consumer may take to leave its group. A member whose
	// group waits for a dead one gets no answer until that one's session is over, 45 s
	// at most, and no stop may wait for that.
	leaveLimit = 5 * time.Second
	// commitLimit limits one commit. One that failed is repeated after commitAgain at the latest.
	commitLimit = 5 * time.Second
	commitAgain = time.Second
	// pingLimit limits one ping at the start.
	pingLimit = 5 * time.Second
	// batch is how many records are handled together at most.
	batch = 500
	// maxBatchBytes limits the memory of one batch: a few kilobytes in Kafka can be gigabytes
	// here. The relay's batches have 1 MB.
	maxBatchBytes = 64 << 20
	// stuckAfter is far above the second that a batch takes, or ten with a record that
	// fails.
	stuckAfter = 30 * time.Second
)

type Config struct {
	Brokers []string
	// KafkaOpts of the client: TLS and login.
	KafkaOpts []kgo.Opt
	Topic     string
	Group     string
	// Member is the name of this static member. A process that was killed and comes back under it
	// takes its partitions at once. As a new member it would wait in the join until the session of
	// the killed process is over, and a stop would wait with it.
	Member string
	// MemberVariable is the setting that makes Member unique, for the error when it is not.
	MemberVariable string
	// Remembers is how long the handler recognises an event that it has seen. A topic that keeps
	// events longer causes a warning at the start. 0: for ever.
	Remembers time.Duration
	// MinRetention is how long an unread event stays useful. A topic that may delete events sooner
	// causes a warning at the start. 0: no retention is too short.
	MinRetention time.Duration
	// Deleted, which may be nil, hears that a partition starts after the group's next offset, so that
	// Kafka has deleted the records between them unread. next is -1 if the group may have no offset.
	// It is repeated until it succeeds, before any later record is handled.
	Deleted func(ctx context.Context, partition int32, next, start int64) error
	// Lost, which may be nil, hears that a broker has lost the end of a partition. It is repeated like Deleted.
	Lost func(context.Context, *kgo.ErrDataLoss) error
	// SessionTimeout: a process that is silent for longer loses its partitions.
	// Default 45 s, Kafka's own.
	SessionTimeout time.Duration
	// Handler processes the records. Nothing is committed before it has.
	Handler Handler
	// Committed is called after each commit; nil: nothing is.
	Committed func()
	Retry     retry.Retrier // waits for Kafka
	Log       *slog.Logger
	// Ping returns nil if this process reaches the handler's servers. It is called every few seconds, also during a
	// batch, and limits its own time. Without it, only a batch that is held up shows an outage.
	Ping func(context.Context) error
	// Blocked, which may be nil, reports whether the handler's Finish waits for something that holds up every member
	// alike. The member then stays in its group, because no other one could do its work.
	Blocked func() bool
	// Overtake is for a topic of booking events. Under a backlog, the handler then gets confirmations and urgent requests
	// ahead of their turn, unless a cancellation in the topic names them.
	Overtake bool
}

// Consumer hands the records of a topic to a handler.
type Consumer struct {
	cfg    Config
	joined atomic.Bool
	ready  chan struct{}
	// whyOutside is the reason that it is not a member, if one is known.
	whyOutside atomic.Pointer[error]
	advised    chan struct{} // closed when the topic's settings have been checked
	// began is when the present batch was received, in Unix nanoseconds; 0: there is none.
	began atomic.Int64
	// uncommitted is set while the last commit has failed, or a skipped batch has had none. Only Run uses it.
	uncommitted bool
	// lastBatchTook includes the commit. Only Run uses it.
	lastBatchTook time.Duration

	leaveAfter time.Duration // [handover.After], except in tests
	// waitingSince is since when it has lacked the handler's servers, in Unix nanoseconds; 0: it has not left for that.
	waitingSince atomic.Int64
	// giveUp ends the present membership.
	giveUp func(cause error)
	// unfinished is set while the Finish of the last batch has not succeeded. Only Run uses it.
	unfinished bool
	adviseOnce sync.Once
	// ahead belongs to the present membership. Only Run uses it.
	ahead *overtake.Reader
	// lostAt is when the topic was last deleted, or lost the end of a partition. Only Run uses it.
	lostAt time.Time

	mu sync.Mutex
	// committed are the partitions of a new topic that have an offset of this process; nil: the
	// topic was not deleted while it ran. See readAnew.
	committed map[int32]bool
	recreated time.Time
}

// staleFor is how long after a topic was deleted the group may have offsets of the old one: until
// each member has noticed it, and has committed.
const staleFor = 10 * time.Minute

// NewConsumer makes a consumer; Run connects it.
func NewConsumer(cfg Config) *Consumer {
	cfg.SessionTimeout = cmp.Or(cfg.SessionTimeout, 45*time.Second)
	cfg.MemberVariable = cmp.Or(cfg.MemberVariable, "name")
	cfg.Handler.Retry = cfg.Retry
	cfg.Retry.Timeout = pingLimit
	return &Consumer{cfg: cfg, ready: make(chan struct{}), advised: make(chan struct{}), leaveAfter: failpoint.Value("handover.after", handover.After)}
}

// Ready is closed when this member has joined its group for the first time.
func (c *Consumer) Ready() <-chan struct{} { return c.ready }

// Health returns an error if this member does not belong to its group, or if it has been
// busy with one batch for longer than stuckAfter.
func (c *Consumer) Health() error {
	if !c.joined.Load() {
		if why := c.whyOutside.Load(); why != nil && *why != nil {
			if c.waitingSince.Load() != 0 { // it stays outside by itself, so Kafka is not the cause
				return fmt.Errorf("reads no events until it can handle them: %w", *why)
			}
			return fmt.Errorf("not a member of the Kafka group: %w", *why)
		}
		return errors.New("not a member of the Kafka group")
	}
	if busy := c.Busy(); busy > stuckAfter {
		return fmt.Errorf("stuck for %s with events of topic %s, the log says why", busy.Round(time.Second), c.cfg.Topic)
	}
	return nil
}

// Busy returns how long the present batch has been processed, or how long the consumer has waited outside its group for
// the handler's servers; 0: it does neither.
func (c *Consumer) Busy() time.Duration {
	if began := cmp.Or(c.began.Load(), c.waitingSince.Load()); began != 0 {
		return time.Since(time.Unix(0, began))
	}
	return 0
}

// clientOpts returns the options that the group's client shares with the client that reads ahead.
func (c *Consumer) clientOpts() []kgo.Opt {
	return slices.Concat([]kgo.Opt{
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		// The client commits only what it has returned. Without the marker that ends a transaction, the
		// group would stay behind the end of the partition, and that would count as lag.
		kgo.KeepControlRecords(),
		// A topic that is made after the start must not stay unseen for the
		// default of five minutes.
		kgo.MetadataMaxAge(10 * time.Second),
		// After a leader change the new one is looked for at this pace; the
		// default of 5 s would be the outage.
		kgo.MetadataMinAge(250 * time.Millisecond),
	}, c.cfg.KafkaOpts)
}

// consume joins the group, and leaves it when ctx ends. An error means that the configuration is unusable.
func (c *Consumer) consume(ctx context.Context) error {
	requests, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	ahead := c.newReaderAhead()
	defer ahead.Stop()
	c.ahead = ahead
	client, err := kafkaclient.New(c.cfg.Brokers, c.clientOpts(),
		kgo.WithContext(requests),
		kgo.ConsumerGroup(c.cfg.Group),
		kgo.ConsumeTopics(c.cfg.Topic),
		kgo.InstanceID(c.cfg.Member),
		kgo.ClientID(c.cfg.Member),
		kgo.SessionTimeout(c.cfg.SessionTimeout),
		kgo.HeartbeatInterval(min(c.cfg.SessionTimeout/3, heartbeatEvery)),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		// The client sends one fetch at a time to a broker. After a restart, the first fetch can
		// miss partitions whose offsets are not known yet, and they are not read while it waits.
		// With the default, the first event after a restart was 5 s late.
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.MaxDecompressBatchBytes(maxBatchBytes),
		// A group without a commit starts with the oldest event, because the handlers
		// recognise an event that they have seen, and nothing replaces a missed one.
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.AdjustFetchOffsetsFn(c.startAt),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) {
			ahead.Assign(got[c.cfg.Topic])
			c.assigned(got)
		}),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, gone map[string][]int32) { ahead.Revoke(gone[c.cfg.Topic]) }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
			ahead.Revoke(gone[c.cfg.Topic])
			c.joined.Store(false)
		}),
	)
	if err != nil {
		return fmt.Errorf("kafka client: %w", err)
	}
	defer func() {
		if !leave(staticMember{client: client, cfg: &c.cfg, abort: abort}, leaveLimit) {
			c.cfg.Log.Warn("the Kafka group was not left in time, the broker will notice by itself", "group", c.cfg.Group)
		}
	}()
	if err := c.cfg.Retry.Do(ctx, "connect to Kafka", nil, client.Ping); err != nil {
		return nil // ctx ended
	}
	c.awaitTopic(ctx, client)
	go c.adviseOnce.Do(func() { defer close(c.advised); c.advise(ctx, client) })
	defer func() { <-c.advised }()
	for failures := 0; ctx.Err() == nil; {
		if c.poll(ctx, client) {
			failures = 0
			continue
		}
		// Polling returns errors at once: without a pause they would be a loop.
		failures++
		_ = retry.Sleep(ctx, c.cfg.Retry.Backoff.After(failures)) // the loop sees the end of ctx
	}
	return nil
}

// assigned is called at the end of each rebalance, also with nothing for this
// member: if there are more members than partitions, it stands by and is ready.
func (c *Consumer) assigned(got map[string][]int32) {
	c.joined.Store(true)
	c.whyOutside.Store(nil)
	select {
	case <-c.ready:
	default:
		close(c.ready)
	}
	c.cfg.Log.Info("partitions assigned", "topic", c.cfg.Topic, "partitions", fmt.Sprint(got[c.cfg.Topic]))
}

// poll handles one batch. It returns false when Kafka returned only errors.
func (c *Consumer) poll(ctx context.Context, client *kgo.Client) bool {
	recreated := false
	defer func() {
		client.AllowRebalance()
		if recreated {
			c.readAnew(client)
		}
	}()
	polling := ctx
	if c.uncommitted {
		var cancel context.CancelFunc
		polling, cancel = context.WithTimeout(ctx, commitAgain)
		defer cancel()
	}
	fetches := fetchBatch(polling, client, c.lastBatchTook)
	if ctx.Err() != nil {
		return true
	}
	if foundNothing(polling, fetches) {
		c.commit(ctx, client, nil)
		return true
	}
	failed := false
	fetches.EachError(func(topic string, partition int32, err error) {
		c.ahead.Stop()
		if big, ok := errors.AsType[*kgo.ErrDecompressTooLarge](err); ok {
			c.skip(ctx, client, big)
			return
		}
		if loss, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
			c.lostAt = time.Now()
			c.reportLost(ctx, loss)
			return
		}
		failed = true
		if errors.Is(err, kerr.UnknownTopicID) {
			c.lostAt = time.Now()
			recreated = true
			return
		}
		if errors.Is(err, kerr.FencedInstanceID) {
			why := c.fenced()
			c.whyOutside.Store(&why)
			c.cfg.Log.Error("two processes have the same name in Kafka, only one of them reads events", "error", why)
			return
		}
		c.cfg.Log.Warn("Kafka unavailable, retrying", "topic", topic, "partition", partition, "error", err)
	})
	records := fetches.Records()
	if len(records) == 0 {
		return !failed
	}
	c.began.Store(time.Now().UnixNano())
	defer func() {
		c.lastBatchTook = c.Busy()
		c.began.Store(0)
	}()
	if err := c.reportDeleted(ctx, client, fetches); err != nil {
		return true // ctx ended
	}
	if c.mayReadAhead(fetches) {
		c.ahead.Start(ctx, records)
	}
	if err := c.process(ctx, c.ahead.Unhandled(records)); err != nil {
		return true // ctx ended: not committed, read again
	}
	c.commit(ctx, client, records)
	c.handOnAhead(ctx, client, fetches)
	return true
}

// process hands the records to the handler, without the markers of transactions.
func (c *Consumer) process(ctx context.Context, records []*kgo.Record) error {
	events := slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return r.Attrs.IsControl() })
	if len(events) == 0 {
		return nil
	}
	handler := c.cfg.Handler
	if handler.Finish != nil {
		handler.Finish = c.finish
	}
	return handler.Process(ctx, events)
}

// readAnew subscribes to the topic again, because it was deleted: the client would never read a
// new one of the same name.
func (c *Consumer) readAnew(client *kgo.Client) {
	c.cfg.Log.Warn("the topic was deleted, reading the new one from its first event", "topic", c.cfg.Topic)
	c.mu.Lock()
	c.committed, c.recreated = map[int32]bool{}, time.Now()
	c.mu.Unlock()
	client.PurgeTopicsFromClient(c.cfg.Topic)
	client.AddConsumeTopics(c.cfg.Topic)
}

// startAt replaces the offsets of a topic that was deleted: Kafka before 4.2 can accept one for the
// new topic, whose first events it would skip. Events that are read twice are recognised.
func (c *Consumer) startAt(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.recreated) > staleFor {
		return offsets, nil
	}
	for partition := range offsets[c.cfg.Topic] {
		if !c.committed[partition] {
			offsets[c.cfg.Topic][partition] = kgo.NewOffset().AtStart()
		}
	}
	return offsets, nil
}

// skip parks a batch that takes too much memory, without its events. The client reads nothing
// behind it before it gets another offset.
func (c *Consumer) skip(ctx context.Context, client *kgo.Client, big *kgo.ErrDecompressTooLarge) {
	r := &kgo.Record{Topic: big.Topic, Partition: big.Partition, Offset: big.Offset}
	reason := fmt.Sprintf("the events from offset %d to %d take more than %d MB of memory, and are not kept here", big.Offset, big.NextOffset-1, maxBatchBytes>>20)
	err := c.cfg.Retry.Do(ctx, "park a batch", nil, func(ctx context.Context) error { return c.cfg.Handler.Park(ctx, r, reason) })
	if err == nil { // else ctx ended
		client.SetOffsets(map[string]map[int32]kgo.EpochOffset{big.Topic: {big.Partition: {Epoch: big.Epoch, Offset: big.NextOffset}}})
		c.uncommitted = true // no later event may come, and scheduled emails wait for the commit
	}
}

// commit also runs when ctx has ended, so that a restart does not read the batch
// again.
func (c *Consumer) commit(ctx context.Context, client *kgo.Client, records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitLimit)
	defer cancel()
	// The client knows what it has returned, of the partitions that are still this member's.
	err := client.CommitUncommittedOffsets(ctx)
	if c.uncommitted = err != nil; err != nil {
		c.cfg.Log.Warn("offsets not committed, retrying", "topic", c.cfg.Topic, "error", err)
		return
	}
	c.mu.Lock()
	if c.committed != nil {
		for _, r := range records {
			c.committed[r.Partition] = true
		}
	}
	c.mu.Unlock()
	if c.cfg.Committed != nil {
		c.cfg.Committed()
	}
}

// member of a consumer group; *kgo.Client is one.
type member interface{ CloseAllowingRebalance() }

// leave closes a member, and returns false if that took longer than limit: the
// process can end all the same, because its session ends at the broker.
func leave(m member, limit time.Duration) bool {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		m.CloseAllowingRebalance()
	}()
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-closed:
		return true
	case <-t.C:
		return false
	}
}
