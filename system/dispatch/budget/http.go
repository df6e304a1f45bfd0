package budget

import (
	"net/http"
	"strconv"
	"time"

	"mailproof/system/provider"
)

// Lookups makes each request of next take a permit, because the provider counts a lookup like an email.
func (b *Budget) Lookups(next http.RoundTripper) http.RoundTripper { return lookups{b, next} }

type lookups struct {
	budget *Budget
	next   http.RoundTripper
}

func (l lookups) RoundTrip(req *http.Request) (*http.Response, error) {
	permit, err := l.budget.TakeAfter(req.Context(), Lookup, 0)
	if err != nil {
		return nil, err
	}
	resp, err := l.next.RoundTrip(req)
	switch {
	case err != nil:
		permit.Done(Reply{Result: provider.Undecided})
	case resp.StatusCode == http.StatusTooManyRequests:
		// A lookup's Retry-After holds the emails back only briefly, because the limit may concern lookups alone.
		wait, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
		permit.Done(Reply{Result: provider.Throttled, RetryAfter: time.Duration(min(max(wait, 0), 1)) * time.Second})
	default:
		permit.Done(Reply{Result: provider.Accepted})
	}
	return resp, err
}
