package scenarios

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
		runner: &Runner{}, scenario: Scenario{System: fast()}, journal: journal, rested: true,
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
	for alerts, after := range []time.Duration{time.Hour, fast().SweepGrace} {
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

func TestABusySystemMayStillDoWhatIsMissing(t *testing.T) {
	for busy, want := range map[bool]verify.Verdict{false: verify.Fail, true: verify.Undecided} {
		h := &evidence.History{
			Meta:   &evidence.Meta{MaxAttempts: 1},
			Ops:    []evidence.Op{{Name: "confirm", Key: "k", Outcome: evidence.OpOK}},
			Faults: []evidence.Fault{{Name: "rewind", Count: 200}, {Name: "old-events", Count: 1}},
			Final:  &evidence.Final{Busy: busy, Rows: []evidence.MailState{{Key: "k", State: "pending"}}},
		}
		for _, name := range []string{"exact-attempts", "absorbed", eventsAreAlerted, "parked-and-alerted", "unknown-is-resolved"} {
			require.Equal(t, want, runChecks(h, nil, name)[0].Verdict, name)
		}
		h.Attempts = []evidence.Attempt{{Key: "k"}, {Key: "k"}}
		require.Equal(t, verify.Fail, runChecks(h, nil, "exact-attempts")[0].Verdict, "one too many")
	}
}

// changingRow reports "sent", and its row takes the next state at that moment.
type changingRow struct {
	crashable
	state, next string
}

func (*changingRow) Key(string, int) string { return "k" }

func (c *changingRow) States(context.Context) (map[string]string, error) {
	return map[string]string{"k": c.state}, nil
}

func (c *changingRow) ReportedStatus(context.Context, string) (string, error) {
	c.state = c.next
	return "sent", nil
}

func TestAReportedStatusIsComparedWithTheCurrentRow(t *testing.T) {
	for failures, next := range []string{"sent", "dead"} {
		synctest.Test(t, func(t *testing.T) {
			var found runnerFindings
			s := &crashCase{customers: []Booking{{}}, run: &crashRun{env: &Env{}, target: &changingRow{state: "sending", next: next}}}
			s.run.env.findings = &found
			require.NoError(t, s.checkReported(t.Context()))
			require.Len(t, found.Findings, failures)
		})
	}
}
