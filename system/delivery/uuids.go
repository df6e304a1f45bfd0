package delivery

import (
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"
)

// binary returns ids that pgx writes as they are. It would print and parse each [uuid.UUID].
func binary(ids []uuid.UUID) pgtype.FlatArray[pgtype.UUID] {
	out := make(pgtype.FlatArray[pgtype.UUID], len(ids))
	for i, id := range ids {
		out[i] = pgtype.UUID{Bytes: id, Valid: true}
	}
	return out
}
