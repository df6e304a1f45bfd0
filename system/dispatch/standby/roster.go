package standby

import (
	"context"
	"encoding/json"
	"maps"
	"time"

	"mailproof/system/dispatch/budget"
)

const (
	// rosterKey names a row of its own in table provider_budgets. An account's row would not do, because a process with
	// a wrong address or user has another one.
	rosterKey = "instances"
	// entryLife is how long the entry of a process counts after it was written.
	entryLife = 10 * time.Second
)

// entry is what a process says about itself. It is stored as JSON.
type entry struct {
	Seen  time.Duration // by the database's clock, since 1970
	Lanes map[string]laneEntry
}

type laneEntry struct {
	CutOff     bool   `json:",omitempty"`
	BudgetPeer string // its name among the peers of the lane's budget
	// SentAt is when its latest accepted attempt began, by the database's clock. It is 0 without one.
	// Only the alert depends on it.
	SentAt time.Duration
}

// roster is this process's copy of the row. Each process reads it in every round, but writes its entry only while a lane
// of some process is cut off. So it costs no write on an ordinary day.
type roster struct {
	store budget.Store
	self  string

	version int64
	entries map[string]entry
	readAt  time.Time
	// clockAtRead is the database's clock at readAt.
	clockAtRead time.Duration
}

// exchange reads the entries of the peers, and writes that of this process if anybody needs it.
func (r *roster) exchange(ctx context.Context, own map[string]laneEntry) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var data []byte // the first swap only reads
	for {
		row, swapped, err := r.store.Swap(ctx, rosterKey, r.version, data)
		if err != nil {
			r.version = 0 // the copy may differ from the row now
			return err
		}
		if swapped {
			r.version = row.Version
			return nil
		}
		r.read(row)
		wasNeeded := r.isNeeded()
		r.entries[r.self] = entry{Seen: row.Now, Lanes: own}
		if !wasNeeded && !r.isNeeded() && data == nil {
			return nil
		}
		data, err = json.Marshal(r.entries)
		if err != nil {
			return err
		}
	}
}

func (r *roster) read(row budget.Row) {
	if row.Version != r.version {
		r.entries = nil
		_ = json.Unmarshal(row.Data, &r.entries) // a missing or damaged row is written anew
	}
	if r.entries == nil {
		r.entries = map[string]entry{}
	}
	maps.DeleteFunc(r.entries, func(_ string, e entry) bool { return (row.Now - e.Seen).Abs() > entryLife })
	r.version = row.Version
	r.readAt = time.Now()
	r.clockAtRead = row.Now
}

func (r *roster) isNeeded() bool {
	return r.hasLane(func(l laneEntry) bool { return l.CutOff })
}

func (r *roster) hasLane(matches func(laneEntry) bool) bool {
	for _, e := range r.entries {
		for _, l := range e.Lanes {
			if matches(l) {
				return true
			}
		}
	}
	return false
}

// hasWorkingPeer reports that another process runs a lane, and is not cut off.
func (r *roster) hasWorkingPeer(lane string) bool {
	if time.Since(r.readAt) > entryLife {
		return false
	}
	for id, e := range r.entries {
		if l, runs := e.Lanes[lane]; runs && !l.CutOff && id != r.self {
			return true
		}
	}
	return false
}
