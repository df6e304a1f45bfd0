package kafkaclient

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// broker is how an address takes a connection.
type broker func(context.Context) (net.Conn, error)

var errRefused = errors.New("connection refused")

func refuses(context.Context) (net.Conn, error) { return nil, errRefused }

func drops(ctx context.Context) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func hangs(context.Context) (net.Conn, error) {
	client, server := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, server) }()
	return client, nil
}

func answersAfter(delay time.Duration) broker {
	return func(context.Context) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			if _, err := server.Read(make([]byte, 100)); err == nil {
				time.Sleep(delay)
				_, _ = server.Write([]byte{0, 0, 0, 1, 0})
			}
		}()
		return client, nil
	}
}

// dialerOf returns a function that dials a:9092, and says how long that took.
func dialerOf(t *testing.T, a, b broker) func() (time.Duration, error) {
	brokers := map[string]broker{"a:9092": a, "b:9092": b, "[::1]:9092": refuses}
	d := newDialer([]string{"a:9092", "b", "[::1]"}, func(ctx context.Context, _, addr string) (net.Conn, error) { return brokers[addr](ctx) })
	d.client = t.Context()
	return func() (time.Duration, error) {
		began := time.Now()
		conn, err := d.dial(t.Context(), "tcp", "a:9092")
		if err == nil {
			require.NoError(t, conn.Close())
		}
		return time.Since(began), err
	}
}

func TestABrokerIsGivenUpOnlyIfAnotherAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		a, b broker
		took time.Duration
		want error
	}{
		"it answers":                {answersAfter(0), hangs, 0, nil},
		"it hangs":                  {hangs, answersAfter(0), patience, errSilent},
		"it drops connections":      {drops, answersAfter(0), patience, errSilent},
		"it refuses connections":    {refuses, answersAfter(0), 0, errRefused},
		"all are slow":              {answersAfter(3 * time.Second), answersAfter(3 * time.Second), 3 * time.Second, nil},
		"all hang":                  {hangs, hangs, patience + probeTimeout, nil},
		"its probe times out first": {drops, answersAfter(probeTimeout - patience/2), probeTimeout + patience/2, errSilent},
		"the others are down":       {answersAfter(3 * time.Second), refuses, 3 * time.Second, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // for the slow brokers
				took, err := dialerOf(t, c.a, c.b)()
				require.ErrorIs(t, err, c.want)
				require.Equal(t, c.took, took)
			})
		})
	}
}

func TestASlowBrokerIsReachedAtTheNextAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := dialerOf(t, answersAfter(3*time.Second), answersAfter(0))
		_, err := dial()
		require.ErrorIs(t, err, errSilent)
		time.Sleep(time.Minute)
		_, err = dial()
		require.NoError(t, err)
	})
}

func TestASilentBrokerCostsNoSecondWaitAndIsUsedAgainAfterItsRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		dial := dialerOf(t, func(ctx context.Context) (net.Conn, error) {
			if repaired.Load() {
				return answersAfter(0)(ctx)
			}
			return hangs(ctx)
		}, answersAfter(0))
		for _, want := range []time.Duration{patience, 0} {
			took, err := dial()
			require.ErrorIs(t, err, errSilent)
			require.Equal(t, want, took)
		}
		repaired.Store(true)
		time.Sleep(probeTimeout)
		_, err := dial()
		require.NoError(t, err)
	})
}
