package monolith

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/platform/pgsession"
)

// wake lets the loop look for emails.
func (s *Service) wake() { s.loop.Wake() }

// poll lets it also look for those that a wake-up misses: see [delivery.Cursor].
func (s *Service) poll() {
	s.cursor.Rewind()
	s.wake()
	s.wakeAdmission()
}

// listenCheckEvery is the time without a notification after which the listener tests its server.
const listenCheckEvery = 5 * time.Second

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
		if err := s.applySettings(ctx, conn); err != nil {
			return err
		}
		if err := s.subscribe(ctx, conn); err != nil {
			return err
		}
		s.poll() // for the notifications before LISTEN
		s.log.Debug("subscribed to notifications")
		for err == nil {
			err = s.awaitNotification(ctx, conn, listenCheckEvery)
		}
		return err
	})
}

// applySettings may take the session for its own, because the migrations have refused a pooler that shares sessions.
func (s *Service) applySettings(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	return pgsession.ApplyRequired(ctx, conn.PgConn())
}

// subscribe fails on a server that only reads: after a switchover, no notification comes there. It may be repeated.
func (s *Service) subscribe(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	if _, err := conn.Exec(ctx, "LISTEN "+channel); err != nil {
		return err
	}
	return pgsession.CheckWritable(ctx, conn.PgConn())
}

// awaitNotification wakes the workers at the next notification. If none comes in time, it tests the server.
func (s *Service) awaitNotification(ctx context.Context, conn *pgx.Conn, timeout time.Duration) error {
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	notification, err := conn.WaitForNotification(waiting)
	if errors.Is(err, context.DeadlineExceeded) {
		return s.subscribe(ctx, conn)
	}
	if err != nil {
		return err
	}
	s.wake()
	if isOfAnOrder := notification.Payload != ""; !isOfAnOrder {
		s.wakeAdmission()
	}
	return nil
}
