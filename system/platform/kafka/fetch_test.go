package kafka

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// backlog returns its prefetched records first, then those at the broker, and then waits.
type backlog struct{ prefetched, atBroker int }

func (b *backlog) BufferedFetchRecords() int64 { return int64(b.prefetched) }

func (b *backlog) PollRecords(ctx context.Context, maxRecords int) kgo.Fetches {
	for _, left := range []*int{&b.prefetched, &b.atBroker} {
		if n := min(*left, maxRecords); n > 0 {
			*left -= n
			return kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: []kgo.FetchPartition{{Records: make([]*kgo.Record, n)}}}}}}
		}
	}
	<-ctx.Done()
	return kgo.NewErrFetch(ctx.Err())
}

func TestPrefetchedRecordsAreToppedUp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		backlog
		lastBatchTook, wait time.Duration
		records             int
	}{
		"more arrived meanwhile": {backlog{3, 90}, time.Second, 0, 93},
		"more than a batch":      {backlog{3, 900}, time.Second, 0, batch},
		"a full batch":           {backlog{batch, 0}, time.Second, 0, batch},
		"an idle consumer":       {backlog{0, 1}, time.Second, 0, 1},
		"nothing more":           {backlog{3, 0}, 8 * time.Millisecond, 2 * time.Millisecond, 3},
		"after an outage":        {backlog{3, 0}, time.Hour, maxTopUpWait, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			fetches := fetchBatch(t.Context(), &c.backlog, c.lastBatchTook)
			require.NoError(t, fetches.Err(), name)
			require.Equal(t, c.records, fetches.NumRecords(), name)
			require.Equal(t, c.wait, time.Since(began), name)
		})
	}
}
