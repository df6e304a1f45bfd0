package targets

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/jackc/pgx/v5/pgxpool"
)

// deployment is a system on the shared servers: its processes, and what it has there for itself.
type deployment struct {
	services *Services
	own      *allocation
	http     *http.Client // of all its customers

	stopOnce sync.Once
	stopErr  error
}

// deploy starts the processes that prepare adds, and returns when all of them are ready. On an
// error nothing is left running.
func deploy(ctx context.Context, cfg PipelineConfig, prepare func(context.Context, PipelineConfig, *deployment) error) (*deployment, error) {
	if err := cfg.writeTemplates(); err != nil {
		return nil, err
	}
	d := &deployment{
		services: newServices(cfg), http: newHTTPClient(),
		own: &allocation{stack: cfg.Stack, run: cfg.Name, pools: map[string]*pgxpool.Pool{}},
	}
	err := prepare(ctx, cfg, d)
	if err == nil {
		err = d.services.startAll(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, d.stop(context.WithoutCancel(ctx)))
	}
	d.services.watch(ctx)
	return d, nil
}

// stop ends the processes, and removes what was made for the run. It is safe to call twice.
func (d *deployment) stop(ctx context.Context) error {
	d.stopOnce.Do(func() {
		// First, because net/http's Shutdown waits 5 s for a connection that was opened and never used.
		d.http.CloseIdleConnections()
		d.stopErr = errors.Join(d.services.stop(ctx), d.own.remove(ctx))
	})
	return d.stopErr
}
