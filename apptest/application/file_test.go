//go:build linux

package application

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestFileIsReadWithItsDefaults(t *testing.T) {
	path := write(t, "mailproof.yaml", `
services: [postgres]
processes:
  cron: ./send
  web: {run: ./web, ready: "http://127.0.0.1:$PORT/", kill: no}
workload: ./orders 20
allow: {unavoidable: 3}
`)
	f, err := Load(path)
	require.NoError(t, err)
	require.Equal(t, Program{Run: "./send", Again: time.Second, Kill: true}, f.Processes["cron"])
	require.False(t, f.Processes["web"].Kill)
	require.Equal(t, Allow{Unavoidable: 3}, f.Allow)
	require.Equal(t, filepath.Dir(path), f.Dir)
}

func TestMistakesInTheFileAreNamed(t *testing.T) {
	for text, named := range map[string]string{
		"":                                                "workload is missing",
		"workload: x\nordres: 5":                          "no field ordres; did you mean orders?",
		"workload: x\nworklod: y":                         "line 2: there is no field worklod",
		"workload: x\nservices: [sqlite]":                 "SQLite needs no service",
		"workload: x\nservices: [mongo]":                  `"mongo" is none of`,
		"workload: x\nprocesses: {a: {rum: x}}":           `no field "rum"`,
		"workload: x\nprocesses: {a: {again: 1s}}":        "no command",
		"workload: x\nprocesses: {a b: x}":                `"a b"`,
		"workload: x\nallow: {lost: -1}":                  "neither a number nor any",
		"workload: x\nquiet: 2m":                          "longer than quiet",
		"workload: x\nprocesses: {a: {run: x, ready: y}}": "no http:// URL",
		"workload: x\ncompose: y\nservices: [redis]":      "remove services and processes",
	} {
		_, err := Load(write(t, "mailproof.yaml", text))
		require.ErrorContains(t, err, named, text)
	}
	_, err := Load(filepath.Join(t.TempDir(), "mailproof.yaml"))
	require.ErrorContains(t, err, "mailproof init")
}

func TestDraftFindsSettingsServicesAndProcesses(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"settings.py":  "EMAIL_HOST = os.environ['EMAIL_HOST']\nEMAIL_PORT = 25\nos.environ['DATABASE_URL']",
		"Procfile":     "web: gunicorn shop\nworker: celery worker\n",
		"compose.yaml": "services: {cache: {image: docker.io/redis:7}}",
		"manage.py":    "",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	text, err := Draft(dir, false)
	require.NoError(t, err)
	_, err = Load(write(t, "mailproof.yaml", text))
	require.ErrorContains(t, err, "workload is missing", "only the application's author knows it")
	f, err := Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
	require.NoError(t, err)
	require.Equal(t, map[string]string{"EMAIL_HOST": "$SMTP_HOST", "DATABASE_URL": "$POSTGRES_URL"}, f.Env)
	require.Equal(t, []string{Postgres, Redis}, f.Services)
	require.Regexp(t, "^python3? manage.py migrate$", f.Prepare)
	require.Equal(t, "celery worker", f.Processes["worker"].Run)
	require.True(t, f.Processes["web"].Kill)
}

func TestDraftSkipsWhatItMayNotRead(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "pgdata"), 0))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "secret"), nil, 0))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "settings.py"), []byte("os.environ['EMAIL_HOST']"), 0o644))
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const nobody = 65534
	require.NoError(t, unix.Setfsuid(nobody)) // root may read everything
	text, err := Draft(dir, false)
	require.NoError(t, unix.Setfsuid(os.Getuid()))
	require.NoError(t, err)
	require.Contains(t, text, "EMAIL_HOST: $SMTP_HOST")
}

func TestDraftedGoProcessGetsSignalsItself(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module shop\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(`package main

import (
	"os"
	"os/signal"
	"syscall"
)

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	println("ready")
	<-stop
}
`), 0o600))
	d := &draft{processes: map[string]string{}}
	require.NoError(t, d.look(dir))
	app := exec.CommandContext(t.Context(), "/bin/sh", "-c", d.processes["app"])
	app.Dir, app.Env = dir, append(os.Environ(), "RUN_DIR="+t.TempDir())
	said, err := app.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, app.Start())
	_, err = said.Read(make([]byte, 10))
	require.NoError(t, err)
	require.NoError(t, app.Process.Signal(syscall.SIGTERM))
	require.NoError(t, app.Wait())
}

func TestDraftLeavesResendsSettingsAlone(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mail.js"), []byte("new Resend(process.env.RESEND_API_KEY)"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte("services: {shop: {build: .}}"), 0o600))
	for _, compose := range []bool{false, true} {
		text, err := Draft(dir, compose)
		require.NoError(t, err)
		f, err := Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
		require.NoError(t, err)
		require.Empty(t, f.Env)
	}
}

func TestDraftForComposeFileHasOnlyTheMailSettings(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"settings.py":           "os.environ['EMAIL_HOST'], os.environ['DATABASE_URL']",
		"compose.yaml":          "services: {cache: {image: redis}, shop: {build: .}}",
		"compose.override.yaml": "",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	text, err := Draft(dir, true)
	require.NoError(t, err)
	f, err := Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
	require.NoError(t, err)
	require.Equal(t, "compose.yaml:compose.override.yaml", f.Compose)
	require.Equal(t, map[string]string{"EMAIL_HOST": "$SMTP_HOST"}, f.Env)
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
