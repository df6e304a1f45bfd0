package notifyd

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"mailproof/system/intake/lostevents"
	"mailproof/system/platform/observe"
)

// sampleAnew takes a sample as a new process does.
func (s bridged) sampleAnew(t *testing.T, id string, partitions ...observe.Partition) {
	t.Helper()
	watch := unreadWatch(s.connections)
	saved, err := watch.Load(t.Context())
	require.NoError(t, err)
	require.NoError(t, watch.Sample(t.Context(), saved, lostevents.Topic{ID: id, Partitions: partitions}))
}

// deletedAlerts returns the telling words of each alert about the service's topic.
func (s bridged) deletedAlerts(t *testing.T) []string {
	t.Helper()
	return s.texts(t, `SELECT substring(details FROM 'offsets \d+ to \d+|\d+, and it now ends at \d+|made anew') FROM alerts
		WHERE kind = 'events-deleted' AND split_part(dedupe_key, '/', 1) = '`+s.cfg.KafkaTopic+`' AND details LIKE '%bookingd re-emit%'`)
}

func TestEventsThatKafkaDeletedUnreadRaiseOneAlert(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	type samples = []observe.Partition
	for name, c := range map[string]struct {
		samples samples
		want    []string
	}{
		"behind the start":            {samples{{Committed: 1, Start: 6}, {Committed: 1, Start: 6}}, []string{"offsets 1 to 5"}},
		"before the first commit":     {samples{{Committed: -1}, {Committed: -1, Start: 6}}, []string{"offsets 0 to 5"}},
		"the offset has expired too":  {samples{{Committed: 1}, {Committed: 3}, {Committed: -1, Start: 6}}, []string{"offsets 3 to 5"}},
		"in a topic that is new":      {samples{{Committed: 90, End: 90}, {Committed: -1}, {Committed: -1, Start: 6}}, []string{"90, and it now ends at 7", "offsets 0 to 5"}},
		"all were read":               {samples: samples{{Committed: 1}, {Committed: 6, Start: 6}, {Committed: -1, Start: 6}}},
		"a new group on an old topic": {samples: samples{{Committed: -1, Start: 6}, {Committed: -1, Start: 6}}},
	} {
		s.cfg.KafkaTopic = name
		for _, p := range c.samples {
			p.End = cmp.Or(p.End, 7)
			s.sampleAnew(t, "", p)
		}
		require.ElementsMatch(t, c.want, s.deletedAlerts(t), name)
	}
}

func TestTheBridgeFindsAGapWithoutACommitAndKeepsThePosition(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	s.cfg.KafkaTopic = "events"
	require.NoError(t, unreadWatch(s.connections).Check(t.Context(), 0, -1, 6))
	require.Empty(t, s.deletedAlerts(t), "a new group")
	s.sampleAnew(t, "", observe.Partition{Committed: 9, End: 9})
	require.NoError(t, unreadWatch(s.connections).Check(t.Context(), 0, -1, 2))
	require.NoError(t, unreadWatch(s.connections).Check(t.Context(), 0, -1, 12))
	require.Equal(t, []string{"offsets 9 to 11"}, s.deletedAlerts(t))
}

func TestALogThatKafkaLostOrReplacedRaisesOneAlert(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	type sample struct {
		id             string
		committed, end int64
	}
	const shortened = "60, and it now ends at 30"
	for name, c := range map[string]struct {
		samples []sample
		want    []string
	}{
		"the offsets went back too":   {[]sample{{"a", 60, 60}, {"a", 30, 30}}, []string{shortened}},
		"the offsets stayed":          {[]sample{{"a", 60, 60}, {"a", 60, 30}, {"a", 60, 31}}, []string{shortened}},
		"the offsets are gone":        {[]sample{{"", 60, 60}, {"", -1, 30}}, []string{shortened}},
		"the same loss twice":         {[]sample{{"a", 60, 60}, {"a", 30, 30}, {"a", 60, 60}, {"a", 30, 30}}, []string{shortened, shortened}},
		"a new and shorter topic":     {[]sample{{"a", 60, 60}, {"b", -1, 0}}, []string{"made anew"}},
		"a new and longer topic":      {[]sample{{"a", 60, 60}, {"b", -1, 90}}, []string{"made anew"}},
		"a new one before any commit": {[]sample{{"a", -1, 0}, {"b", -1, 0}}, []string{"made anew"}},
		"a new one after no id":       {[]sample{{"a", 60, 60}, {"", 61, 61}, {"b", -1, 90}}, []string{"made anew"}},
		"a first start":               {samples: []sample{{"a", -1, 60}}},
		"the first id":                {samples: []sample{{"", 60, 60}, {"a", 60, 60}}},
		"an id that is missing once":  {samples: []sample{{"a", 60, 60}, {"", 60, 60}, {"a", 60, 60}}},
		"the offsets are moved":       {samples: []sample{{"a", 60, 60}, {"a", 0, 90}, {"a", 90, 90}}},
		"the offsets are deleted":     {samples: []sample{{"a", 60, 60}, {"a", -1, 60}}},
	} {
		s.cfg.KafkaTopic = name
		for _, at := range c.samples {
			for range 2 {
				s.sampleAnew(t, at.id, observe.Partition{Committed: at.committed, End: at.end})
			}
		}
		require.ElementsMatch(t, c.want, s.deletedAlerts(t), name)
	}
}

