package backlog

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/platform/kafka/kafkaclient"
)

// errNoLeader fails the requests for offsets, but no ping.
var errNoLeader = errors.New("the leader is silent")

// growingTopic has the offsets 100 to 200 at its start, and gets ten events a second.
type growingTopic struct {
	began    time.Time
	commitAt func(second int64) (int64, error)
}

func (g growingTopic) second() int64 { return int64(time.Since(g.began).Seconds()) }

func (g growingTopic) ping(context.Context) error {
	_, err := g.commitAt(g.second())
	if errors.Is(err, errNoLeader) {
		return nil
	}
	return err
}

func (g growingTopic) partitions(context.Context) ([]kafkaclient.Partition, error) {
	next, err := g.commitAt(g.second())
	if err != nil {
		return nil, err
	}
	emptied := kafkaclient.Partition{Partition: 1, Start: 7, Committed: -1, End: 7}
	return []kafkaclient.Partition{{Start: 100, Committed: next, End: 200 + 10*g.second()}, emptied}, nil
}

func (g growingTopic) committed(context.Context) (map[int32]int64, error) {
	next, err := g.commitAt(g.second())
	return map[int32]int64{0: next}, err
}

func TestTheWaitEndsWithTheBacklogOrAtALimit(t *testing.T) {
	down := errors.New("connection refused")
	for name, c := range map[string]struct {
		commitAt func(second int64) (int64, error)
		seconds  float64
		want     error
	}{
		"nothing waits":             {func(int64) (int64, error) { return 200, nil }, 0, nil},
		"later events do not count": {func(s int64) (int64, error) { return 100 + 5*s, nil }, 20, nil},
		"no commit":                 {func(int64) (int64, error) { return -1, nil }, 15, errNoProgress},
		"progress stops":            {func(s int64) (int64, error) { return 100 + min(s, 10), nil }, 25, errNoProgress},
		"progress is slow":          {func(s int64) (int64, error) { return 100 + s, nil }, 60, errTooLong},
		"Kafka is down":             {func(int64) (int64, error) { return 0, down }, 4, down},
		"Kafka falls silent": {func(s int64) (int64, error) {
			if s >= 2 {
				time.Sleep(time.Minute)
			}
			return 100, nil
		}, 6, errNoResponse},
		"a leader is replaced": {func(s int64) (int64, error) {
			if s < 12 {
				return 0, errNoLeader
			}
			return 100 + 1000*(s/20), nil
		}, 20, nil},
		"a leader is never replaced": {func(int64) (int64, error) { return 0, errNoLeader }, 15, errNoOffsets},
		"Kafka fails briefly": {func(s int64) (int64, error) {
			if s < 3 {
				return 0, down
			}
			return 23 * s, nil
		}, 10, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // for the request to the silent Kafka
				topic := growingTopic{began: time.Now(), commitAt: c.commitAt}
				require.ErrorIs(t, await(t.Context(), topic), c.want)
				require.InDelta(t, c.seconds, time.Since(topic.began).Seconds(), 0.1)
			})
		})
	}
}
