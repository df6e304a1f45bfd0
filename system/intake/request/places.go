package request

import (
	"context"
	"errors"
	"net/http"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/retry"
)

const (
	// atOnce limits four things, each by itself: usual requests in the database, urgent ones, cancellations,
	// and large bodies that have arrived. So a flood of requests leaves connections to the
	// workers, and makes no urgent request wait.
	atOnce = 4
	// sharingAtOnce limits the requests that wait for a shared statement. They need no connection of their own.
	sharingAtOnce = 256
)

type places chan struct{}

var errBusy = errors.New("too many requests at once; nothing was done; repeat the request")

// take waits for a second at most.
func (p places) take(ctx context.Context) (leave func(), err error) {
	leave = func() { <-p }
	select {
	case p <- struct{}{}:
		return leave, nil
	default:
	}
	select {
	case p <- struct{}{}:
		return leave, nil
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
	return nil, errBusy
}

// inPlace runs do in a place. It goes on if the caller hangs up, so that no connection is lost for that.
func (s *Service) inPlace(r *http.Request, p places, do func(context.Context) error) error {
	leave, err := p.take(r.Context())
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), s.cfg.Timeout)
	defer cancel()
	return do(ctx)
}

// untilUnlocked repeats a call of a [delivery.Impatient] database while it meets a lock, and patience lasts. An
// application's transaction may hold a key for long, and a call that waited for it in Postgres would keep its place.
func untilUnlocked(ctx context.Context, patience time.Duration, try func() error) error {
	pause := retry.Backoff{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for n := 1; ; n++ {
		err := try()
		if !delivery.IsLockTimeout(err) {
			return err
		}
		httpserver.Aside(ctx, func() { _ = retry.Sleep(ctx, pause.After(n)) })
		if ctx.Err() != nil {
			return err
		}
	}
}
