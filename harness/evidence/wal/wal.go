package wal

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

type Config struct {
	// Database as the changes name it.
	Database string
	// URL of that database, for a superuser (or a role with REPLICATION).
	URL string
	// Tables to follow, schema-qualified; one that does not exist yet is
	// followed once it does. For values before a change the table needs
	// REPLICA IDENTITY FULL.
	Tables []string
	// OwnSchema is a further schema in which these tables are followed. Their changes have the names of Tables.
	OwnSchema string
	// Drop names columns whose values are replaced by their length and hash:
	// whole emails, for example.
	Drop []string
	// Identity is the column that identifies a row, such as "id". With it, later changes of a row
	// hold only the changed columns ([evidence.Change.Delta]). With "", every change holds the
	// whole row.
	Identity string
	// Late leaves the log unread until [Collector.Stop], so that a measurement of times is not disturbed.
	Late bool
	// Sink is given each change, from one goroutine at a time. Its error ends
	// the collector.
	Sink func(evidence.Change) error
}

// retryEvery is the wait before Postgres is asked again after an error.
const retryEvery = 200 * time.Millisecond

type Stats struct {
	Transactions int64 // with changes in the followed tables
	Changes      int64
	Repeated     int64 // transactions that came again after a crash, and were left out
	Reconnects   int64
}

// Collector reads one database's log.
type Collector struct {
	cfg     Config
	slot    string
	printed map[string]string // table as test_decoding prints it → as configured

	begin  func() // starts the reader, once
	cancel context.CancelFunc
	done   chan struct{} // closed when the reader has ended

	// Only the reader uses these fields. Others may read failed after done is closed.
	tx     transaction
	order  int64
	last   lsn                  // of the last commit that the sink has
	seen   lsn                  // everything up to here has been read
	whole  map[rowName]struct{} // rows that the sink has been given whole
	failed error                // permanent: the evidence is incomplete

	mu    sync.Mutex
	stats Stats
	syncs sync.Map // the content of a mark → what is closed when it has been read
}

// Start makes the slot and returns: every transaction that commits from now on
// is seen. It waits for the transactions that are open at that moment.
func Start(ctx context.Context, cfg Config) (*Collector, error) {
	if cfg.Sink == nil || len(cfg.Tables) == 0 || cfg.Database == "" {
		return nil, errors.New("wal: database, tables and sink must be set")
	}
	c := &Collector{cfg: cfg, slot: slotName(cfg.Database), printed: map[string]string{}, done: make(chan struct{}), whole: map[rowName]struct{}{}}
	if err := c.ask(ctx, c.prepare); err != nil {
		return nil, c.wrap(err)
	}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c.cancel = cancel
	c.begin = sync.OnceFunc(func() { go c.run(running) })
	if !cfg.Late {
		c.begin()
	}
	return c, nil
}

// slotName is unique among the runs on one server.
func slotName(database string) string {
	var tail [6]byte
	rand.Read(tail[:]) // never fails
	clean := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '_' {
			return r
		}
		return '_'
	}, strings.ToLower(database))
	return fmt.Sprintf("mailproof_%.32s_%s", clean, hex.EncodeToString(tail[:]))
}

func (c *Collector) prepare(ctx context.Context, conn *pgx.Conn) error {
	for _, table := range c.cfg.Tables {
		schema, name, ok := strings.Cut(table, ".")
		if !ok {
			return fmt.Errorf("table %q is not schema-qualified", table)
		}
		for _, schema := range []string{schema, cmp.Or(c.cfg.OwnSchema, schema)} {
			var printed string
			if err := conn.QueryRow(ctx, "SELECT format('%I.%I', $1::text, $2::text)", schema, name).Scan(&printed); err != nil {
				return fmt.Errorf("table %s: %w", table, err)
			}
			c.printed[printed] = table
		}
	}
	if _, err := conn.Exec(ctx, "SELECT pg_create_logical_replication_slot($1, 'test_decoding')", c.slot); err != nil {
		return fmt.Errorf("create slot: %w", err)
	}
	return nil
}

// ask runs f on an ordinary connection of its own.
func (c *Collector) ask(ctx context.Context, f func(context.Context, *pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, c.cfg.URL)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer closeSoon(conn.Close)
	return f(ctx, conn)
}

// closeSoon closes a connection without waiting for a server that may have been
// stopped.
func closeSoon(close func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = close(ctx) // whatever was asked has been answered
}

func (c *Collector) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("wal of %s: %w", c.cfg.Database, err)
}