func TestPositionsOfAnEarlierReleaseRaiseNothing(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	s.cfg.KafkaTopic = "events"
	s.cfg.KafkaGroup = "g"
	_, err := s.pool.Exec(t.Context(), `INSERT INTO kafka_positions (consumer_group, topic, partition, next_offset)
		VALUES ('g', 'events', 0, 60), ('g', 'events', 1, 40)`) // the second is of a topic that was deleted long ago
	require.NoError(t, err)
	first := observe.Partition{Committed: 60, End: 60}
	s.sampleAnew(t, "a", first)
	s.sampleAnew(t, "a", first, observe.Partition{Partition: 1, Committed: -1})
	require.Empty(t, s.deletedAlerts(t))
}

// onDisk starts a broker from a folder, lets change work on it, and stops it after the sample of a new notifyd.
func (s bridged) onDisk(t *testing.T, disk string, change func(*kfake.Cluster), opts ...kfake.Opt) {
	t.Helper()
	broker, err := kfake.NewCluster(append(opts, kfake.NumBrokers(1), kfake.DataDir(disk))...)
	require.NoError(t, err)
	defer broker.Close()
	change(broker)
	s.cfg.KafkaBrokers = broker.ListenAddrs()
	sampler := newSampler(s.connections)
	defer sampler.close()
	saved, err := sampler.lostEvents.Load(t.Context())
	require.NoError(t, err)
	topic, err := sampler.events(t.Context())
	require.NoError(t, err)
	require.NoError(t, sampler.lostEvents.Sample(t.Context(), saved, topic))
}

// thirtyAreRead writes events, and commits them for the group.
func thirtyAreRead(t *testing.T) func(*kfake.Cluster) {
	return func(broker *kfake.Cluster) {
		if broker.TopicInfo("events") == nil {
			require.NoError(t, broker.CreateTopic("events", 1, nil))
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.DefaultProduceTopic("events"))
		require.NoError(t, err)
		defer client.Close()
		for range 30 {
			require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("ticket")).FirstErr())
		}
		admin := kadm.NewClient(client)
		ends, err := admin.ListEndOffsets(t.Context(), "events")
		require.NoError(t, err)
		require.NoError(t, admin.CommitAllOffsets(t.Context(), "g", ends.Offsets()))
	}
}

func TestARestoredDiskOfKafkaRaisesTheAlertAndARestartDoesNot(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	s.cfg.KafkaTopic = "events"
	s.cfg.KafkaGroup = "g"
	disk := t.TempDir()
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	s.onDisk(t, disk, thirtyAreRead(t))
	require.NoError(t, os.CopyFS(snapshot, os.DirFS(disk)))
	s.onDisk(t, disk, thirtyAreRead(t))
	require.Empty(t, s.deletedAlerts(t))
	s.onDisk(t, snapshot, func(*kfake.Cluster) {})
	require.Equal(t, []string{"60, and it now ends at 30"}, s.deletedAlerts(t))
}

func TestAnotherClusterIsNoticedByTheTopicsIDOrItsEnd(t *testing.T) {
	t.Parallel()
	withoutIDs := kversion.Stable()
	withoutIDs.SetMaxKeyVersion(int16(kmsg.Metadata), 9)
	withoutIDs.SetMaxKeyVersion(int16(kmsg.Produce), 12)
	withoutIDs.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 9)
	withoutIDs.SetMaxKeyVersion(int16(kmsg.OffsetFetch), 9)
	for want, opts := range map[string][]kfake.Opt{"made anew": nil, "30, and it now ends at 0": {kfake.MaxVersions(withoutIDs)}} {
		s := newBridged(t)
		s.cfg.KafkaTopic = "events"
		s.cfg.KafkaGroup = "g"
		s.onDisk(t, t.TempDir(), thirtyAreRead(t), opts...)
		s.onDisk(t, t.TempDir(), func(broker *kfake.Cluster) { require.NoError(t, broker.CreateTopic("events", 1, nil)) }, opts...)
		require.Equal(t, []string{want}, s.deletedAlerts(t))
	}
}

func TestEventsThatKafkaLostRaiseOneAlert(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	s.cfg.KafkaTopic = "events"
	for range 2 {
		require.NoError(t, unreadWatch(s.connections).Lost(t.Context(), &kgo.ErrDataLoss{Partition: 3, ConsumedTo: 9, ResetTo: 4}))
	}
	raised := s.texts(t, `SELECT dedupe_key FROM alerts WHERE kind = 'events-deleted' AND details LIKE '%9 to 4%bookingd re-emit%'`)
	require.Equal(t, []string{"events/3"}, raised)
}
