package notify

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/observe"
)

func TestEventsThatKafkaDeletedUnreadRaiseOneAlert(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	type samples = []observe.Partition
	for name, c := range map[string]struct {
		samples samples // each is taken by a new process
		want    []string
	}{
		"behind the start":            {samples{{Committed: 1, Start: 6}, {Committed: 1, Start: 6}}, []string{"offsets 1 to 5"}},
		"before the first commit":     {samples{{Committed: -1}, {Committed: -1, Start: 6}}, []string{"offsets 0 to 5"}},
		"the offset has expired too":  {samples{{Committed: 1}, {Committed: 3}, {Committed: -1, Start: 6}}, []string{"offsets 3 to 5"}},
		"in a topic that is new":      {samples{{Committed: 90}, {Committed: -1}, {Committed: -1, Start: 6}}, []string{"offsets 0 to 5"}},
		"all were read":               {samples: samples{{Committed: 1}, {Committed: 6, Start: 6}, {Committed: -1, Start: 6}}},
		"a new group on an old topic": {samples: samples{{Committed: -1, Start: 6}, {Committed: -1, Start: 6}}},
	} {
		s.cfg.KafkaTopic = name
		for _, p := range c.samples {
			require.NoError(t, s.unreadWatch().Sample(t.Context(), samples{p}))
		}
		raised := s.texts(t, `SELECT substring(details FROM 'offsets \d+ to \d+') FROM alerts
			WHERE kind = 'events-deleted' AND dedupe_key = '`+name+`/0' AND details LIKE '%bookingd re-emit%'`)
		require.ElementsMatch(t, c.want, raised, name)
	}
}

func TestEventsThatKafkaLostRaiseOneAlert(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	s.cfg.KafkaTopic = "events"
	for range 2 {
		require.NoError(t, s.unreadWatch().Lost(t.Context(), &kgo.ErrDataLoss{Partition: 3, ConsumedTo: 9, ResetTo: 4}))
	}
	raised := s.texts(t, `SELECT dedupe_key FROM alerts WHERE kind = 'events-deleted' AND details LIKE '%9 to 4%bookingd re-emit%'`)
	require.Equal(t, []string{"events/3"}, raised)
}
