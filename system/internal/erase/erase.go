// Package erase removes one person's data from the database of notifyd.
//
// What stays is what stops a further message: the key and the state of each row, and the
// hash of the address as a suppression. A table that gets personal data must be added here.
package erase

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
)

// Report counts what was erased.
type Report struct {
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
	KeysWithAddress int `json:"keys_with_address"`
}

const page = 5000

// Run may be repeated. It reads outside the transaction that writes, so it locks only the person's rows.
func Run(ctx context.Context, db *pgxpool.Pool, store *delivery.Store, p Person) (Report, error) {
	// First, so that a campaign that is being accepted does not store the address again.
	if _, err := store.Suppress(ctx, delivery.ReasonErased, p.emails...); err != nil {
		return Report{}, err
	}
	found, err := find(ctx, db, store, p)
	if err != nil {
		return Report{}, err
	}
	r := Report{KeysWithAddress: found.keysWithAddress}
	err = pgx.BeginFunc(ctx, db, func(tx pgx.Tx) (err error) {
		if r.Cancelled, r.Messages, err = store.On(tx).Erase(ctx, found.ids); err != nil {
			return err
		}
		r.BeingSent = len(found.ids) - r.Messages
		for _, step := range []struct {
			sql   string
			ids   any
			count *int
		}{
			{eraseSuppressions, p.hashes(), new(int)},
			{eraseReports, found.ids, &r.ProviderReports},
			{parkedEvents.erase, found.parked, &r.ParkedEvents},
			{alerts.erase, found.alerts, &r.Alerts},
			{audit.erase, found.audit, &r.AuditEntries},
		} {
			tag, err := tx.Exec(ctx, step.sql, step.ids)
			if err != nil {
				return err
			}
			*step.count = int(tag.RowsAffected())
		}
		return nil
	})
	if err != nil {
		return Report{}, fmt.Errorf("nothing is erased yet, repeat the command: %w", err)
	}
	return r, nil
}

// traces are the rows that hold the person's data.
type traces struct {
	ids                   []uuid.UUID
	keysWithAddress       int
	parked, alerts, audit []int64
}

func find(ctx context.Context, db *pgxpool.Pool, store *delivery.Store, p Person) (t traces, err error) {
	keys := map[string]bool{}
	for after := uuid.Nil; ; {
		rows, err := store.Recipients(ctx, after, page)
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
		if len(rows) < page {
			break
		}
	}
	about := func(key, text string) bool { return keys[key] || p.namedIn(text) }
	if t.parked, err = parkedEvents.find(ctx, db, about); err != nil {
		return t, err
	}
	if t.alerts, err = alerts.find(ctx, db, about); err != nil {
		return t, err
	}
	t.audit, err = audit.find(ctx, db, about)
	return t, err
}
