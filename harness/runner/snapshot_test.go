package runner

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

// alertingTarget raises an alert at one step of being read: it goes into the table, the log and the
// counter at once, and into the reported status a second later.
type alertingTarget struct {
	fakeTarget
	raiseAt, steps, alerts int
	raised                 time.Time
	unread                 []evidence.Change
}

func (a *alertingTarget) step() int {
	if a.steps++; a.steps == a.raiseAt {
		a.alerts, a.raised, a.unread = 1, time.Now(), []evidence.Change{{Database: "notify"}}
	}
	return a.alerts
}

func (a *alertingTarget) inTransit() bool { return a.step() > 0 && time.Since(a.raised) < time.Second }

func (a *alertingTarget) Final(context.Context) (f evidence.Final, _ error) {
	f.Alerts = make([]evidence.Alert, a.step())
	f.Counters = map[string]float64{"alerts": float64(a.step())}
	if !a.inTransit() && a.alerts > 0 {
		f.Reported = map[string]string{"ticket": "failed"}
	}
	return f, nil
}

func TestSnapshotIsOfOneMomentWheneverTheSystemChanges(t *testing.T) {
	for raiseAt := 1; raiseAt <= 7; raiseAt++ {
		synctest.Test(t, func(t *testing.T) {
			target, recorded := &alertingTarget{raiseAt: raiseAt}, 0
			log := &changeLog{record: func(evidence.Record) { recorded++ }}
			log.syncs = append(log.syncs, func(context.Context) error {
				for target.step(); len(target.unread) > 0; target.unread = target.unread[1:] {
					require.NoError(t, log.add(target.unread[0]))
				}
				return nil
			})
			journal, err := evidence.Create(filepath.Join(t.TempDir(), evidence.FileName))
			require.NoError(t, err)
			x := &variantRun{
				runner: &Runner{}, scenario: small(), setup: small().Sample(), variant: AtLeastOnce(), journal: journal, rested: true,
				clock: func() int64 { return time.Now().UnixNano() },
			}
			x.record(evidence.Record{T: x.clock(), Kind: evidence.KindMeta, Meta: x.meta()})
			x.env = &Env{Target: target, changes: log, InTransit: func(context.Context) (map[string]string, error) {
				if target.inTransit() {
					return map[string]string{"topic": "1 record not read"}, nil
				}
				return nil, nil
			}}

			final, err := x.snapshot(t.Context())
			require.NoError(t, err)
			_, err = log.count(t.Context()) // as when the collectors stop
			require.NoError(t, err)
			require.NoError(t, journal.Close())

			require.EqualValues(t, 1, int64(recorded)+log.afterEnd("notify"), "step %d", raiseAt)
			require.Equal(t, []int{recorded, recorded, recorded},
				[]int{len(final.Alerts), int(final.Counters["alerts"]), len(final.Reported)}, "step %d", raiseAt)
		})
	}
}
