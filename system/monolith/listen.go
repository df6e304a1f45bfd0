package monolith

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// wake lets the loop look for emails.
func (s *Service) wake() { s.loop.Wake() }

// listen wakes the workers at each notification, until ctx ends.
func (s *Service) listen(ctx context.Context) {
	forever := s.retry
	forever.Timeout = 0
	_ = forever.Do(ctx, "listen for notifications", nil, func(ctx context.Context) error {
		conn, err := pgx.ConnectConfig(ctx, s.pool.Config().ConnConfig)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // nothing is lost with it
		_, err = conn.Exec(ctx, "LISTEN "+channel)
		for err == nil {
			s.wake() // at first for the notifications before LISTEN
			_, err = conn.WaitForNotification(ctx)
		}
		return err
	})
}
