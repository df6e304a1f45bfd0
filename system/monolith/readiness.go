package monolith

import (
	"context"

	"mailproof/system/ops/readiness"
)

// checks are the conditions of /readyz. RabbitMQ is none of them, because the workers also poll.
func (s *Service) checks() []readiness.Check {
	return []readiness.Check{{Name: "database", Subject: readiness.Postgres, Ask: s.databaseHealth}}
}

func (s *Service) databaseHealth(ctx context.Context) error {
	if !s.sending.Load() {
		return errNotSending
	}
	if _, err := s.pool.Exec(ctx, `SELECT FROM orders LIMIT 0`); err != nil {
		return err
	}
	return s.database.Check(ctx, s.pool, s.works)
}
