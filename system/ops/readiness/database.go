package readiness

import (
	"context"
	"sync/atomic"

	"mailproof/system/delivery"
	"mailproof/system/platform/pgsession"
)

// Database checks that Postgres accepts and commits the writes of a process.
//
// Each check commits, because a commit that hangs gives no error. A full disk shows only when a row is written, and that
// leaves a dead row. So the check writes one only after the server has refused some statement, and then until that succeeds.
type Database struct {
	refusals atomic.Int64
	// disproved is the number of refusals before the last write that succeeded.
	disproved atomic.Int64
}

// NoteRefusal takes note of an error that the server has sent.
func (d *Database) NoteRefusal() { d.refusals.Add(1) }

// Check returns nil if the process can write. write stores a dummy email, and undoes it.
func (d *Database) Check(ctx context.Context, db delivery.DB, write func(context.Context) error) error {
	if err := pgsession.ProbeCommit(ctx, db, "notifications"); err != nil {
		return err
	}
	refusals := d.refusals.Load()
	if refusals == d.disproved.Load() {
		return nil
	}
	if err := write(ctx); err != nil {
		return err
	}
	d.disproved.Store(refusals)
	return nil
}
