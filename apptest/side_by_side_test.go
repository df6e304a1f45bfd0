package apptest

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/faults"
	"mailproof/apptest/trial"
)

func TestTheServicesOfALongFaultWaitSideBySide(t *testing.T) {
	for jobs, want := range map[int]time.Duration{2: 2 * time.Minute, 3: time.Minute, 9: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var p pretended
			s := p.scheduler(t, quietMachine)
			s.File.Services = []string{"postgres", "redis", "kafka"}
			f := trial.Fault{Name: faults.ServiceLongOutage}
			require.NoError(t, os.Mkdir(filepath.Join(s.Dir, f.Name), 0o755))
			began := time.Now()
			require.NoError(t, s.runFaults(t.Context(), []trial.Fault{f}, jobs))
			require.Equal(t, want, time.Since(began).Round(time.Minute))
			require.Len(t, s.records[f.Name].Continued, 2)
			require.EqualValues(t, min(jobs, 3), p.started.Load())
			require.Equal(t, p.started.Load(), p.closed.Load())
		})
	}
}
