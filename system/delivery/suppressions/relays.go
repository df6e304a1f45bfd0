package suppressions

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
)

// A run that reaches both limits shows a broken relay.
const (
	runLength  = 50
	runDomains = 3
)

// Relays suppresses the addresses that a relay calls bad, unless it says so of everybody.
//
// Each rejection joins the runs before and after it, unless the relay has accepted an email in between. Once a run is
// long enough, the suppressions that it has made are lifted, and it makes no more. The runs are in Postgres, so all
// processes count together, and a restart forgets nothing.
//
// A bounce stands where its email was sent, not where it arrives: the bounces of any list arrive in a row. If emails
// 1, 2 and 4 have bounced, there are two runs, and a bounce of email 3 makes them one.
//
// A rejection is faster than an acceptance, so each email in flight makes the required run longer by one.
//
// An address that is already suppressed as bounced says nothing about the relay, and does not count. A replay of the
// DEAD emails sends all such addresses in a row.
type Relays struct {
	DB      *pgxpool.Pool
	Program string            // notifyd or monolithd
	Addrs   map[string]string // of the relays, by [delivery.Row.Provider]
	Raise   func(context.Context, ...alerts.Alert) error
}

// Rejected takes a reply or a bounce which says that the row's recipient does not exist. A bounce must be in the
// table bounced_copies already. It may be repeated.
func (r Relays) Rejected(ctx context.Context, row delivery.Row) error {
	var since time.Time
	var incident *time.Time
	// A batch is one transaction that never waits for this process, so a process that stands still holds no lock.
	batch := &pgx.Batch{}
	batch.Queue(sqlLockRuns, row.Provider)
	batch.Queue(sqlRejected, rejectedArgs(row)...).Query(func(runs pgx.Rows) error {
		_, err := pgx.ForEachRow(runs, []any{&since, &incident}, func() error { return nil })
		return err
	})
	if err := r.DB.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("record the rejected address of %s: %w", row.DedupeKey, err)
	}
	if incident == nil {
		return nil
	}
	return r.Raise(ctx, r.alert(row.Provider, since, *incident))
}

func rejectedArgs(row delivery.Row) []any {
	recipient := address.Canonical(row.Recipient)
	domain := recipient[strings.LastIndexByte(recipient, '@')+1:]
	return []any{row.Provider, row.ID, address.Hash(domain), address.Hashes(row.Recipient), recipient, runLength, runDomains}
}

func (r Relays) alert(provider string, since, incident time.Time) alerts.Alert {
	name := cmp.Or(provider, "primary")
	detail := fmt.Sprintf("the %s relay %s has called at least %d addresses in a row bad since %s, so they are not suppressed. Sending goes on. "+
		"Unless the addresses are made up, repair the relay. Then %[5]s dlq replay --all sends all DEAD emails, and %[5]s send-again a bounced one",
		name, r.Addrs[provider], runLength, since.UTC().Format(time.RFC3339), r.Program)
	if r.Program == "notifyd" { // monolithd sends no marketing
		detail += ". If the fault began earlier, first run notifyd suppressions lift --since TIME"
	}
	return alerts.Alert{Kind: alerts.RelayRejectsAll, Subject: name, Occurrence: incident.UTC().Format(time.RFC3339Nano), Detail: detail}
}
