package delivery

import (
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/platform/lockwait"
)

// A batch that waits for its lowest key must hold no higher one. Inside a caller's transaction, no lock timeout hides a wrong order.
func TestBatchesLockInTheOrderOfTheKeys(t *testing.T) {
	t.Parallel()
	requests := []NewRequest{{Request: reminder("b", "b", 1)}, {Request: reminder("a", "a", 1)}}
	cancelRequests := func(s *Store, _ []uuid.UUID) error {
		_, err := s.Requests().CancelRequestedEach(t.Context(), []string{"b", "a"})
		return err
	}
	for name, c := range map[string]struct {
		table string
		batch func(*Store, []uuid.UUID) error
	}{
		"mark as published":          {"notifications", func(s *Store, ids []uuid.UUID) error { return s.Intake().MarkPublished(t.Context(), ids) }},
		"rows of cancelled requests": {"notifications", cancelRequests},
		"keys of cancelled requests": {"notification_requests", cancelRequests},
		"repeated requests": {"notification_requests", func(s *Store, _ []uuid.UUID) error {
			_, err := s.Requests().RequestEach(t.Context(), requests)
			return err
		}},
		"cancelled bookings": {"notifications", func(s *Store, _ []uuid.UUID) error {
			_, err := s.Intake().CancelEach(t.Context(), []CancelRequest{cancelOf("b", 1), cancelOf("a", 1)})
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, AtLeastOnce)
			ids := []uuid.UUID{b.ticket("b"), b.ticket("a")}
			for _, r := range requests {
				ids = append(ids, b.request(r.Request).Row.ID)
			}
			locker, batch := b.begin(), b.begin()
			must(locker.Exec(t.Context(), `SELECT FROM `+c.table+` WHERE dedupe_key = 'request:a' FOR UPDATE`))(t)
			var waiting errgroup.Group
			waiting.Go(func() error { return c.batch(b.On(batch), ids) })
			b.waitsForLock(1)
			_, err := locker.Exec(t.Context(), `SELECT FROM `+c.table+` FOR UPDATE NOWAIT`)
			require.NoError(t, locker.Rollback(t.Context()))
			require.NoError(t, waiting.Wait())
			require.NoError(t, err)
		})
	}
}

func TestRetentionDoesNotWaitForTheKeyOfARequest(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	must(b.Requests().CancelRequestedEach(t.Context(), []string{"locked", "free"}))(t)
	withoutKey := ticket("b1")
	withoutKey.DedupeKey, withoutKey.Stale = contract.RequestKey("of-a-booking"), true
	b.insert(withoutKey)

	batch, retention := b.begin(), b.begin()
	must(b.On(batch).Requests().Request(t.Context(), invoice("locked"), false))(t)
	must(retention.Exec(t.Context(), sqlLimitLockWait, batchLockTimeout))(t)
	require.EqualValues(t, 2, must(b.On(retention).Sweeps().DeleteFinished(t.Context(), 0, 10))(t))
	require.NoError(t, batch.Commit(t.Context()))
	require.EqualValues(t, 1, must(b.On(retention).Sweeps().DeleteFinished(t.Context(), 0, 10))(t))
}

func TestARepeatedInsertDoesNotWaitForItsLockedRow(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("b1")
	must(b.begin().Exec(t.Context(), `UPDATE notifications SET recipient = lower(recipient)`))(t)
	repeat := b.begin()
	must(repeat.Exec(t.Context(), sqlLimitLockWait, batchLockTimeout))(t)
	require.Equal(t, id, must(b.On(repeat).Intake().Insert(t.Context(), []NewRow{ticket("b1")}))(t)[0].ID)
}

func TestABatchNamesItsKeysThatWaitForAnyKindOfLock(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	b.request(invoice("locked"))
	locker := b.begin()
	for _, key := range []string{"locked", "uncommitted"} {
		must(b.On(locker).Requests().Request(t.Context(), invoice(key), false))(t)
	}
	requests := []NewRequest{{Request: invoice("uncommitted")}, {Request: invoice("locked")}, {Request: invoice("free")}}
	results, err := b.Requests().RequestEach(lockwait.Brief(t.Context()), requests)
	var named *lockwait.Error[string]
	require.ErrorAs(t, err, &named)
	require.Equal(t, []string{"request:locked", "request:uncommitted"}, named.Items, "the probe finds the first, and halving the second")
	require.True(t, results[2].State.New)
}
