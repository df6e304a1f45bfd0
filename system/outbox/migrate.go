package outbox

import (
	"context"
	"embed"

	"mailproof/system/platform/migrate"
)

//go:embed migrations/*.sql
var migrations embed.FS

// Schema is table outbox.
func Schema() migrate.Schema {
	return migrate.Schema{
		Name: "outbox", Files: migrations, Dir: "migrations",
		VersionTable: "outbox_goose_version", Lock: 0x6f7574626f786d, // "outboxm": a running relay holds "outbox"
	}
}

// Migrate brings table outbox of the database at url up to date. Several
// processes may call it at once.
func Migrate(ctx context.Context, url string) error { return migrate.UpURL(ctx, url, Schema()) }