// run streams until the end mark, the end of ctx, or a final error. After any other error it reconnects.
func (c *Collector) run(ctx context.Context) {
	defer close(c.done)
	for {
		err := c.stream(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if final(err) {
			c.failed = err
			return
		}
		c.count(func(s *Stats) { s.Reconnects++ })
		if !sleep.For(ctx, retryEvery) {
			return
		}
	}
}

var errSink = errors.New("sink")

// final reports whether err means that changes are missing: the slot is gone or invalidated, a
// line is malformed, or the sink failed.
func final(err error) bool {
	if errors.Is(err, errSyntax) || errors.Is(err, errSink) {
		return true
	}
	var pgErr *pgconn.PgError
	return errors.As(err, &pgErr) && (pgErr.Code == "42704" || pgErr.Code == "55000")
}

type transaction struct {
	xid     uint64
	changes []evidence.Change
}

const markPrefix, endMark = "message: ", "end"

// line takes in one line of test_decoding. end is true for the end mark.
func (c *Collector) line(at lsn, line string) (end bool, err error) {
	switch {
	case strings.HasPrefix(line, "BEGIN "):
		c.tx.changes = c.tx.changes[:0]
		c.tx.xid, err = parseBegin(line)
		return false, err
	case strings.HasPrefix(line, "COMMIT "):
		return false, c.commit(at, line)
	case strings.HasPrefix(line, markPrefix):
		_, content, _ := strings.Cut(line, " content:")
		if read, ok := c.syncs.LoadAndDelete(content); ok {
			close(read.(chan struct{}))
		}
		return content == endMark && strings.Contains(line, " prefix: "+c.slot+","), nil
	}
	if !c.follows(line) {
		return false, nil
	}
	r, err := parseRow(line, c.drops)
	if err != nil || r.op == "TRUNCATE" {
		return false, err
	}
	c.tx.changes = append(c.tx.changes, evidence.Change{
		Database: c.cfg.Database, Table: c.printed[r.table], Op: r.op, XID: c.tx.xid, LSN: at.String(), Old: r.old, New: r.new,
	})
	return false, nil
}

// follows reports whether a line is about a followed table. It does not parse the line, because
// other tables may hold whole emails.
func (c *Collector) follows(line string) bool {
	rest, ok := strings.CutPrefix(line, "table ")
	if !ok {
		return false
	}
	for printed := range c.printed {
		if after, ok := strings.CutPrefix(rest, printed); ok && strings.HasPrefix(after, ": ") {
			return true
		}
	}
	return false
}

func (c *Collector) drops(column string) bool { return slices.Contains(c.cfg.Drop, column) }

// commit passes a transaction to the sink, unless it is a repeat after a crash.
func (c *Collector) commit(at lsn, line string) error {
	when, err := parseCommit(line)
	if err != nil {
		return err
	}
	if at <= c.last {
		c.count(func(s *Stats) { s.Repeated++ })
		return nil
	}
	for _, change := range c.tx.changes {
		c.order++
		change.Order, change.CommitAt = c.order, when
		c.shorten(&change)
		if err := c.cfg.Sink(change); err != nil {
			return fmt.Errorf("%w: %w", errSink, err)
		}
	}
	c.last, c.seen = at, max(c.seen, at)
	if n := len(c.tx.changes); n > 0 {
		c.count(func(s *Stats) { s.Transactions++; s.Changes += int64(n) })
	}
	return nil
}

type rowName struct{ table, id string }

// shorten removes the unchanged columns of a row that the sink already has.
func (c *Collector) shorten(change *evidence.Change) {
	if c.cfg.Identity == "" {
		return
	}
	id, ok := change.New[c.cfg.Identity]
	if change.Op == "DELETE" {
		id, ok = change.Old[c.cfg.Identity]
	}
	if !ok {
		return
	}
	change.Row = id
	name := rowName{change.Table, id}
	_, known := c.whole[name]
	switch {
	case change.Op == "DELETE":
		delete(c.whole, name)
	case change.Op == "UPDATE" && known && change.Old != nil:
		change.Delta = true
		for column, v := range change.Old {
			if now, still := change.New[column]; still && now == v {
				delete(change.Old, column)
				delete(change.New, column)
			}
		}
	default:
		c.whole[name] = struct{}{}
	}
}

func (c *Collector) count(f func(*Stats)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.stats)
}

func (c *Collector) Database() string { return c.cfg.Database }

func (c *Collector) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// Stop reads what was committed up to now, drops the slot and ends the
// collector. While Postgres cannot be reached it waits, until ctx ends. An
// error means that the evidence is not whole, or that the slot may be left.
func (c *Collector) Stop(ctx context.Context) error {
	err := c.readTo(ctx, endMark, nil)
	c.cancel()
	<-c.done
	return c.wrap(errors.Join(err, c.retry(ctx, "drop slot", c.dropSlot)))
}

// Sync returns when the sink has every change that was committed before the call.
func (c *Collector) Sync(ctx context.Context) error {
	mark, read := rand.Text(), make(chan struct{})
	c.syncs.Store(mark, read)
	return c.wrap(c.readTo(ctx, mark, read))
}

// readTo writes a mark in a transaction of its own, so that it is flushed and comes in commit
// order. It waits until read is closed or the reader has ended.
func (c *Collector) readTo(ctx context.Context, mark string, read <-chan struct{}) error {
	c.begin()
	err := c.retry(ctx, "write a mark", func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, "SELECT pg_logical_emit_message(true, $1, $2::text)", c.slot, mark)
		return err
	})
	if err != nil {
		return err
	}
	select {
	case <-read:
		return nil
	case <-c.done:
		return c.failed
	case <-ctx.Done():
		return fmt.Errorf("read up to the mark: %w", context.Cause(ctx))
	}
}

// dropSlot drops the slot if it is there: the answer to an earlier drop may
// have been lost.
func (c *Collector) dropSlot(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1", c.slot)
	return err
}

// retry asks until there is an answer or ctx ends.
func (c *Collector) retry(ctx context.Context, what string, f func(context.Context, *pgx.Conn) error) error {
	for {
		err := c.ask(ctx, f)
		if err == nil {
			return nil
		}
		if !sleep.For(ctx, retryEvery) {
			return fmt.Errorf("%s: %w (last error: %w)", what, context.Cause(ctx), err)
		}
	}
}
