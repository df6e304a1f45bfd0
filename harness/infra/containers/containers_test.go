package containers

import (
	"context"
	"os"
	"testing"
	"time"

	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/infratest"
)

func TestMain(m *testing.M) {
	guardian.MaybeRun()
	os.Exit(m.Run())
}

// Needs a container engine and images that are there or can be pulled: a machine
// without one says so and runs the same suite against plain processes.
func TestLongConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := Available(ctx); err != nil {
		t.Skipf("no usable container engine: %v", err)
	}
	infratest.Run(t, Provider{}, false)
}
