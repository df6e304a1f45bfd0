package targets

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/overdue"
)

// A service that fails just before it would be killed has failed, and the evidence
// says so.
func TestOwnEndIsNotRecordedAsKill(t *testing.T) {
	ctx := t.Context()
	g, err := guardian.Start(ctx, os.DevNull)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, g.Stop(context.Background())) })
	var ends []evidence.Process
	p := &program{
		name: "service-1", guardian: g,
		command: guardian.Command{Path: "/bin/sh", Args: []string{"-c", "exit 7"}},
		emit: func(e evidence.Process) {
			if e.Event != "started" {
				ends = append(ends, e)
			}
		},
	}
	for range 50 {
		require.NoError(t, p.Begin(ctx))
		require.NoError(t, p.Kill(ctx))
		how, err := p.AwaitEnd(ctx)
		require.NoError(t, err)
		last := ends[len(ends)-1]
		require.Equal(t, how == "exit status 7", last.Event == "exited", "%s, recorded as %s", how, last.Event)
	}
	require.Len(t, ends, 50)
}

// The evidence names every event of a process in the order in which it happened,
// and the address is always that of the current life.
func TestProcessIsRecordedThroughItsLives(t *testing.T) {
	ctx := t.Context()
	g, err := guardian.Start(ctx, os.DevNull)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, g.Stop(context.Background())) })
	const script = `trap 'exit 0' TERM
		echo '{"msg":"listening","addr":"127.0.0.1:'$$'"}'
		echo 'no JSON'
		echo '{"msg":"ready"}'
		while :; do sleep 0.01; done`
	log := filepath.Join(t.TempDir(), "service.log")
	var mu sync.Mutex
	var events []string
	p := &program{
		name: "service-1", guardian: g,
		command: guardian.Command{
			Path: "/bin/sh", Args: []string{"-c", script}, Env: []string{"PATH=/usr/bin:/bin"}, Stdout: log, Stderr: log,
		},
		emit: func(e evidence.Process) {
			if e.Event == "terminated" {
				time.Sleep(200 * time.Millisecond) // a busy machine: the exit must not overtake its cause
			}
			mu.Lock()
			defer mu.Unlock()
			events = append(events, e.Event)
		},
	}
	require.NoError(t, p.start(ctx))
	first := p.PID()
	require.Equal(t, fmt.Sprintf("127.0.0.1:%d", first), p.addr())
	require.Error(t, p.Begin(ctx), "it runs already")
	require.NoError(t, p.Pause(ctx))
	require.NoError(t, p.Resume(ctx))

	require.NoError(t, p.Restart(ctx))
	require.NotEqual(t, first, p.PID())
	require.Equal(t, fmt.Sprintf("127.0.0.1:%d", p.PID()), p.addr())
	require.NoError(t, p.Terminate(ctx))
	how, err := p.AwaitEnd(ctx)
	require.NoError(t, err)
	require.Equal(t, "exit status 0", how)
	require.Zero(t, p.PID())
	require.Empty(t, p.addr())
	require.Error(t, p.Pause(ctx), "it does not run")

	require.NoError(t, p.start(ctx))
	require.NoError(t, p.end(ctx, 20*time.Second))
	require.Equal(t, []string{
		"started", "ready", "paused", "resumed", "killed",
		"started", "ready", "terminated", "exited",
		"started", "ready", "exited",
	}, events)
}

func TestAProcessThatHangsIsOverdueAndOneThatCrashesIsNot(t *testing.T) {
	ctx := t.Context()
	g, err := guardian.Start(ctx, os.DevNull)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, g.Stop(context.Background())) })
	log := filepath.Join(t.TempDir(), "service.log")
	p := &program{
		name: "service-1", guardian: g, emit: func(evidence.Process) {},
		command: guardian.Command{Path: "/bin/sh", Args: []string{"-c", "echo the first life; exit 7"}, Stdout: log, Stderr: log},
	}
	err = p.start(ctx)
	require.Error(t, err)
	require.Nil(t, overdue.In(err))

	p.command.Args = []string{"-c", "exec /bin/sleep 3600"}
	require.NoError(t, p.Begin(ctx))
	ended, cancel := context.WithCancel(ctx)
	cancel()
	err = p.AwaitReady(timedOut{ended})
	require.NotNil(t, overdue.In(err))
	require.Regexp(t, `^service-1 was not ready \d+ s after its restart.*it had logged nothing$`, err.Error())
	_, err = p.AwaitEnd(timedOut{ended})
	require.NotNil(t, overdue.In(err))
	require.NoError(t, p.Kill(ctx))
}

// timedOut makes a cancelled context one whose time has just run out.
type timedOut struct{ context.Context }

func (timedOut) Err() error { return context.DeadlineExceeded }
