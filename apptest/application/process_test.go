//go:build linux

package application

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

func TestProcessThatRedirectsIsReady(t *testing.T) {
	web := httptest.NewServer(http.RedirectHandler("http://127.0.0.1:1/unreachable", http.StatusMovedPermanently))
	defer web.Close()
	require.True(t, answers(t.Context(), web.URL))
}

func TestProcessGetsSIGTERMItself(t *testing.T) {
	for _, run := range []string{"sh worker.sh", "exec sh worker.sh", "cd . && exec sh worker.sh", "READY=1 exec sh worker.sh"} {
		file := File{Dir: t.TempDir(), Processes: map[string]Program{"worker": {Run: run, Again: time.Hour}}}
		inside := func(name string) string { return filepath.Join(file.Dir, name) }
		require.NoError(t, os.WriteFile(inside("worker.sh"), []byte("trap 'touch said; exit' TERM; touch ready; while :; do sleep 0.01; done"), 0o600))
		m, err := Open(t.Context(), file, t.TempDir(), func(string, string) {})
		require.NoError(t, err)
		s, err := m.Start(t.Context(), file, "run", t.TempDir(), 1, 1)
		require.NoError(t, err)
		testwait.Until(t, func() bool { _, err := os.Stat(inside("ready")); return err == nil }, "%s is ready", run)
		require.NoError(t, s.Supervisor.Processes()[0].Terminate(t.Context()))
		require.FileExists(t, inside("said"), run)
		require.NoError(t, s.Close(t.Context()))
		require.NoError(t, m.Close(t.Context()))
	}
}

func TestOnlyAProcessWithoutSIGTERMEndsByItself(t *testing.T) {
	file := File{Dir: t.TempDir(), Processes: map[string]Program{"worker": {Run: "sleep 600", Again: time.Millisecond}}}
	m, err := Open(t.Context(), file, t.TempDir(), func(string, string) {})
	require.NoError(t, err)
	s, err := m.Start(t.Context(), file, "run", t.TempDir(), 1, 1)
	require.NoError(t, err)
	worker := s.Supervisor.Processes()[0]
	require.NoError(t, worker.Terminate(t.Context()))
	testwait.Until(t, func() bool { return len(s.Supervisor.Events()) == 4 }, "the worker is started again")
	require.Equal(t, endedAfterTerm+"signal: terminated", s.Supervisor.Events()[2].What)

	require.NoError(t, syscall.Kill(worker.current().PID(), syscall.SIGTERM))
	testwait.Until(t, func() bool { return len(s.Supervisor.Events()) > 4 }, "the worker ends")
	require.Equal(t, Ended+"signal: terminated", s.Supervisor.Events()[4].What)
	require.NoError(t, s.Close(t.Context()))
	require.NoError(t, m.Close(t.Context()))
}

func TestProcessThatMayNotBeKilledHasNoCopies(t *testing.T) {
	file := File{Dir: t.TempDir(), Processes: map[string]Program{
		"clock": {Run: "sleep 60", Again: time.Hour}, "worker": {Run: "sleep 60", Again: time.Hour, Kill: true},
	}}
	m, err := Open(t.Context(), file, t.TempDir(), func(string, string) {})
	require.NoError(t, err)
	s, err := m.Start(t.Context(), file, "run", t.TempDir(), 1, 2)
	require.NoError(t, err)
	var names []string
	for _, p := range s.Supervisor.Processes() {
		names = append(names, p.Name())
	}
	require.Equal(t, []string{"clock", "worker", "worker-2"}, names)
	require.NoError(t, s.Close(t.Context()))
	require.NoError(t, m.Close(t.Context()))
}

func TestStartTimeoutLimitsTheWaitAndIsNamed(t *testing.T) {
	load := func(text string) (File, error) {
		return Load(write(t, "mailproof.yaml", "order: x\nprocesses: {web: {run: sleep 600, ready: 'http://127.0.0.1:$PORT/'}}\nstart-timeout: "+text))
	}
	for _, bad := range []string{"0s", "2h", "soon"} {
		_, err := load(bad)
		require.ErrorContains(t, err, "start-timeout")
	}
	for text, within := range map[string]time.Duration{"10s": time.Minute, "3m": time.Minute, "3m\nwithin: 20s": 20 * time.Second} {
		file, err := load(text)
		require.NoError(t, err)
		require.Equal(t, within, file.Within)
	}
	file, err := load("100ms")
	require.NoError(t, err)
	m, err := Open(t.Context(), file, t.TempDir(), func(string, string) {})
	require.NoError(t, err)
	_, err = m.Start(t.Context(), file, "run", t.TempDir(), 1, 1)
	require.NoError(t, m.Close(t.Context()))
	require.Regexp(t, "100ms.*start-timeout", err)
}

func TestAnErrorAboutMySQL8NamesMariaDB(t *testing.T) {
	file, collation := File{Services: []string{MySQL}}, errors.New("ERROR 1273 (HY000): Unknown collation: 'utf8mb4_0900_ai_ci'")
	require.ErrorContains(t, file.explainMariaDB(collation), "MariaDB")
	require.Equal(t, os.ErrNotExist, file.explainMariaDB(os.ErrNotExist))
	require.Equal(t, collation, File{}.explainMariaDB(collation))
}
