// Package wal reads every committed change of chosen tables from Postgres' write-ahead log, in
// commit order. A change has the old values too, if the table's replica identity logs them. The
// package needs only a superuser's URL and wal_level = logical.
//
// Guarantees:
//
//   - A change committed between [Start] and [Collector.Stop] reaches the sink exactly once,
//     even if Postgres is killed or paused.
//   - The slot retains only about a second of the log.
//
// It streams a logical slot with the built-in plug-in test_decoding, and confirms the position
// after the sink has the changes. The SQL functions would decode the last seconds again at each
// poll. Also, pg_logical_slot_get_changes moves the slot even if its answer is lost.
//
// Only checkpoints save a slot's position, so it can go back after a crash. Repeated
// transactions are recognised by the position of their commit, and skipped. Stop writes an end
// mark into the log and reads up to it.
//
// Package wal must not know the schema of any system.
package wal
