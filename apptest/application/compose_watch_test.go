//go:build linux

package application

import (
	"context"
	"os/exec"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

// The name of a container is not among those that lead to the proxy.
const watchedProject = `services:
  queue: &redis {image: "redis:8-alpine", command: redis-server --protected-mode no, healthcheck: {test: redis-cli ping, interval: 1s, retries: 120}}
  hidden: *redis
  many: {<<: *redis, scale: 2}
  web: {image: "redis:8-alpine", command: sleep 3600, init: true}
`

func TestContainersReachTheirServersThroughProxies(t *testing.T) {
	ctx := t.Context()
	if out, err := exec.CommandContext(ctx, "sh", "-c", "docker compose ls && docker image inspect redis:8-alpine").CombinedOutput(); err != nil {
		t.Skipf("it needs docker compose and the image redis:8-alpine: %s", out)
	}
	if !isolate(t) {
		return
	}
	f := loadIn(t, "compose: compose.yaml\n", texts{"compose.yaml": watchedProject})
	m, err := Open(ctx, f, t.TempDir(), func(string, string) {})
	require.NoError(t, err)
	defer func() { require.NoError(t, m.Close(ctx)) }()
	s, err := m.Start(ctx, f, "first", t.TempDir(), 1, 1)
	require.NoError(t, err)
	require.NoError(t, s.Close(ctx))
	require.Equal(t, []string{"hidden", "many", "queue"}, m.Servers())

	s, err = m.StartWatched(ctx, f, "watched", t.TempDir(), 1, 1)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close(ctx)) }()
	redis := func(arguments string) string {
		out, _ := s.Shell.Output(ctx, "docker compose exec -T web redis-cli -h "+arguments) // nothing after an error
		return out
	}
	var taker atomic.Pointer[Process]
	s.Proxies.Watch(wire.Hooks{Before: func(ctx context.Context, step wire.Step) wire.Action {
		p, _ := s.Supervisor.Owner(step.Conn.Client.String())
		if taker.Store(p); p == nil {
			require.NoError(t, s.Project.KillOneOff(ctx, step.Conn.Client.Addr()))
			return wire.Cut
		}
		return wire.Pass
	}})
	require.Equal(t, "1", redis("queue lpush jobs a"))
	require.Equal(t, "web-1", taker.Load().Name())
	require.Equal(t, "PONG", redis("$COMPOSE_PROJECT_NAME-hidden-1 ping"))
	uncut, queue := map[string]string{}, s.Proxies.Services()[3]
	for _, service := range s.Proxies.Services() {
		uncut[service.Name] = service.Uncut()
	}
	const several = "a service with several containers gets no proxy"
	require.Equal(t, map[string]string{"queue": "", "hidden": "web-1 connects to it without the proxy", "many-1": several, "many-2": several}, uncut)

	ending, err := s.Shell.RunWith(ctx, "order", "docker compose run -T --rm web redis-cli -h queue lpush jobs b", nil)
	require.NoError(t, err)
	require.Equal(t, 128+9, ending.Status, "a one-off container is killed: %s", ending.Said)

	queue.Unreachable(true)
	require.Empty(t, redis("queue llen jobs"))
	queue.Unreachable(false)
	require.Equal(t, "1", redis("queue llen jobs"))
	require.NoError(t, queue.Kill(ctx))
	require.Empty(t, redis("queue llen jobs"))
	require.NoError(t, queue.Restart(ctx))
	require.Equal(t, "0", redis("queue llen jobs"), "this Redis has no append-only file")
}
