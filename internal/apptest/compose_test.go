package apptest

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/targets/application"
	"mailproof/harness/verify"
	"mailproof/internal/apptest/fixture"
	"mailproof/reports"
)

// tryContainers tests the compose file of testdata/shop.
func tryContainers(t *testing.T, forgetful string, faults ...string) map[string]reports.ApplicationFault {
	t.Helper()
	fixture.NeedImages(t, "alpine:3.22")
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
	lost := tryContainers(t, "1", "killed-before-storing")["killed-before-storing"]
	require.Equal(t, verify.Fail, lost.Verdict, "%+v", lost)
	require.Equal(t, 1, lost.Lost)
	require.Contains(t, lost.Witness, "worker-1 sent the email")
}
