package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/internal/sleep"
)

// Rewind imitates a wrong reset of offsets (CASE-3). It kills a consumer, moves every group of
// the topic back to the beginning, and restarts the consumer.
type Rewind struct {
	*series[rewound]
	brokers []string
	topic   string
}

// rewound is the consumer groups that were moved back, by so many records.
type rewound struct {
	groups  []string
	records int64
}

// NewRewind prepares one rewinding.
func NewRewind(brokers []string, topic string, victim Process) *Rewind {
	r := &Rewind{brokers: brokers, topic: topic}
	r.series = newSeries[rewound]("rewind", "topic "+topic, 1, func(ctx context.Context) error {
		return killAndRestart(ctx, victim, func() error { return r.rewind(context.WithoutCancel(ctx)) })
	})
	return r
}

// memberWait bounds the wait for the end of a dead member's session.
const memberWait = time.Minute

func (r *Rewind) rewind(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, memberWait)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.brokers...))
	if err != nil {
		return fmt.Errorf("rewind: %w", err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	listed, err := admin.ListGroups(ctx)
	if err != nil {
		return fmt.Errorf("rewind: consumer groups: %w", err)
	}
	var all rewound
	for _, fetched := range admin.FetchManyOffsets(ctx, listed.Groups()...) {
		committed, reads := fetched.Fetched[r.topic]
		if fetched.Err != nil || !reads {
			continue
		}
		records, err := r.rewindGroup(ctx, admin, fetched.Group, committed)
		if err != nil {
			return err
		}
		all.groups, all.records = append(all.groups, fetched.Group), all.records+records
	}
	if len(all.groups) == 0 {
		return fmt.Errorf("rewind: nobody reads topic %s", r.topic)
	}
	r.add(all)
	return nil
}

func (r *Rewind) rewindGroup(ctx context.Context, admin *kadm.Client, group string, committed map[int32]kadm.OffsetResponse) (records int64, err error) {
	if err := awaitEmpty(ctx, admin, group); err != nil {
		return 0, err
	}
	beginning := kadm.Offsets{}
	for partition, at := range committed {
		beginning.AddOffset(r.topic, partition, 0, -1)
		records += max(at.At, 0)
	}
	done, err := admin.CommitOffsets(ctx, group, beginning)
	if err == nil {
		err = done.Error()
	}
	if err != nil {
		return 0, fmt.Errorf("rewind: group %s: %w", group, err)
	}
	return records, nil
}

func awaitEmpty(ctx context.Context, admin *kadm.Client, group string) error {
	for {
		groups, err := admin.DescribeGroups(ctx, group)
		if err != nil {
			return fmt.Errorf("rewind: group %s: %w", group, err)
		}
		if len(groups[group].Members) == 0 {
			return nil
		}
		if !sleep.For(ctx, 200*time.Millisecond) {
			return fmt.Errorf("rewind: group %s still has members: %w", group, ctx.Err())
		}
	}
}

// Rewound is how many records came again.
func (r *Rewind) Rewound() int64 {
	seen, err := r.results("rewindings")
	if err != nil || len(seen) == 0 {
		return 0
	}
	return seen[0].records
}

// Witness wants every group to have read the topic to its end a second time.
func (r *Rewind) Witness(ctx context.Context) (Witness, error) {
	n := r.Rewound()
	if n == 0 {
		return Witness{}, errors.New("no record was to come again")
	}
	if err := allRead(ctx, r.brokers, r.topic); err != nil {
		return Witness{}, err
	}
	return Witness{
		Text:  fmt.Sprintf("the groups %v were moved back by %d records of %s, and have read to its end again", r.seen[0].groups, n, r.topic),
		Count: int(n),
	}, nil
}

// offsetsReset is [Rewind] as an outage, which ends when the sender runs again.
func offsetsReset(s Site, _ Params) Outage {
	return Outage{Target: "topic " + s.Topic, Processes: []string{s.Sender.Name()}, Inject: func(ctx context.Context) (Witness, error) {
		r := NewRewind(s.Brokers, s.Topic, s.Sender)
		err := killAndRestart(ctx, s.Sender, func() error { return r.rewind(ctx) })
		return counted(int(r.Rewound()), "records were to come again"), err
	}}
}
