package infra

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"mailproof/internal/sleep"
)

const (
	askEvery = 100 * time.Millisecond
	// AskTimeout bounds one question to a server.
	AskTimeout = 3 * time.Second
	// RestartTimeout bounds [Node].Restart, with the recovery that it includes.
	RestartTimeout = 2 * time.Minute
	// StopTimeout is how long a server may take to stop by itself in a restart.
	StopTimeout = 30 * time.Second
)

// Await asks a starting server until it answers. It gives up when ctx ends, or when
// ended returns an error: the server has ended by itself.
func Await(ctx context.Context, ask func(context.Context) error, ended func(context.Context) error) error {
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	for {
		asking, cancel := context.WithTimeout(ctx, AskTimeout)
		err := ask(asking)
		cancel()
		if err == nil {
			return nil
		}
		if gone := ended(ctx); gone != nil {
			return gone
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-tick.C:
		}
	}
}

// Until asks until done, and returns err then. If ctx ends before, it returns the last err
// with that of ctx.
func Until(ctx context.Context, every time.Duration, ask func() (done bool, err error)) error {
	for {
		done, err := ask()
		if done {
			return err
		}
		if !sleep.For(ctx, every) {
			return errors.Join(err, ctx.Err())
		}
	}
}

// Loopback is the address of a port on this machine.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
