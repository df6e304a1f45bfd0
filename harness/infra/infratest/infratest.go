// Package infratest is the conformance suite for every provider of package infra. It starts one
// stack and checks its addresses, separate virtual hosts, durability after SIGKILL, and a clean
// stop.
//
// It imports no provider.
package infratest

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

// Bounds of a stack that is not broken, generous for two busy cores.
const (
	startBound = 4 * time.Minute
	actBound   = 2 * time.Minute
	askBound   = 30 * time.Second
)

// Run takes a stack of the provider through the suite. The steps of a server build on
// each other, so they run in order, beside those of the other servers. The first that
// fails ends the run. pids says that Node.PID is a process that this machine's /proc shows.
func Run(t *testing.T, provider infra.Provider, pids bool) {
	logs := t.TempDir()
	require.NotEmpty(t, provider.Name())
	s := &suite{pids: pids, stack: start(t, provider, logs)}
	inOrder(t,
		step{"versions", s.versions},
		step{"nodes", s.nodes},
		step{"servers", s.servers},
		step{"restart of what runs", s.restarted},
		step{"restore", s.restored},
		step{"stop", s.stop},
	)
}

func (s *suite) servers(t *testing.T) {
	atOnce(t,
		step{"postgres", func(t *testing.T) {
			inOrder(t,
				step{"works", s.postgres},
				step{"keeps a commit across SIGKILL", s.postgresKilled},
				step{"paused", s.postgresPaused},
			)
		}},
		step{"kafka", func(t *testing.T) {
			inOrder(t,
				step{"works", s.kafka},
				step{"keeps an acknowledged record across SIGKILL", s.kafkaKilled},
				step{"paused", s.kafkaPaused},
			)
		}},
		step{"rabbitmq", func(t *testing.T) {
			inOrder(t,
				step{"works", s.rabbitmq},
				step{"virtual hosts are apart", s.vhosts},
				step{"keeps a confirmed message when the leader gets SIGKILL", s.leaderKilled},
				step{"goes on when the leader is paused", s.leaderPaused},
				step{"its leader moves on request", s.leaderMoved},
				step{"names the nodes of a queue's publishers", s.publishersNamed},
				step{"cancels consumers and keeps the queue", s.consumersCancelled},
				step{"closes the channel of a consumer that does not ack", s.consumersTimedOut},
				step{"blocks publishers while a node has an alarm", s.alarmed},
				step{"goes on when its leader is cut off", s.leaderCutOff},
			)
		}},
	)
}

type step struct {
	name string
	run  func(*testing.T)
}

// inOrder runs steps until one fails.
func inOrder(t *testing.T, steps ...step) {
	t.Helper()
	for _, s := range steps {
		if !t.Run(s.name, s.run) {
			return
		}
	}
}

// atOnce runs all steps together, on however few cores: they wait for servers.
// t.Parallel would run as many as there are cores.
func atOnce(t *testing.T, steps ...step) {
	t.Helper()
	var all sync.WaitGroup
	for _, s := range steps {
		all.Go(func() { t.Run(s.name, s.run) })
	}
	all.Wait()
}

type suite struct {
	pids  bool
	stack infra.Stack
	vhost string // that the queue of the suite is in
}

func start(t *testing.T, provider infra.Provider, logs string) infra.Stack {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), startBound)
	defer cancel()
	began := time.Now()
	stack, err := provider.Start(ctx, infra.Spec{
		LogDir:   logs,
		Progress: func(server, state string) { t.Logf("%5.1f s  %s: %s", time.Since(began).Seconds(), server, state) },
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		stopping, cancel := context.WithTimeout(context.Background(), actBound)
		defer cancel()
		require.NoError(t, stack.Stop(stopping), "a second stop")
	})
	t.Logf("started in %.1f s", time.Since(began).Seconds())
	return stack
}

func (s *suite) versions(t *testing.T) {
	v := s.stack.Versions()
	require.NotEmpty(t, v.Postgres)
	require.NotEmpty(t, v.RabbitMQ)
	require.NotEmpty(t, v.Kafka)
	require.NotEmpty(t, v.Provider)
}

