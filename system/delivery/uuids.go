package delivery

import (
	"uuid"

	"github.com/jackc/pgx/v5/pgtype"
)

// binary converts ids to a type that pgx sends directly. It encodes a slice of [uuid.UUID] much more slowly.
func binary(ids []uuid.UUID) pgtype.FlatArray[pgtype.UUID] {
	out := make(pgtype.FlatArray[pgtype.UUID], len(ids))
	for i, id := range ids {
		out[i] = pgtype.UUID{Bytes: id, Valid: true}
	}
	return out
}
