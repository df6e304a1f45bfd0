package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// askLimit limits one question about a topic.
const askLimit = 2 * time.Second

// CheckTopic returns an error that names the topic, if Kafka says that it does not exist or
// that this user may not see it. It returns nil if Kafka does not answer.
func CheckTopic(ctx context.Context, client *kgo.Client, topic string) error {
	d, _ := describe(ctx, client, topic)
	switch {
	case errors.Is(d.Err, kerr.UnknownTopicOrPartition):
		return errNoTopic(topic)
	case errors.Is(d.Err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("topic %s: this Kafka user has no right to it", topic)
	}
	return nil
}

func errNoTopic(topic string) error {
	return fmt.Errorf("topic %s does not exist in Kafka: create it", topic)
}

func describe(ctx context.Context, client *kgo.Client, topic string) (kadm.TopicDetail, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	topics, err := kadm.NewClient(client).ListTopics(ctx, topic)
	if _, ok := errors.AsType[*kadm.AuthError](err); ok {
		return kadm.TopicDetail{Err: kerr.TopicAuthorizationFailed}, nil
	}
	return topics[topic], err
}

// advise logs each setting of the topic with which events can be lost or handled twice.
func (c *Consumer) advise(ctx context.Context, client *kgo.Client) {
	log := c.cfg.Log.With("topic", c.cfg.Topic)
	d, err := describe(ctx, client, c.cfg.Topic)
	var settings topicSettings
	if err == nil {
		settings, err = readSettings(ctx, client, c.cfg.Topic)
	}
	if err != nil && ctx.Err() == nil { // it takes the right DescribeConfigs, which nothing else needs
		log.Info("the settings of the Kafka topic cannot be read, so they are not checked", "error", err)
	}
	adviseOnCopies(log, d.Partitions.NumReplicas(), settings)
	adviseOnRetention(log, c.cfg.Remembers, settings)
	adviseOnDeletion(log, c.cfg.MinRetention, settings)
}

func adviseOnCopies(log *slog.Logger, replicas int, settings topicSettings) {
	inSync, known := settings.number("min.insync.replicas")
	if replicas == 1 || known && inSync < 2 {
		log.Warn("Kafka can acknowledge an event that only one broker has, and lose it with that broker: "+
			"give the topic 3 replicas and min.insync.replicas=2", "replicas", replicas, "min_insync_replicas", inSync)
	}
}

func adviseOnRetention(log *slog.Logger, remembers time.Duration, settings topicSettings) {
	ms, known := settings.number("retention.ms")
	if remembers > 0 && known && (ms < 0 || ms > remembers.Milliseconds()) {
		log.Warn("Kafka keeps events longer than this service keeps their keys, so it would not recognise an old event that is read again: "+
			"lower retention.ms of the topic, or raise the retention of this service", "retention_ms", ms, "keys_kept", remembers.String())
	}
}

func adviseOnDeletion(log *slog.Logger, minRetention time.Duration, settings topicSettings) {
	if policy := settings["cleanup.policy"]; strings.Contains(policy, "compact") {
		log.Warn("the Kafka topic is compacted, so an event can erase an unread one of the same booking: "+
			"set cleanup.policy=delete", "cleanup_policy", policy)
	}
	if ms, known := settings.number("retention.ms"); known && 0 <= ms && ms < minRetention.Milliseconds() {
		log.Warn("the retention of the Kafka topic is short, so an outage can lose events whose emails could still be sent: "+
			"raise retention.ms", "retention_ms", ms, "needed", minRetention.String())
	}
	if size, known := settings.number("retention.bytes"); known && size >= 0 && minRetention > 0 {
		log.Warn("the retention of the Kafka topic is limited by size, so a backlog can lose events of any age: "+
			"set retention.bytes=-1", "retention_bytes", size)
	}
}

// topicSettings are a topic's configuration, by name.
type topicSettings map[string]string

func (s topicSettings) number(name string) (n int64, known bool) {
	n, err := strconv.ParseInt(s[name], 10, 64)
	return n, err == nil
}

func readSettings(ctx context.Context, client *kgo.Client, topic string) (topicSettings, error) {
	ctx, cancel := context.WithTimeout(ctx, pingLimit)
	defer cancel()
	all, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, topic)
	settings := topicSettings{}
	for _, of := range all {
		err = errors.Join(err, of.Err)
		for _, setting := range of.Configs {
			settings[setting.Key] = setting.MaybeValue()
		}
	}
	return settings, err
}

// awaitTopic waits until the topic exists, or ctx ends. The client would wait without a word.
func (c *Consumer) awaitTopic(ctx context.Context, client *kgo.Client) {
	waiting := c.cfg.Retry
	waiting.Backoff.Max = min(waiting.Backoff.Max, time.Second) // the client may have found it meanwhile
	_ = waiting.Do(ctx, "wait for the Kafka topic", nil, func(ctx context.Context) error {
		err := CheckTopic(ctx, client, c.cfg.Topic)
		c.whyOutside.Store(&err)
		return err
	})
}

// fenced explains Kafka's FENCED_INSTANCE_ID.
func (c *Consumer) fenced() error {
	return fmt.Errorf("another process has joined the Kafka group %s as %s: give each process its own %s",
		c.cfg.Group, c.cfg.Member, c.cfg.MemberVariable)
}
