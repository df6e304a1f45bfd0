package faults

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/internal/testwait"
)

// sleeper is a process that sends one email after the other, each under a key of
// its own, and does nothing while it is stopped. What it left unsent when it was
// stopped its mate sends.
type sleeper struct {
	server *smtp.Server
	looks  bool // at the clock, before the dot
	pauses atomic.Int64
	wakes  atomic.Int64

	mu      sync.Mutex
	awake   chan struct{} // closed while it runs
	current string        // key under way
	mate    func(key string)
}

func startSleeper(t *testing.T, s *smtp.Server, looks bool) *sleeper {
	v := &sleeper{server: s, looks: looks, awake: make(chan struct{})}
	close(v.awake)
	v.mate = func(key string) { _ = v.send("mate.w1", key) }
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("k%d", i)
			v.mu.Lock()
			v.current = key
			v.mu.Unlock()
			_ = v.send("sleeper.w1", key)
		}
	}()
	t.Cleanup(func() { cancel(); <-done })
	return v
}

func (*sleeper) Name() string                  { return "sleeper" }
func (*sleeper) PID() int                      { return 4711 }
func (*sleeper) Kill(context.Context) error    { return errors.New("is not killed here") }
func (*sleeper) Restart(context.Context) error { return errors.New("is not started here") }

func (v *sleeper) Pause(context.Context) error {
	v.pauses.Add(1)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.awake = make(chan struct{})
	if v.mate != nil {
		go v.mate(v.current)
	}
	return nil
}

func (v *sleeper) Resume(context.Context) error {
	v.wakes.Add(1)
	v.mu.Lock()
	defer v.mu.Unlock()
	close(v.awake)
	return nil
}

// stopped waits while the process is stopped, and reports whether it was.
func (v *sleeper) stopped() bool {
	v.mu.Lock()
	awake := v.awake
	v.mu.Unlock()
	select {
	case <-awake:
		return false
	default:
		<-awake
		return true
	}
}

func (v *sleeper) send(client, key string) error {
	conn, err := net.Dial("tcp", v.server.Addr())
	if err != nil {
		return err
	}
	return handOver(conn, client, key+"@x.test", key, func() error {
		if client == "sleeper.w1" && v.stopped() && v.looks {
			return errors.New("too late")
		}
		return nil
	})
}

func noGap() time.Duration { return time.Millisecond }

func TestPauseWhileHeldWakesAWorkerWhoseMailIsGone(t *testing.T) {
	for name, looks := range map[string]bool{"it looks at the clock": true, "it sends all the same": false} {
		t.Run(name, func(t *testing.T) {
			s := server(t, smtp.Plain)
			v := startSleeper(t, s, looks)
			f := asFault(PausedWhileHeld(s, v, 3, 300*time.Millisecond, noGap))
			run := NewRun(f, clock)
			require.NoError(t, run.Inject(t.Context()))
			require.NoError(t, run.Wait(t.Context()))
			require.NoError(t, run.Remove(t.Context()))
			require.NoError(t, run.Witness(t.Context()))
			record := run.Record()
			require.Equal(t, evidence.Installed, record.Outcome, record.Reason)
			require.Equal(t, 3, record.Count)
			require.Len(t, record.Keys, 3)
			require.EqualValues(t, 3, v.wakes.Load())
			require.Contains(t, record.Witness, "process id 4711")
			want, sent := 1, "; 0 of them sent it"
			if !looks {
				want, sent = 2, "; 3 of them sent it"
			}
			require.Contains(t, record.Witness, sent)
			for _, key := range record.Keys {
				require.Equal(t, want, s.Verdict(key).Copies, key)
			}
			require.Empty(t, s.Holds())
			require.Empty(t, s.Rules())
		})
	}
}

func TestPauseWhileHeldThatIsCutShortLeavesTheProcessRunning(t *testing.T) {
	s := server(t, smtp.Plain)
	v := startSleeper(t, s, true)
	f := asFault(PausedWhileHeld(s, v, 1, time.Hour, noGap))
	run := NewRun(f, clock)
	require.NoError(t, run.Inject(t.Context()))
	testwait.Until(t, func() bool { return v.pauses.Load() == 1 }, "the process is paused")
	require.NoError(t, run.Remove(t.Context()))
	require.EqualValues(t, 1, v.wakes.Load())
	require.NoError(t, run.Witness(t.Context()))
	require.Empty(t, run.Record().Witness)
}

// A sender that had given its session up is not one that was woken.
func TestPauseWhileHeldDoesNotCountASenderThatHadLeft(t *testing.T) {
	s := server(t, smtp.Plain)
	hung := &hungUp{server: s}
	f := asFault(PausedWhileHeld(s, hung, 1, 0, noGap))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			hung.dataThenNothing()
		}
	}()
	run := NewRun(f, clock)
	require.NoError(t, run.Inject(t.Context()))
	require.NoError(t, run.Wait(t.Context()))
	require.NoError(t, run.Remove(t.Context()))
	cancel()
	<-done
	require.Equal(t, evidence.Indeterminate, run.Record().Outcome)
	require.Contains(t, run.Record().Reason, "had given up")
}

// hungUp closes its session just before it is stopped.
type hungUp struct {
	sleeper
	server *smtp.Server
	conn   atomic.Pointer[net.Conn]
}

// dataThenNothing ends a session after DATA.
func (h *hungUp) dataThenNothing() {
	conn, err := net.Dial("tcp", h.server.Addr())
	if err != nil {
		return
	}
	h.conn.Store(&conn)
	_ = handOver(conn, "sleeper.w1", "a@x.test", "k", func() error { return errors.New("gives up") })
}

func (h *hungUp) Pause(ctx context.Context) error {
	hold, err := h.server.AwaitHold(ctx, nil)
	if err != nil {
		return err
	}
	if err := (*h.conn.Load()).Close(); err != nil {
		return err
	}
	_, err = h.server.AwaitHold(ctx, func(x script.Hold) bool { return x.ID == hold.ID && x.PeerGone })
	return err
}

func (*hungUp) Resume(context.Context) error { return nil }
