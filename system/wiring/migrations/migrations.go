// Package migrations holds the tables that notifyd and monolithd have beside the emails: what people
// did about dead emails, and what the mail provider reported about accepted emails.
// Notifications and alerts are package delivery's.
package migrations

import (
	"context"
	"embed"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/platform/migrate"
)

//go:embed *.sql
var files embed.FS

// Schema needs the tables of package delivery.
func Schema() migrate.Schema {
	return migrate.Schema{
		Name: "notifyd", Files: files, Dir: ".",
		VersionTable: "goose_notify", Lock: 0x6e6f74696679, // "notify"
	}
}

// Up brings the tables to the newest version. It may run on any state and from
// several processes at once; package delivery's tables must be there.
func Up(ctx context.Context, pool *pgxpool.Pool) error { return migrate.Up(ctx, pool, Schema()) }
