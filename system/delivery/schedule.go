package delivery

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"mailproof/system/contract"
)

// An email with a send_after has no message until it is due: nobody publishes one, and a
// worker acks one that it receives earlier. From then on [Sweeps.Scheduled] returns the
// row until a message for it was published ([Intake.MarkPublished]). Nobody else may
// publish its first message, because that would pass the hold of [Sweeps.ScheduledBy].

// publishWithin is how long Scheduled leaves a row to the caller that got it. If that one
// dies before it has published, or the response is lost, the email is late by this time.
const publishWithin = 5 * time.Second

// Scheduled returns rows of one type whose send_after has passed and that need a message,
// the longest due first, at most limit.
func (s Sweeps) Scheduled(ctx context.Context, t contract.MailType, limit int) ([]Row, error) {
	return s.scheduled(ctx, t, limit, nil)
}

// ScheduledBy is [Sweeps.Scheduled] without the emails that were requested for a time after dueBy. A request that named
// no later time is returned whatever dueBy is.
func (s Sweeps) ScheduledBy(ctx context.Context, t contract.MailType, limit int, dueBy time.Time) ([]Row, error) {
	return s.scheduled(ctx, t, limit, &dueBy)
}

func (s Sweeps) scheduled(ctx context.Context, t contract.MailType, limit int, dueBy *time.Time) ([]Row, error) {
	rows, err := s.rows(ctx, sqlScheduled, string(t), limit, publishWithin, dueBy)
	if err != nil {
		return nil, fmt.Errorf("scheduled emails of %s: %w", t, err)
	}
	return rows, nil
}

// NewestDue returns the earliest dueBy with which [Sweeps.ScheduledBy] leaves out no email of the types that is due now.
// It is zero if any will do.
func (s Sweeps) NewestDue(ctx context.Context, types []contract.MailType) (time.Time, error) {
	names := make([]string, len(types))
	for i, t := range types {
		names[i] = string(t)
	}
	newest, err := collect(ctx, s.db, pgx.RowTo[pgtype.Timestamptz], sqlNewestDue, names)
	if err != nil {
		return time.Time{}, fmt.Errorf("newest scheduled email that is due: %w", err)
	}
	return newest[0].Time, nil
}
