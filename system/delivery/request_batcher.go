package delivery

import (
	"context"
	"crypto/sha256"
	"time"
	"uuid"
)

// overlappingRequests is how many requests start a second statement while one is running.
const overlappingRequests = 16

// RequestBatcher is a store whose callers share one statement, and so one commit, when their requests overlap.
// A request that waits for a lock would delay the others, so its store should be [Impatient].
type RequestBatcher struct {
	Requests
	requests batcher[NewRequest, RequestResult]
}

// NewRequestBatcher returns a batcher that uses two connections at most. timeout limits each shared statement.
func NewRequestBatcher(s Requests, timeout time.Duration) *RequestBatcher {
	return &RequestBatcher{Requests: s, requests: batcher[NewRequest, RequestResult]{
		maxBatch: maxBatch, maxConcurrent: 2, minBatch: overlappingRequests, timeout: timeout,
		id: func(r NewRequest) uuid.UUID {
			sum := sha256.Sum256([]byte(r.Request.Key))
			return uuid.UUID(sum[:])
		},
		several: func(ctx context.Context, all []NewRequest) ([]*RequestResult, error) {
			results, err := s.RequestEach(ctx, all)
			answers := make([]*RequestResult, len(results))
			for i := range results {
				answers[i] = &results[i]
			}
			return answers, err
		},
		one: func(ctx context.Context, r NewRequest) (RequestResult, error) {
			results, err := s.RequestEach(ctx, []NewRequest{r})
			return results[0], err
		},
	}}
}

// RequestEach is [Requests.RequestEach] for one request after the other. An error may be that of another caller's request.
func (b *RequestBatcher) RequestEach(ctx context.Context, all []NewRequest) (results []RequestResult, err error) {
	results = make([]RequestResult, len(all))
	for i, r := range all {
		results[i], err = b.requests.ask(ctx, r)
		if err != nil {
			break
		}
	}
	return results, err
}
