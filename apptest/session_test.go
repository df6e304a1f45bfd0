package apptest

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
)

type runnerFunc func(parallel.Task) parallel.Outcome

func (f runnerFunc) Do(_ context.Context, t parallel.Task, _ func(string)) parallel.Outcome {
	return f(t)
}

func (runnerFunc) Close() error { return nil }

func TestASearchKeepsACrowdedRunThatLostEmails(t *testing.T) {
	saved := fixture.ReadCase(t, "judge/testdata/records/dual-write.json.gz")
	s := &Session{Parallel: 2, scheduler: new(pretended).scheduler(t, quietMachine), running: map[string]*attempt{}}
	lossy, dir := saved.Records[0], filepath.Join(s.scheduler.Dir, "0001")
	s.scheduler.learned, s.scheduler.File.Within, lossy.Steps = saved.Learned, time.Second, nil
	s.beside.GiveBack(runnerFunc(func(run parallel.Task) parallel.Outcome {
		s.running[run.Fault].ticks = []pressure{crowded}
		return parallel.Outcome{Record: lossy, Err: os.MkdirAll(filepath.Join(dir, "logs"), 0o755)}
	}), true)
	s.alone.GiveBack(runnerFunc(func(parallel.Task) parallel.Outcome { return parallel.Outcome{Record: saved.Learned.Runs[0]} }), true)

	tried, err := s.Run(t.Context(), record.Schedule{}, dir)
	require.NoError(t, err)
	require.Zero(t, tried.Result.Lost)
	require.DirExists(t, filepath.Join(s.scheduler.Dir, "crowded-1", "logs"))
	require.Contains(t, s.Conclude().Headline(), "crowded-1")
}
