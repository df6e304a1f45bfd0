package delivery

import (
	"uuid"

	"github.com/jackc/pgx/v5/pgtype"
)

// binary converts ids to a type that pgx sends directly. It sends a [uuid.UUID] by way of its text, which is slow.
func binary(ids []uuid.UUID) pgtype.FlatArray[pgtype.UUID] {
	out := make(pgtype.FlatArray[pgtype.UUID], len(ids))
	for i, id := range ids {
		out[i] = pgtype.UUID{Bytes: id, Valid: true}
	}
	return out
}
