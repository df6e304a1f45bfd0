package targets

import (
	"context"
	"sync"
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
func (s *Schemas) keep(ctx context.Context, own *allocation) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.source != "" {
		return nil
	}
	for service := range own.pools {
		if err := own.copyDatabase(ctx, databaseName(own.run, service), templateName(service, own.run)); err != nil {
			return err
		}
	}
	s.source = own.run
	return nil
}
