package runner

import (
	"context"
	"path/filepath"

	"mailproof/harness/infra"
	"mailproof/harness/infra/postgres"
	"mailproof/harness/infra/provider"
	"mailproof/harness/targets"
)

// serverSet is servers that variants share, with what the first variant has left there for the others.
type serverSet struct {
	stack   infra.Stack // nil unless they were started
	schemas targets.Schemas
}

// startLight starts the servers of spec with one RabbitMQ node, and with Postgres without fsync.
func (s *serverSet) startLight(ctx context.Context, servers infra.Provider, spec infra.Spec) (err error) {
	spec = spec.WithDefaults()
	progress := spec.Progress
	spec.Progress = func(server, state string) { progress("light "+server, state) }
	spec.LogDir = filepath.Join(spec.LogDir, "light")
	spec.RabbitNodes = 1
	s.stack, err = servers.Start(ctx, spec)
	if err != nil {
		return err
	}
	return postgres.Lighten(ctx, s.stack.Postgres().URL("postgres"))
}

// containers returns the nodes that do not run below this process.
func (s *serverSet) containers() []infra.Node {
	if s.stack == nil || s.stack.Versions().Provider != provider.Containers {
		return nil
	}
	return s.stack.Nodes()
}

func (s *serverSet) stop(ctx context.Context) error {
	if s.stack == nil {
		return nil
	}
	return s.stack.Stop(ctx)
}
