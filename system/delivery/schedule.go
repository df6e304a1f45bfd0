package delivery

import (
	"context"
	"fmt"
	"time"

	"mailproof/system/contract"
)

// An email with a send_after has no message until it is due: nobody publishes one, and a
// worker acks one that it receives earlier. From then on [Store.Scheduled] returns the
// row until a message for it was published ([Store.MarkPublished]).

// publishWithin is how long Scheduled leaves a row to the caller that got it. If that one
// dies before it has published, or the response is lost, the email is late by this time.
const publishWithin = 5 * time.Second

// Scheduled returns rows of one type whose send_after has passed and that need a message,
// the longest due first, at most limit.
func (s *Store) Scheduled(ctx context.Context, t contract.MailType, limit int) ([]Row, error) {
	rows, err := s.rows(ctx, sqlScheduled, string(t), limit, publishWithin)
	if err != nil {
		return nil, fmt.Errorf("scheduled emails of %s: %w", t, err)
	}
	return rows, nil
}
