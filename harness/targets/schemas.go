package targets

import (
	"context"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"
)

// Schemas keeps a migrated and empty copy of each service's database, so that only the first pipeline runs the
// migrations. It is for one Postgres and one version of the system. The zero value is ready, and nil keeps nothing.
type Schemas struct {
	mu     sync.Mutex
	source string
}

// kept names the pipeline whose databases were copied, or is "" if there are no copies yet.
func (s *Schemas) kept() string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source
}

func templateName(service, pipeline string) string { return "migrated_" + service + "_" + pipeline }

// keep copies the databases of a pipeline that has just migrated them, unless there are copies already.
func (s *Schemas) keep(ctx context.Context, p *Pipeline) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.source != "" {
		return nil
	}
	for service := range p.dbs {
		if err := p.copyDatabase(ctx, p.database(service), templateName(service, p.cfg.Name)); err != nil {
			return err
		}
	}
	s.source = p.cfg.Name
	return nil
}

// copyDatabase needs a source to which nobody is connected.
func (p *Pipeline) copyDatabase(ctx context.Context, from, to string) error {
	conn, err := pgx.Connect(ctx, p.cfg.Stack.Postgres().URL("postgres"))
	if err != nil {
		return fmt.Errorf("copy database %s: %w", from, err)
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // nothing is buffered
	if _, err := conn.Exec(ctx, "CREATE DATABASE "+pgx.Identifier{to}.Sanitize()+" TEMPLATE "+pgx.Identifier{from}.Sanitize()); err != nil {
		return fmt.Errorf("copy database %s: %w", from, err)
	}
	return nil
}
