// Package migrations holds the tables of package delivery. It is a package of its own, so that the users of
// package send do not compile goose.
package migrations

import (
	"context"
	"embed"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/platform/migrate"
)

//go:embed *.sql
var files embed.FS

// Schema is the tables of package delivery.
func Schema() migrate.Schema {
	return migrate.Schema{
		Name: "delivery", Files: files, Dir: ".",
		VersionTable: "goose_delivery", Lock: 0x64656c6976657279, // "delivery"
		Skip: 8, // fails on Aurora
	}
}

// Up brings the schema of pool's database to the newest version. Any number
// of processes may call it at once. pool must not go through a transaction
// pooler.
func Up(ctx context.Context, pool *pgxpool.Pool) error {
	return migrate.Up(ctx, pool, Schema())
}
