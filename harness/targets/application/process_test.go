//go:build linux

package application

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
		require.Eventually(t, func() bool { _, err := os.Stat(inside("ready")); return err == nil }, 10*time.Second, poll, run)
		require.NoError(t, s.Processes()[0].Terminate(t.Context()))
		require.FileExists(t, inside("said"), run)
		require.NoError(t, s.Close(t.Context()))
		require.NoError(t, m.Close(t.Context()))
	}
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
	for _, p := range s.Processes() {
		names = append(names, p.Name())
	}
	require.Equal(t, []string{"clock", "worker", "worker-2"}, names)
	require.NoError(t, s.Close(t.Context()))
	require.NoError(t, m.Close(t.Context()))
}
