// Package backlog waits until a consumer group has read the events that are in Kafka, so that no email overtakes a
// cancellation among them. A [Gate] does so for each scheduled email, and [Group.Await] for all emails after an outage.
//
// It follows the commits of the whole group, because any process may send the email of any partition. The wait of
// [Group.Await] ends while Kafka gives no offsets, because emails that are not scheduled must flow without Kafka too.
//
// It must not join the group or commit for it.
package backlog

import (
	"context"
	"fmt"
	"time"

	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/kafka/kafkaclient"
	"mailproof/system/platform/retry"
)

const (
	responseTimeout = 4 * time.Second
	// progressTimeout outlasts the join of an empty group, which takes 3 s by default, and 3 s more whenever a further
	// member has come meanwhile. A dead member or an open transaction can hold up a partition for much longer.
	progressTimeout = 15 * time.Second
	pollInterval    = 50 * time.Millisecond
	pingInterval    = 500 * time.Millisecond
)

var totalTimeout = failpoint.Value("backlog.total-timeout", time.Minute)

var (
	errNoResponse = fmt.Errorf("no offsets from Kafka for %s", responseTimeout)
	errNoOffsets  = fmt.Errorf("a broker answers, but Kafka has given no offsets for %s", progressTimeout)
	errNoProgress = fmt.Errorf("the group has committed nothing of the backlog for %s", progressTimeout)
	errTooLong    = fmt.Errorf("the group has not read the backlog within %s", totalTimeout)
)

// offsets are those of one group in one topic.
type offsets interface {
	// ping returns nil if any broker knows the topic. The offsets need certain brokers, and a cluster takes about 10 s to
	// replace one that has died.
	ping(context.Context) error
	partitions(context.Context) ([]kafkaclient.Partition, error)
	// committed leaves out the partitions without a commit.
	committed(context.Context) (map[int32]int64, error)
}

// sample is the result of one request for offsets.
type sample struct {
	unread int64
	err    error
}

// await returns nil once the backlog is read, or else why it has stopped waiting.
func await(ctx context.Context, source offsets) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	samples := make(chan sample)
	go poll(ctx, source, samples) // a request to a silent broker can outlast its context
	pings := make(chan struct{})
	go ping(ctx, source, pings)

	noResponse := time.NewTimer(responseTimeout)
	noProgress := time.NewTimer(progressTimeout)
	tooLong := time.After(totalTimeout)
	var last sample
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-noResponse.C:
			return last.explain(errNoResponse)
		case <-noProgress.C:
			if last.unread == 0 {
				return last.explain(errNoOffsets)
			}
			return last.explain(errNoProgress)
		case <-tooLong:
			return last.explain(errTooLong)
		case <-pings:
			noResponse.Reset(responseTimeout)
		case s := <-samples:
			if s.err != nil {
				last.err = s.err
				continue
			}
			if s.unread == 0 {
				return nil
			}
			noResponse.Reset(responseTimeout)
			if isFirst := last.unread == 0; isFirst || s.unread < last.unread {
				noProgress.Reset(progressTimeout)
			}
			last = s
		}
	}
}

func (s sample) explain(reason error) error {
	switch {
	case s.err != nil:
		return fmt.Errorf("%w: %w", reason, s.err)
	case s.unread > 0:
		return fmt.Errorf("%w (unread events: %d)", reason, s.unread)
	}
	return reason
}

// ping sends a signal for each ping that succeeds, until ctx ends.
func ping(ctx context.Context, source offsets, pings chan<- struct{}) {
	for retry.Sleep(ctx, pingInterval) == nil {
		if source.ping(ctx) != nil {
			continue
		}
		select {
		case pings <- struct{}{}:
		case <-ctx.Done():
		}
	}
}

// poll sends samples until ctx ends. It reads the end offsets once, so later events do not prolong the wait.
func poll(ctx context.Context, source offsets, samples chan<- sample) {
	var partitions []kafkaclient.Partition
	for ctx.Err() == nil {
		var committed map[int32]int64
		var err error
		if partitions == nil {
			partitions, err = source.partitions(ctx)
		} else {
			committed, err = source.committed(ctx)
		}
		select {
		case samples <- sample{unread: countUnread(partitions, committed), err: err}:
		case <-ctx.Done():
		}
		_ = retry.Sleep(ctx, pollInterval) // the loop sees the end of ctx
	}
}

// countUnread counts a partition without a commit from its start.
func countUnread(partitions []kafkaclient.Partition, committed map[int32]int64) (unread int64) {
	for _, p := range partitions {
		next := max(p.Start, p.Committed, committed[p.Partition])
		unread += max(p.End-next, 0)
	}
	return unread
}
