package readiness

import (
	"context"
	"sync/atomic"

	"mailproof/system/delivery"
)

// sqlMayWrite changes nothing. It fails on a read-only server, and without the table or the right to change it.
const sqlMayWrite = `-- may_write
SELECT FROM notifications LIMIT 0 FOR UPDATE`

// Database checks that Postgres accepts the writes of a process.
//
// A full disk answers every read, so only a write shows it. But a write leaves a dead row, even if it is rolled back.
// So the check writes only after the server has refused some statement, and then until a write succeeds.
type Database struct {
	refusals atomic.Int64
	// disproved is the number of refusals before the last write that succeeded.
	disproved atomic.Int64
}

// NoteRefusal takes note of an error that the server has sent.
func (d *Database) NoteRefusal() { d.refusals.Add(1) }

// Check returns nil if the process can write. write stores a dummy email, and rolls it back.
func (d *Database) Check(ctx context.Context, db delivery.DB, write func(context.Context) error) error {
	if _, err := db.Exec(ctx, sqlMayWrite); err != nil {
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
