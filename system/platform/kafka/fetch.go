package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/failpoint"
)

// maxTopUpWait is ample for a fetch that finds records, also on a busy machine.
const maxTopUpWait = 250 * time.Millisecond

// poller is what fetchBatch needs of [kgo.Client].
type poller interface {
	BufferedFetchRecords() int64
	PollRecords(ctx context.Context, maxRecords int) kgo.Fetches
}

// fetchBatch waits for the next records.
//
// While a batch is handled, the client fetches the first records that arrive, and no more until they are polled.
// Those few would make a batch of their own, which takes about as long as a large one, and all later records
// would wait for it. So they are topped up with one more fetch. That may find nothing, and therefore gets at most
// a quarter of the time that the last batch took.
func fetchBatch(ctx context.Context, client poller, lastBatchTook time.Duration) kgo.Fetches {
	prefetched := client.BufferedFetchRecords() > 0
	fetches := client.PollRecords(ctx, batchSize())
	missing := batchSize() - fetches.NumRecords()
	if !prefetched || missing <= 0 || fetches.Err() != nil {
		return fetches
	}
	ctx, cancel := context.WithTimeout(ctx, min(lastBatchTook/4, maxTopUpWait))
	defer cancel()
	more := client.PollRecords(ctx, missing)
	if foundNothing(ctx, more) {
		return fetches
	}
	return append(fetches, more...)
}

// foundNothing reports whether a poll has returned only because its context ended.
func foundNothing(ctx context.Context, fetches kgo.Fetches) bool {
	return ctx.Err() != nil && fetches.NumRecords() == 0 && errors.Is(fetches.Err0(), ctx.Err())
}

func batchSize() int { return failpoint.Value("kafka.batch", batch) }
