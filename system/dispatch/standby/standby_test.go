package standby

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/scheduler"
)

// table is provider_budgets. Like Postgres, it returns no data of a version that the caller has.
type table struct {
	mu     sync.Mutex
	rows   map[string]budget.Row
	isDown atomic.Bool
	writes atomic.Int64
}

func newTable() *table { return &table{rows: map[string]budget.Row{}} }

func (db *table) Swap(_ context.Context, key string, version int64, data []byte) (budget.Row, bool, error) {
	if db.isDown.Load() {
		return budget.Row{}, false, errors.New("Postgres is down")
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	row := db.rows[key]
	row.Now = time.Duration(time.Now().UnixNano())
	if row.Version != version {
		return row, false, nil
	}
	if data != nil {
		row.Version++
		db.rows[key] = budget.Row{Version: row.Version, Data: data}
		db.writes.Add(1)
	}
	row.Data = nil
	return row, data != nil, nil
}

// process has one lane, and is its intake.
type process struct {
	cutOff, paused, withdrawn atomic.Bool
	budget                    *budget.Budget
	kill                      func()
}

func (p *process) Pause(context.Context) error {
	p.paused.Store(true)
	return nil
}

func (p *process) TakeOne() {}

func (p *process) Resume() { p.paused.Store(false) }

func start(t *testing.T, db *table, lane string) *process {
	ctx, cancel := context.WithCancel(t.Context())
	p := &process{kill: cancel, budget: budget.New(budget.Config{Store: db})}
	w := New(Config{Store: db, Log: slog.New(slog.DiscardHandler)})
	w.Add(Lane{
		Name: lane, Intakes: []Intake{p}, Budget: p.budget, SetWithdrawn: p.withdrawn.Store,
		Reachability: func() scheduler.Reachability { return scheduler.Reachability{CutOff: p.cutOff.Load()} },
	})
	go w.Run(ctx)
	return p
}

func TestALaneStaysWithdrawnOnlyWhileItHearsOfAWorkingPeer(t *testing.T) {
	for name, change := range map[string]func(broken, peer *process, db *table){
		"it recovers":      func(broken, _ *process, _ *table) { broken.cutOff.Store(false) },
		"the peer fails":   func(_, peer *process, _ *table) { peer.cutOff.Store(true) },
		"the peer dies":    func(_, peer *process, _ *table) { peer.kill() },
		"Postgres is down": func(_, _ *process, db *table) { db.isDown.Store(true) },
	} {
		synctest.Test(t, func(t *testing.T) {
			db := newTable()
			broken := start(t, db, "ticket")
			peer := start(t, db, "ticket")
			start(t, db, "urgent") // it cannot take tickets
			time.Sleep(time.Minute)
			require.Zero(t, db.writes.Load(), "an ordinary day costs no write")

			broken.cutOff.Store(true)
			time.Sleep(time.Minute)
			require.True(t, broken.paused.Load() && broken.withdrawn.Load(), name)

			change(broken, peer, db)
			time.Sleep(entryLife + 2*every)
			for _, p := range []*process{broken, peer} {
				require.False(t, p.paused.Load() || p.withdrawn.Load(), name)
			}
		})
	}
}
