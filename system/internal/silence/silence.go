// Package silence tells an SMTP sender how long one email may wait for a server that does not reply. Only the caller
// knows whether another provider could take the email, and only the sender sees the replies.
package silence

import (
	"context"
	"time"
)

// BeforeFailover is how long an email waits for a greeting or for the reply to a command, while another provider works.
const BeforeFailover = 10 * time.Second

type limitKey struct{}

// WithLimit returns a context under which a sender waits no longer than limit for each reply before the final dot.
func WithLimit(ctx context.Context, limit time.Duration) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
}

// Limit returns the limit of ctx, if it has one.
func Limit(ctx context.Context) (limit time.Duration, ok bool) {
	limit, ok = ctx.Value(limitKey{}).(time.Duration)
	return limit, ok
}
