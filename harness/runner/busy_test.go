package runner

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

type scriptedFinal struct {
	fakeTarget
	read func() evidence.Final
}

func (s *scriptedFinal) Final(context.Context) (evidence.Final, error) { return s.read(), nil }

// snapshotOf reads a system that had become idle.
func snapshotOf(t *testing.T, read func(*changeLog) evidence.Final) (evidence.Final, []verify.Finding) {
	journal, err := evidence.Create(filepath.Join(t.TempDir(), evidence.FileName))
	require.NoError(t, err)
	defer func() { _ = journal.Close() }()
	log := &changeLog{record: func(evidence.Record) {}}
	x := &variantRun{
		runner: &Runner{}, setup: Setup{System: FastSystem()}, journal: journal, rested: true,
		clock: func() int64 { return time.Now().UnixNano() },
		env:   &Env{changes: log, Target: &scriptedFinal{read: func() evidence.Final { return read(log) }}},
	}
	began := time.Now()
	final, err := x.snapshot(t.Context())
	require.NoError(t, err)
	require.Less(t, time.Since(began), saveBound)
	return final, x.findings.Findings
}

func TestSnapshotWaitsForTheSweepersAlert(t *testing.T) {
	for alerts, after := range []time.Duration{time.Hour, FastSystem().SweepGrace} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			final, _ := snapshotOf(t, func(*changeLog) (f evidence.Final) {
				if f.Rows = []evidence.MailState{{Key: "k", State: "unknown"}}; time.Since(began) > after {
					f.Alerts = []evidence.Alert{{Kind: "mail-unknown", Key: "k"}}
				}
				return f
			})
			require.Len(t, final.Alerts, alerts)
			require.False(t, final.Busy, "an alert that never comes must fail the run")
		})
	}
}

func TestSnapshotOfASystemThatKeepsChangingIsUndecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		final, found := snapshotOf(t, func(log *changeLog) evidence.Final {
			time.Sleep(25 * time.Second)
			require.NoError(t, log.add(evidence.Change{}))
			return evidence.Final{}
		})
		require.True(t, final.Busy)
		require.Len(t, found, 1)
		require.Equal(t, verify.Undecided, found[0].Verdict)
	})
}
