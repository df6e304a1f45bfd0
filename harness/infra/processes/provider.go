// Package processes runs Postgres, a RabbitMQ cluster and Kafka as plain processes. It needs no
// container engine and no privileges. As root, it starts each server as a user that the server
// accepts.
//
// Guarantees:
//
//   - Every server listens only on loopback, with new passwords, and has its own ports and directories.
//   - No service, cluster or configuration of the machine is changed.
//   - No process outlives the caller: see package guardian.
//
// It must import neither system/ nor harness/targets/. A binary that uses it must call
// guardian.MaybeRun first.
package processes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/ports"
	cluster "mailproof/harness/infra/rabbitmq"
	"mailproof/harness/infra/runas"
	"mailproof/harness/infra/setup"
)

const (
	// startTimeout bounds a whole start: three RabbitMQ nodes take 10 to 30 s on
	// two cores. Beside 40 busy programs for each core, Kafka needs more than 3 minutes.
	// A server that ends while it starts is noticed at once.
	startTimeout = 10 * time.Minute
	// stopTimeout bounds the clean-up after a failed start.
	stopTimeout = 20 * time.Second
	// startAttempts limits the starts of a server: see withFreshPorts.
	startAttempts = 3
)

type Provider struct {
	paths setup.Paths
}

var _ infra.Provider = (*Provider)(nil)

// New makes a provider of the servers at paths, as [setup.Locate] finds them.
func New(paths setup.Paths) *Provider { return &Provider{paths: paths} }

func (*Provider) Name() string { return "processes" }

// Start starts the servers of spec in parallel.
func (p *Provider) Start(ctx context.Context, spec infra.Spec) (infra.Stack, error) {
	spec = spec.WithDefaults()
	if err := p.check(spec); err != nil {
		return nil, err
	}
	if err := spec.MakeLogDir(); err != nil {
		return nil, err
	}
	g, err := guardian.Start(ctx, filepath.Join(spec.LogDir, "guardian.log"))
	if err != nil {
		return nil, err
	}
	s, err := p.start(ctx, g, spec)
	if err != nil {
		stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
		return nil, errors.Join(err, g.Stop(stopping))
	}
	return s, nil
}

// check refuses before anything is started.
func (p *Provider) check(spec infra.Spec) error {
	var errs []error
	if spec.Postgres && p.paths.PostgresBin == "" {
		errs = append(errs, fmt.Errorf("no Postgres server (%d or newer) found: run \"mailproof setup\"", setup.MinPostgres))
	}
	if spec.RabbitMQ && (p.paths.RabbitMQBin == "" || p.paths.ErlangBin == "" || p.paths.Epmd == "") {
		errs = append(errs, errors.New("no RabbitMQ server found: run \"mailproof setup\""))
	}
	if spec.Kafka && (p.paths.Java == "" || p.paths.KafkaLib == "") {
		errs = append(errs, errors.New("no Java or no jars of Kafka found: run \"mailproof setup\""))
	}
	return errors.Join(errs...)
}

func (p *Provider) start(ctx context.Context, g *guardian.Guardian, spec infra.Spec) (*Stack, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	base, err := g.TempDir(ctx, "mp-")
	if err != nil {
		return nil, err
	}
	if err := runas.CheckEntry(base); err != nil {
		return nil, err
	}
	e := &environment{spec: spec, guardian: g, base: base, logs: spec.LogDir, paths: p.paths, progress: spec.Progress}
	s := &Stack{guardian: g}
	starting, ctx := errgroup.WithContext(ctx)
	if spec.Postgres {
		starting.Go(func() (err error) {
			s.Server, err = withFreshPorts(ctx, e, "postgres", startPostgres)
			return err
		})
	}
	if spec.RabbitMQ {
		starting.Go(func() (err error) {
			s.Cluster, err = withFreshPorts(ctx, e, "rabbitmq", func(ctx context.Context, e *environment, choose *ports.Chooser) (*cluster.Cluster, error) {
				return startRabbitMQ(ctx, e, choose, spec.RabbitNodes)
			})
			return err
		})
	}
	if spec.Kafka {
		starting.Go(func() (err error) {
			s.Broker, err = withFreshPorts(ctx, e, "kafka", startKafka)
			return err
		})
	}
	return s, starting.Wait()
}

// environment is what every server needs to start.
type environment struct {
	spec     infra.Spec
	guardian *guardian.Guardian
	base     string // directory of the run, removed at its end
	logs     string
	paths    setup.Paths
	progress func(server, state string)
}

// dir makes the directory name below that of the run, for the caller alone.
func (e *environment) dir(name string) (string, error) {
	dir := filepath.Join(e.base, name)
	return dir, os.MkdirAll(dir, 0o700)
}

func (e *environment) log(node string) string { return filepath.Join(e.logs, node+".log") }

// withFreshPorts starts a server, and retries on other ports if one was taken. A port cannot be
// reserved until the server binds it.
func withFreshPorts[T any](ctx context.Context, e *environment, name string, start func(context.Context, *environment, *ports.Chooser) (T, error)) (T, error) {
	for attempt := 1; ; attempt++ {
		e.progress(name, "starting")
		began := time.Now()
		chosen := &ports.Chooser{}
		server, err := start(ctx, e, chosen)
		if err == nil {
			e.progress(name, fmt.Sprintf("ready after %.1f s", time.Since(began).Seconds()))
			return server, nil
		}
		if attempt == startAttempts || ctx.Err() != nil || !chosen.Taken() {
			return server, fmt.Errorf("start %s: %w", name, err)
		}
		e.progress(name, "a port was taken meanwhile, once more on others")
	}
}
