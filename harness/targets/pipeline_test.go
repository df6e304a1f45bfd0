package targets_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/harness/targets"
)

var servers = teststack.Shared{Spec: infra.Spec{RabbitNodes: 1}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

// built are the programs, which the first test builds.
var (
	building sync.Mutex
	built    *targets.Binaries
)

func binaries(t *testing.T) targets.Binaries {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	if built == nil {
		b, err := targets.Build(t.Context(), targets.BuildConfig{Dir: filepath.Join(servers.Dir(t), "bin")})
		require.NoError(t, err)
		built = &b
	}
	return *built
}

// journal collects process events.
type journal struct {
	mu     sync.Mutex
	events []string
}

func (j *journal) record(r evidence.Record) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events, r.Process.Name+" "+r.Process.Event)
}

func config(t *testing.T, name string, server *smtp.Server, j *journal) targets.PipelineConfig {
	t.Helper()
	return targets.PipelineConfig{
		Stack: servers.Stack(t), Name: name, SMTPAddr: server.Addr(), LogDir: t.TempDir(), Binaries: binaries(t), Policy: "at-least-once",
		RetryDelays: []time.Duration{200 * time.Millisecond, 500 * time.Millisecond}, MaxAttempts: 3,
		SendDeadline: 5 * time.Minute, Lease: 10 * time.Minute, SweepEvery: time.Second, SweepGrace: time.Hour,
		Record: j.record,
	}
}

func start(t *testing.T, cfg targets.PipelineConfig) *targets.Pipeline {
	t.Helper()
	p, err := targets.StartPipeline(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Stop(context.Background())) })
	return p
}

func mailServer(t *testing.T, rules ...smtp.Rule) *smtp.Server {
	t.Helper()
	s, err := smtp.Start(smtp.Options{Rules: rules})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func settle(t *testing.T, p *targets.Pipeline) {
	t.Helper()
	var last map[string]string
	require.Eventually(t, func() bool {
		var err error
		last, err = p.Pending(t.Context())
		return err == nil && len(last) == 0
	}, time.Minute, 100*time.Millisecond, "%v", last)
}

func confirm(t *testing.T, p *targets.Pipeline, n int) []string {
	t.Helper()
	keys := make([]string, n)
	for i := range n {
		id := fmt.Sprintf("b%d", i)
		outcome, err := p.Bookings.Confirm(t.Context(), id, fmt.Sprintf("guest%d@example.test", i))
		require.NoError(t, err)
		require.Equal(t, evidence.OpOK, outcome)
		keys[i] = p.Key(id, 1)
	}
	return keys
}

// A program that cannot start quotes its log, and nothing is left behind.
func TestStartFailureIsExplained(t *testing.T) {
	t.Parallel()
	server := mailServer(t)
	cfg := config(t, "broken", server, &journal{})
	cfg.Env = map[string]string{"NOTIFYD_LEASE": "1s"}
	_, err := targets.StartPipeline(t.Context(), cfg)
	require.ErrorContains(t, err, "NOTIFYD_LEASE")
	cfg.Name = "Not A Word"
	cfg.Stack = nil
	_, err = targets.StartPipeline(t.Context(), cfg)
	require.ErrorContains(t, err, "Stack")
	require.ErrorContains(t, err, "Name")
}
