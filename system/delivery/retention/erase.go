package retention

import (
	"context"
	"errors"
	"fmt"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
)

// EraseReport counts what was erased.
type EraseReport struct {
	Messages int `json:"messages"`
	// Cancelled of the person's messages were not finished.
	Cancelled int `json:"cancelled"`
	// BeingSent are not erased yet: a worker holds them.
	BeingSent       int `json:"being_sent"`
	ParkedEvents    int `json:"parked_events"`
	Alerts          int `json:"alerts"`
	AuditEntries    int `json:"audit_entries"`
	ProviderReports int `json:"provider_reports"`
	// KeysWithAddress are keys that a caller made from the address. They stay.
	KeysWithAddress int  `json:"keys_with_address"`
	Orders          int  `json:"orders,omitempty"` // of monolithd
	DryRun          bool `json:"dry_run,omitempty"`
}

// EraseOptions are those of [Erase].
type EraseOptions struct {
	// DryRun counts what would be erased, and changes nothing.
	DryRun bool
	// Monolith is set for the database of monolithd, which has orders and no parked events.
	Monolith bool
}

var errRollBack = errors.New("a dry run")

const erasePage = 5000

// Erase removes one person's data from the database of notifyd or monolithd.
//
// What stays is what stops a further message: the key and the state of each row, the hash of the address as a
// suppression, and the time of the erasure. A table that gets personal data must be added here.
//
// It may be repeated. It reads outside the transaction that writes, so it locks only the person's rows.
func Erase(ctx context.Context, db *pgxpool.Pool, store *delivery.Store, p Person, o EraseOptions) (EraseReport, error) {
	// First, so that a campaign that is being accepted, or an event that is being read, does not store the address again.
	if !o.DryRun {
		if err := store.Erasures().NoteErasure(ctx, p.known); err != nil {
			return EraseReport{}, err
		}
		if _, err := store.Suppressions().Suppress(ctx, delivery.ReasonErased, p.emails...); err != nil {
			return EraseReport{}, err
		}
	}
	found, err := findTraces(ctx, db, store, p, o)
	if err != nil {
		return EraseReport{}, err
	}
	r := EraseReport{KeysWithAddress: found.keysWithAddress, DryRun: o.DryRun}
	own := eraseStep{parkedTable.erase, found.parked, &r.ParkedEvents}
	if o.Monolith {
		own = eraseStep{ordersTable.erase, found.orders, &r.Orders}
	}
	err = pgx.BeginFunc(ctx, db, func(tx pgx.Tx) (err error) {
		r.Cancelled, r.Messages, err = store.On(tx).Erasures().Erase(ctx, found.ids)
		if err != nil {
			return err
		}
		r.BeingSent = len(found.ids) - r.Messages
		for _, step := range []eraseStep{
			{eraseSuppressions, p.hashes(), new(int)},
			{eraseReports, found.ids, &r.ProviderReports},
			own,
			{alertsTable.erase, found.alerts, &r.Alerts},
			{auditTable.erase, found.audit, &r.AuditEntries},
		} {
			tag, err := tx.Exec(ctx, step.sql, step.ids)
			if err != nil {
				return err
			}
			*step.count = int(tag.RowsAffected())
		}
		if o.DryRun {
			return errRollBack
		}
		return nil
	})
	if err != nil && !errors.Is(err, errRollBack) {
		return EraseReport{}, fmt.Errorf("nothing is erased yet, repeat the command: %w", err)
	}
	return r, nil
}

// eraseStep is one statement, and where its count goes.
type eraseStep struct {
	sql   string
	ids   any
	count *int
}

// traces are the rows that hold the person's data.
type traces struct {
	ids                   []uuid.UUID
	keysWithAddress       int
	parked, alerts, audit []int64
	orders                []string
}

func findTraces(ctx context.Context, db *pgxpool.Pool, store *delivery.Store, p Person, o EraseOptions) (t traces, err error) {
	keys := map[string]bool{}
	for after := uuid.Nil(); ; {
		rows, err := store.Erasures().Recipients(ctx, after, erasePage)
		if err != nil {
			return t, err
		}
		for _, r := range rows {
			if after = r.ID; !p.is(r.Recipient) {
				continue
			}
			t.ids, keys[r.DedupeKey] = append(t.ids, r.ID), true
			if p.namedIn(r.DedupeKey) {
				t.keysWithAddress++
			}
		}
		if len(rows) < erasePage {
			break
		}
	}
	about := func(key, text string) bool { return keys[key] || p.namedIn(text) }
	if o.Monolith {
		t.orders, err = ordersTable.find(ctx, db, func(_, recipient string) bool { return p.is(recipient) })
	} else {
		t.parked, err = parkedTable.find(ctx, db, about)
	}
	if err != nil {
		return t, err
	}
	t.alerts, err = alertsTable.find(ctx, db, about)
	if err != nil {
		return t, err
	}
	t.audit, err = auditTable.find(ctx, db, about)
	return t, err
}
