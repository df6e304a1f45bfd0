package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"mailproof/system/platform/handover"
	"mailproof/system/platform/retry"
)

const (
	// heartbeatEvery is how soon the other members hear that one has left or joined. Its partitions wait as long.
	heartbeatEvery = time.Second
	// slowBatch is the age of a batch from which a ping does not show that the handler works.
	slowBatch = 5 * time.Second
	// joinLimit is how long a member that leaves waits for the response to a join, and leaveRequestLimit for that to
	// its leave. Both fit into leaveLimit.
	joinLimit         = time.Second
	leaveRequestLimit = 3 * time.Second
)

var errUnfinished = errors.New("a batch is stored, but cannot be passed on")

// Run consumes until ctx ends, and returns nil then. An error means that the
// configuration is unusable. A missing topic is waited for.
func (c *Consumer) Run(ctx context.Context) error {
	servers := handover.Watch{Probe: c.probe, After: c.leaveAfter}
	for ctx.Err() == nil && c.awaitHandler(ctx, servers) == nil {
		if err := c.consumeUntilOutage(ctx, servers); err != nil {
			return err
		}
	}
	return nil
}

// awaitHandler returns nil once the handler can work, or the error of ctx.
func (c *Consumer) awaitHandler(ctx context.Context, servers handover.Watch) error {
	c.waitingSince.CompareAndSwap(0, time.Now().UnixNano())
	defer c.waitingSince.Store(0)
	if c.unfinished { // a server can pass every probe, and yet refuse what Finish does
		_ = retry.Safely(func() error { return c.cfg.Handler.Finish(ctx) }) // the batch is read again in any case
	}
	return servers.AwaitWorking(ctx, c.cfg.Retry, "handle events")
}

// probe tests the handler's servers. Works writes, so a member that is not held up only pings them.
func (c *Consumer) probe(ctx context.Context) (err error) {
	isWaiting := c.waitingSince.Load() != 0
	if isWaiting {
		defer func() { c.whyOutside.Store(&err) }()
	}
	if c.cfg.Ping != nil {
		if err := c.cfg.Ping(ctx); err != nil {
			return err
		}
	}
	isHeldUp := isWaiting || c.Busy() > min(slowBatch, c.leaveAfter)
	if isHeldUp && c.cfg.Handler.Works != nil {
		return c.cfg.Handler.Works(ctx)
	}
	return nil
}

// consumeUntilOutage is one membership in the group.
func (c *Consumer) consumeUntilOutage(ctx context.Context, servers handover.Watch) error {
	member, end := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer end()
	c.giveUp = func(cause error) {
		if member.Err() != nil {
			return
		}
		c.cfg.Log.Warn("leaving the Kafka group until this process can handle events again", "group", c.cfg.Group, "error", cause)
		c.whyOutside.Store(&cause)
		c.waitingSince.Store(time.Now().Add(-c.leaveAfter).UnixNano())
		end()
	}
	watching.Go(func() { c.giveUp(servers.AwaitOutage(member)) })
	c.uncommitted = false
	defer c.joined.Store(false)
	return c.consume(member)
}

// finish ends the membership if the handler's Finish takes too long. It does not do so twice in a row, or a batch that
// is only slow would never be committed.
func (c *Consumer) finish(ctx context.Context) error {
	if !c.unfinished {
		finishing, done := context.WithCancel(ctx)
		defer done()
		go c.giveUpIfStuck(finishing, c.giveUp)
	}
	err := c.cfg.Handler.Finish(ctx)
	c.unfinished = err != nil
	return err
}

// giveUpIfStuck calls giveUp unless ctx ends in time. That time starts anew whenever all members are blocked.
func (c *Consumer) giveUpIfStuck(ctx context.Context, giveUp func(error)) {
	stuck := handover.Watch{After: c.leaveAfter, Probe: func(context.Context) error {
		if c.cfg.Blocked != nil && c.cfg.Blocked() {
			return nil
		}
		return errUnfinished
	}}
	if err := stuck.AwaitOutage(ctx); ctx.Err() == nil {
		giveUp(err)
	}
}

// staticMember leaves its group when it is closed. The client does not do that for a member with an instance id, whose
// partitions would then wait for the end of its session.
type staticMember struct {
	client *kgo.Client
	cfg    *Config
	// abort ends the client's requests, because it would wait for a join.
	abort context.CancelFunc
}

func (m staticMember) CloseAllowingRebalance() {
	m.client.AllowRebalance()
	isJoining := m.stopHeartbeats() != nil
	if id, _ := m.client.GroupMetadata(); id != "" || isJoining {
		if err := m.requestLeave(id); err != nil {
			m.cfg.Log.Warn("the Kafka group was not left, the broker will notice by itself", "group", m.cfg.Group, "error", err)
		}
	}
	if isJoining {
		m.abort()
	}
	m.client.Close()
}

// stopHeartbeats also keeps the client from joining again. It fails if a join is still unanswered.
func (m staticMember) stopHeartbeats() error {
	ctx, cancel := context.WithTimeout(context.Background(), joinLimit)
	defer cancel()
	return m.client.LeaveGroupContext(ctx)
}

// requestLeave names the member id, so that it cannot remove a later process of the same name. During the first join
// there is none yet.
func (m staticMember) requestLeave(id string) error {
	ctx, cancel := context.WithTimeout(context.Background(), leaveRequestLimit)
	defer cancel()
	request := kmsg.NewPtrLeaveGroupRequest()
	request.Group = m.cfg.Group
	request.MemberID = id // before version 3 of the request
	request.Members = []kmsg.LeaveGroupRequestMember{{MemberID: id, InstanceID: &m.cfg.Member}}
	response, err := request.RequestWith(ctx, m.client)
	if err != nil {
		return fmt.Errorf("leave as %s: %w", m.cfg.Member, err)
	}
	return kerr.ErrorForCode(response.ErrorCode) // an error of the member says that it is none any more
}
