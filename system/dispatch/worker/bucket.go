package worker

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"mailproof/system/platform/retry"
)

// Bucket is a token bucket that releases tokens in batches and takes unused tokens back. It limits one lane, in
// addition to the permits of the account's budget. It is safe for concurrent use by the workers of one lane.
//
// Workers that get their tokens one by one also query the database one by one: at 500 emails per second, each email has
// a statement and a commit of its own. Workers that get their tokens at the same moment share a statement
// (delivery.BatchingStore), and leave the machine to the tickets until the next batch.
type Bucket struct {
	tokens   *rate.Limiter
	began    time.Time
	every    time.Duration // time between two batches; 0: tokens come one by one
	returned atomic.Int64
}

var _ Limiter = (*Bucket)(nil)

// maxBatchInterval is short enough not to show in a count of emails per second.
const maxBatchInterval = 50 * time.Millisecond

// NewBucket returns a bucket that holds at most one token per worker. A batch serves half of the
// workers, so that the others can finish their emails meanwhile.
func NewBucket(perSecond float64, workers int) *Bucket {
	b := &Bucket{tokens: rate.NewLimiter(rate.Limit(perSecond), workers), began: time.Now()}
	if batch := min(float64(workers)/2, perSecond*maxBatchInterval.Seconds()); batch >= 2 {
		b.every = time.Duration(batch / perSecond * float64(time.Second))
	}
	return b
}

// Wait takes a token that was returned, or else waits for the batch that contains the limiter's next token. The only
// error is ctx.Err().
func (b *Bucket) Wait(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	for n := b.returned.Load(); n > 0; n = b.returned.Load() {
		if b.returned.CompareAndSwap(n, n-1) {
			return nil
		}
	}
	now := time.Now()
	token := b.tokens.ReserveN(now, 1)
	wait := token.DelayFrom(now)
	if wait > 0 && b.every > 0 {
		due := now.Add(wait).Sub(b.began)
		wait += (b.every - due%b.every) % b.every
	}
	if wait > 0 && retry.Sleep(ctx, wait) != nil {
		token.Cancel()
		return ctx.Err()
	}
	return nil
}

// Return gives a token back for the next call of Wait.
func (b *Bucket) Return() { b.returned.Add(1) }