func (s *suite) nodes(t *testing.T) {
	require.Len(t, s.stack.RabbitMQ().Nodes(), 3)
	names := map[string]bool{}
	for _, n := range s.stack.Nodes() {
		require.NotEmpty(t, n.Name())
		require.False(t, names[n.Name()], "two nodes are called %s", n.Name())
		names[n.Name()] = true
		require.True(t, n.Running(), n.Name())
		require.FileExists(t, n.Log())
		require.True(t, filepath.IsAbs(n.Log()))
		s.requireState(t, n, alive)
	}
}

func (s *suite) kill(t *testing.T, n infra.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), actBound)
	defer cancel()
	pid := n.PID()
	require.NoError(t, n.Kill(ctx))
	require.False(t, n.Running())
	s.requireGone(t, pid)
	require.NoError(t, n.Kill(ctx), "killing what is gone")
	require.Error(t, n.Pause(ctx), "pausing what is gone")
	require.Error(t, n.Resume(ctx), "resuming what is gone")
}

func (s *suite) restart(t *testing.T, n infra.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), actBound)
	defer cancel()
	before := n.PID()
	began := time.Now()
	require.NoError(t, n.Restart(ctx))
	require.True(t, n.Running())
	if s.pids {
		require.NotEqual(t, before, n.PID())
	}
	t.Logf("%s restarted in %.1f s", n.Name(), time.Since(began).Seconds())
}

func (s *suite) pause(t *testing.T, n infra.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), askBound)
	defer cancel()
	require.NoError(t, n.Pause(ctx))
	require.True(t, n.Running(), "a paused process exists")
	s.requireState(t, n, halted)
}

func (s *suite) resume(t *testing.T, n infra.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), askBound)
	defer cancel()
	require.NoError(t, n.Resume(ctx))
	s.requireState(t, n, alive)
}

// restarted checks Restart of nodes that run, and of one that is paused.
func (s *suite) restarted(t *testing.T) {
	var steps []step
	for _, n := range []infra.Node{s.stack.Postgres(), s.stack.Kafka(), s.stack.RabbitMQ().Nodes()[0]} {
		steps = append(steps, step{n.Name(), func(t *testing.T) {
			s.restart(t, n)
			if n.Name() == s.stack.Postgres().Name() {
				s.pause(t, n)
				s.restart(t, n)
			}
		}})
	}
	atOnce(t, steps...)
	s.postgres(t)
}

// restored breaks a server of each kind and wants all of them to work again.
func (s *suite) restored(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), actBound)
	defer cancel()
	require.NoError(t, s.stack.Restore(ctx), "nothing is broken")
	r := s.stack.RabbitMQ()
	require.NoError(t, r.Alarm(ctx, r.Nodes()[0], true))
	require.NoError(t, r.CutOff(ctx, r.Nodes()[2]))
	require.NoError(t, s.stack.Postgres().Kill(ctx))
	require.NoError(t, s.stack.Kafka().Pause(ctx))
	began := time.Now()
	require.NoError(t, s.stack.Restore(ctx))
	t.Logf("restored in %.1f s", time.Since(began).Seconds())
	s.postgres(t)
	require.NoError(t, publish(ctx, s.stack.RabbitMQ().URLs(s.vhost)[2], "to a whole cluster"))
	require.NoError(t, s.produce(ctx, topic, "after the restoration"))
	s.awaitOnline(t)
}

// stop checks that nothing answers and no process is left.
func (s *suite) stop(t *testing.T) {
	beside, err := s.stack.Guardian().Launch(t.Context(), guardian.Command{Path: "/bin/sleep", Args: []string{"1000"}})
	require.NoError(t, err)
	var pids []int
	for _, n := range s.stack.Nodes() {
		pids = append(pids, n.PID())
	}
	// A paused and a killed node must not hold it up.
	require.NoError(t, s.stack.RabbitMQ().Nodes()[0].Pause(t.Context()))
	require.NoError(t, s.stack.RabbitMQ().Nodes()[1].Kill(t.Context()))

	ctx, cancel := context.WithTimeout(t.Context(), actBound)
	defer cancel()
	began := time.Now()
	require.NoError(t, s.stack.Stop(ctx))
	t.Logf("stopped in %.1f s", time.Since(began).Seconds())
	for _, pid := range pids {
		s.requireGone(t, pid)
	}
	require.False(t, beside.Running(), "a process beside the servers is left")
	require.NoError(t, s.stack.Stop(ctx), "a second stop")
}
