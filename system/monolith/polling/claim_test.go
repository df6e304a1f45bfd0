package polling

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

type exchange = func(context.Context, []delivery.Acceptance, []uuid.UUID) ([]*delivery.Outcome, []delivery.Claim, error)

func loopWith(emails int, exchange exchange) *Loop {
	l := New(Config{Exchange: exchange})
	for range emails {
		l.add(delivery.Row{ID: uuid.New()}, func() {})
	}
	return l
}

func TestABacklogRecordsAndClaimsInOneTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transactions := 0
		l := loopWith(100, func(_ context.Context, accepted []delivery.Acceptance, ids []uuid.UUID) (recorded []*delivery.Outcome, won []delivery.Claim, _ error) {
			transactions++
			for _, a := range accepted {
				recorded = append(recorded, &delivery.Outcome{Row: delivery.Row{ID: a.ID}})
			}
			for _, id := range ids {
				won = append(won, delivery.Claim{Row: &delivery.Row{ID: id}})
			}
			return recorded, won, nil
		})
		var workers sync.WaitGroup
		for range 10 {
			workers.Go(func() {
				id := uuid.New()
				require.Equal(t, id, l.Record(t.Context(), delivery.Acceptance{ID: id}).Row.ID)
			})
			workers.Go(func() {
				id := uuid.New()
				claim, err := l.Claim(t.Context(), id)
				require.NoError(t, err)
				require.Equal(t, id, claim.Row.ID)
			})
			time.Sleep(gatherFor / 5)
		}
		workers.Wait()
		require.Equal(t, 1, transactions)
	})
}

func TestAnOutcomeIsLeftToItsWorker(t *testing.T) {
	fails := func(context.Context, []delivery.Acceptance, []uuid.UUID) ([]*delivery.Outcome, []delivery.Claim, error) {
		time.Sleep(time.Second)
		return nil, nil, errors.New("no connection")
	}
	for name, c := range map[string]struct {
		emails    int
		isBlocked bool
		after     time.Duration
	}{
		"without a backlog":               {emails: 3},
		"behind a transaction that hangs": {emails: 100, isBlocked: true, after: patience},
		"if its transaction fails":        {emails: 100, after: maxGathers*gatherFor + time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := loopWith(c.emails, fails)
			var claims sync.WaitGroup
			defer claims.Wait()
			if c.isBlocked {
				claims.Go(func() { _, _ = l.Claim(t.Context(), uuid.New()) })
				time.Sleep(10 * gatherFor)
			}
			began := time.Now()
			require.Nil(t, l.Record(t.Context(), delivery.Acceptance{ID: uuid.New()}), name)
			require.Equal(t, c.after, time.Since(began), name)
			require.Empty(t, l.asking, name)
		})
	}
}
