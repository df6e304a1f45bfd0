package apptest

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/fixture"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
	"mailproof/internal/testns"
)

// withOwnNetwork runs the test again in a network of its own, and reports whether this is that run.
func withOwnNetwork(t *testing.T, env ...string) bool {
	t.Helper()
	if application.Isolated() {
		_, _, err := application.Isolate()
		require.NoError(t, err)
		return true
	}
	fixture.NeedImages(t, "alpine:3.22")
	testns.Require(t)
	again := application.IsolatedCopy()
	again.Args = []string{again.Args[0], "-test.run=^" + t.Name() + "$"}
	again.Env = append(again.Env, env...)
	out, err := again.CombinedOutput()
	require.NoError(t, err, string(out))
	return false
}

// tryContainers tests the compose file of testdata/shop.
func tryContainers(t *testing.T, forgetful string, faults ...string) map[string]result.Fault {
	t.Helper()
	dir, err := filepath.Abs("testdata/shop")
	require.NoError(t, err)
	return tryFile(t, application.File{
		Dir: dir, Compose: "compose.yaml",
		Env:      map[string]string{"EMAIL_HOST": "$SMTP_HOST", "EMAIL_PORT": "$SMTP_PORT", "FORGETFUL": forgetful},
		Workload: "docker compose exec -T worker sh -c 'cd /orders; touch $(seq 101 112)'",
		Quiet:    time.Second, Within: time.Minute, Allow: application.Allow{Unavoidable: application.Any},
	}, faults...)
}

func TestLongCarefulContainersPass(t *testing.T) {
	long(t)
	if !withOwnNetwork(t) {
		return
	}
	for name, f := range tryContainers(t, "", "refused", "killed-after-storing", "killed-at-random", "worker-lost", "stopped") {
		if name == "worker-lost" { // two workers without a lock send each order twice
			require.Zero(t, f.Lost, "%+v", f)
			continue
		}
		require.Equal(t, verify.Pass, f.Verdict, "%+v", f)
		require.Equal(t, 12*runsOf(name), f.Arrived)
		require.Contains(t, f.Witness, map[string]string{"refused": "connections"}[name])
	}
}

func TestLongEmailOfKilledContainerIsLostIfItWasForgotten(t *testing.T) {
	long(t)
	if !withOwnNetwork(t) {
		return
	}
	lost := tryContainers(t, "1", "killed-before-storing")["killed-before-storing"]
	require.Equal(t, verify.Fail, lost.Verdict, "%+v", lost)
	require.Equal(t, 1, lost.Lost)
	require.Contains(t, lost.Witness, "worker-1 sent the email")
}

func TestLongContainersAndTheirCommandsLeaveTheMachineAlone(t *testing.T) {
	long(t)
	if !application.Isolated() {
		server, err := net.Listen("tcp", ":0") // as a database that listens on all addresses
		require.NoError(t, err)
		defer func() { _ = server.Close() }()
		withOwnNetwork(t, "MACHINE_PORT="+strconv.Itoa(server.Addr().(*net.TCPAddr).Port))
		return
	}
	withOwnNetwork(t)
	dir := t.TempDir()
	outside := t.TempDir()
	const project = `services: {web: {image: "alpine:3.22", command: sleep 1h, init: true, volumes: [".:/shop"]}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(project), 0o644))
	f := application.File{
		Dir: dir, Compose: "compose.yaml", Env: map[string]string{"OUTSIDE": outside},
		Prepare: "echo prepared > settings; touch $OUTSIDE/new; docker compose exec -T web touch /shop/new",
	}
	m, err := application.Open(t.Context(), f, t.TempDir(), nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, m.Close(context.Background())) }()
	s, err := m.Start(t.Context(), f, "run", t.TempDir(), 1, 1)
	require.NoError(t, err)
	got, err := s.Shell.Output(t.Context(), `docker compose exec -T web cat /shop/settings
		gateway=$(docker network inspect --format '{{(index .IPAM.Config 0).Gateway}}' $COMPOSE_PROJECT_NAME)
		connect() { python3 -c 'import socket, sys; socket.create_connection(sys.argv[1:3], 5)' $1 $2 2>/dev/null && echo command reaches $3; }
		connectInside() { docker compose exec -T web nc -w 5 $1 $2 -e true 2>/dev/null && echo container reaches $3; }
		for try in connect connectInside; do
			for host in 127.0.0.1 $SMTP_HOST $gateway; do $try $host $MACHINE_PORT machine; done
			$try $SMTP_HOST $SMTP_PORT fake
		done`)
	require.NoError(t, errors.Join(err, s.Close(t.Context())))
	require.Equal(t, "prepared\ncommand reaches fake\ncontainer reaches fake", got)
	for _, path := range []string{dir + "/settings", dir + "/new", outside + "/new"} {
		require.NoFileExists(t, path)
	}
}
