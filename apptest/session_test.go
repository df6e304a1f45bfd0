package apptest

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

type runnerFunc func(task) outcome

func (f runnerFunc) do(_ context.Context, t task, _ func(string)) outcome { return f(t) }

func (runnerFunc) close() error { return nil }

func TestASearchKeepsACrowdedRunThatLostEmails(t *testing.T) {
	saved := fixture.ReadCase(t, "judge/testdata/records/dual-write.json.gz")
	s := &Session{Parallel: 2, schedule: new(pretended).schedule(t, quietMachine), running: map[string]*attempt{}}
	lossy, dir := saved.Records[0], filepath.Join(s.schedule.Dir, "0001")
	s.schedule.learned, s.schedule.File.Within, lossy.Steps = saved.Learned, time.Second, nil
	s.beside.idle = []runner{runnerFunc(func(run task) outcome {
		s.running[run.Fault].ticks = []pressure{crowded}
		return outcome{Record: lossy, err: os.MkdirAll(filepath.Join(dir, "logs"), 0o755)}
	})}
	s.alone.idle = []runner{runnerFunc(func(task) outcome { return outcome{Record: saved.Learned.Runs[0]} })}

	tried, err := s.Run(t.Context(), record.Schedule{}, dir)
	require.NoError(t, err)
	require.Zero(t, tried.Result.Lost)
	require.DirExists(t, filepath.Join(s.schedule.Dir, "crowded-1", "logs"))
	require.Contains(t, s.Conclude().Headline(), "crowded-1")
}
