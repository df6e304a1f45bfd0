package wire_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/joblog"
	"mailproof/apptest/wire"
	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

type hook = func(context.Context, wire.Step) wire.Action

// watched is a proxy with a record of what it has told.
type watched struct {
	*wire.Proxy
	mu     sync.Mutex
	steps  []wire.Step
	unseen []string
	jobs   joblog.Log
}

func watch(t testing.TB, protocol wire.Protocol, server string, before, after hook) *watched {
	t.Helper()
	w := &watched{}
	var err error
	w.Proxy, err = wire.Start(wire.Config{Protocol: protocol, Server: server, Jobs: &w.jobs, Hooks: wire.Hooks{
		Before: before, After: after, Statement: before,
		Done: func(s wire.Step) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.steps = append(w.steps, s)
		},
		Unseen: func(_ wire.Conn, why string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.unseen = append(w.unseen, why)
		},
	}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	return w
}

// told returns a line for each step so far, in the order of their requests, and for what was not seen.
func (w *watched) told() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	slices.SortFunc(w.steps, func(a, b wire.Step) int { return int(a.ID) - int(b.ID) })
	var lines []string
	for _, s := range w.steps {
		lines = append(lines, describe(s))
	}
	for _, why := range w.unseen {
		lines = append(lines, "unseen: "+why)
	}
	return lines
}

// describe marks with @ a step whose data holds the customer's address.
func describe(s wire.Step) string {
	line := s.Name
	if len(s.Writes) > 0 {
		line += fmt.Sprintf(" (%s)", strings.Join(s.Writes, ", "))
	}
	line += ": " + string(s.Effect)
	if s.Empty && s.Effect == wire.Unknown {
		line += ", empty"
	}
	if strings.Contains(string(s.Data), "ann@example.com") {
		line += " @"
	}
	return line
}

// on returns a hook that gives the action for the steps of one name.
func on(name string, action wire.Action) hook {
	return func(_ context.Context, s wire.Step) wire.Action {
		if s.Name == name {
			return action
		}
		return wire.Pass
	}
}
