// Package offsets shows and moves the Kafka offsets of notifyd's consumer group, to
// repair a wrong reset (CASE-3).
//
// It moves them only while the group has no members, because a running bridge would
// overwrite them. docs/runbooks/kafka-offset-reset.md says where to.
package offsets

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/kafka/kafkaclient"
	"mailproof/system/platform/observe"
)

// Group of a topic.
type Group struct {
	Brokers []string
	// KafkaOpts of the client: TLS and login.
	KafkaOpts []kgo.Opt
	Group     string
	Topic     string
}

// Target is where to move the offsets. Set one field.
type Target struct {
	Earliest bool
	Latest   bool
	Since    time.Time // the first record written at this time or later
}

// ErrMembers is returned while processes belong to the group. notifyd is a static
// member: one that was killed remains one until its session ends.
var ErrMembers = errors.New("the group still has members: stop every notifyd, then wait for NOTIFYD_KAFKA_SESSION_TIMEOUT")

// Show returns the partitions in order, and the number of members.
func (g Group) Show(ctx context.Context) (partitions []observe.Partition, members int, err error) {
	err = g.with(func(admin *kadm.Client) error {
		if partitions, err = observe.Partitions(ctx, admin, g.Group, g.Topic); err != nil {
			return err
		}
		members, err = g.members(ctx, admin)
		return err
	})
	return partitions, members, err
}

// Move commits new offsets and returns them.
func (g Group) Move(ctx context.Context, to Target) (partitions []observe.Partition, err error) {
	err = g.with(func(admin *kadm.Client) error {
		members, err := g.members(ctx, admin)
		if err != nil {
			return err
		}
		if members > 0 {
			return fmt.Errorf("%w (%d)", ErrMembers, members)
		}
		offsets, err := g.target(ctx, admin, to)
		if err != nil {
			return err
		}
		done, err := admin.CommitOffsets(ctx, g.Group, offsets)
		if err == nil {
			err = done.Error()
		}
		if err != nil {
			return fmt.Errorf("commit offsets: %w", err)
		}
		partitions, err = observe.Partitions(ctx, admin, g.Group, g.Topic)
		return err
	})
	return partitions, err
}

func (g Group) with(do func(*kadm.Client) error) error {
	client, err := kafkaclient.New(g.Brokers, g.KafkaOpts, kgo.ClientID("notifyd-offsets"))
	if err != nil {
		return fmt.Errorf("offsets of group %s: %w", g.Group, err)
	}
	defer client.Close()
	if err := do(kadm.NewClient(client)); err != nil {
		return fmt.Errorf("offsets of group %s: %w", g.Group, err)
	}
	return nil
}

func (g Group) target(ctx context.Context, admin *kadm.Client, to Target) (kadm.Offsets, error) {
	var listed kadm.ListedOffsets
	var err error
	switch {
	case to.Earliest:
		listed, err = admin.ListStartOffsets(ctx, g.Topic)
	case to.Latest:
		// The events of an open transaction are still to come.
		listed, err = admin.ListCommittedOffsets(ctx, g.Topic)
	case !to.Since.IsZero():
		// Past the last record this is the end.
		listed, err = admin.ListOffsetsAfterMilli(ctx, to.Since.UnixMilli(), g.Topic)
	default:
		return nil, errors.New("no target: set earliest, latest or a time")
	}
	if err == nil {
		err = listed.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("list offsets of topic %s: %w", g.Topic, err)
	}
	return listed.Offsets(), nil
}

func (g Group) members(ctx context.Context, admin *kadm.Client) (int, error) {
	groups, err := admin.DescribeGroups(ctx, g.Group)
	if err != nil {
		return 0, fmt.Errorf("describe group: %w", err)
	}
	described := groups[g.Group]
	if described.Err != nil && !errors.Is(described.Err, kerr.GroupIDNotFound) {
		return 0, fmt.Errorf("describe group: %w", described.Err)
	}
	return len(described.Members), nil
}
