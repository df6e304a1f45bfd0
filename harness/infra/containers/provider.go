// Package containers runs Postgres, RabbitMQ and Kafka in containers, by
// testcontainers-go: Postgres, a RabbitMQ cluster of three, and Apache Kafka in KRaft mode, on a
// network of the run's own. Clients reach each server on a port of loopback that
// stays the same when a container is killed and started again.
//
// It asks of an image only that the server's programs are on its PATH and that
// the server's user exists, not that it has a certain entry point: any image of
// these servers will do (see CONTRIBUTING.md). Unless it is there already, an image
// is pulled.
//
// When the caller is killed, testcontainers' reaper removes the containers; with
// TESTCONTAINERS_RYUK_DISABLED=true only [Stack.Stop] does.
//
// It must not import system or target. A binary that uses it calls
// guardian.MaybeRun first thing.
package containers

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/log"
	"github.com/testcontainers/testcontainers-go/network"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

const (
	// startTimeout bounds a start, with the pulling of images.
	startTimeout = 10 * time.Minute
	// stopTimeout bounds the clean-up after a failed start.
	stopTimeout = time.Minute
)

// The log of testcontainers-go would hide the progress of a run.
func init() { log.SetDefault(log.NewNoopLogger()) }

// Provider starts containers.
type Provider struct{}

var _ infra.Provider = Provider{}

// Name is "containers".
func (Provider) Name() string { return "containers" }

// Available reports why there are no containers to be had: no engine that
// answers, or one whose ports this process cannot reach. nil means there are.
func Available(ctx context.Context) error {
	engine, err := testcontainers.NewDockerClientWithOpts(ctx)
	if err != nil {
		return err
	}
	defer engine.Close()
	info, err := engine.Info(ctx, infoOptions)
	if err != nil {
		return err
	}
	return here().reaches(engine.DaemonHost(), info.Info.Name)
}

// Start starts the servers of spec in parallel.
func (Provider) Start(ctx context.Context, spec infra.Spec) (_ infra.Stack, err error) {
	spec = spec.WithDefaults()
	if err := spec.MakeLogDir(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s := &Stack{}
	defer func() {
		if err != nil {
			stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
			defer cancel()
			err = errors.Join(err, s.Stop(stopping))
		}
	}()
	if s.guardian, err = guardian.Start(ctx, filepath.Join(spec.LogDir, "guardian.log")); err != nil {
		return nil, err
	}
	if s.engine, err = testcontainers.NewDockerClientWithOpts(ctx); err != nil {
		return nil, fmt.Errorf("no container engine responds: %w", err)
	}
	spec.Progress("containers", "use the images "+strings.Join(imagesOf(spec), ", "))
	if err := s.start(ctx, spec); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Stack) start(ctx context.Context, spec infra.Spec) (err error) {
	if s.network, err = network.New(ctx); err != nil {
		return s.explainNetwork(ctx, err)
	}
	e := &environment{spec: spec, stack: s, logs: spec.LogDir}
	starting, ctx := errgroup.WithContext(ctx)
	server := func(wanted bool, name string, start func(context.Context) error) {
		if !wanted {
			return
		}
		starting.Go(func() error {
			began := time.Now()
			spec.Progress(name, "starting")
			if err := start(ctx); err != nil {
				return fmt.Errorf("start %s: %w", name, err)
			}
			spec.Progress(name, fmt.Sprintf("ready after %.1f s", time.Since(began).Seconds()))
			return nil
		})
	}
	server(spec.Postgres, "postgres", func(ctx context.Context) (err error) {
		s.Server, err = startPostgres(ctx, e)
		return err
	})
	server(spec.RabbitMQ, "rabbitmq", func(ctx context.Context) (err error) {
		s.Cluster, err = startRabbitMQ(ctx, e, spec.RabbitNodes)
		return err
	})
	server(spec.Kafka, "kafka", func(ctx context.Context) (err error) {
		s.Broker, err = startKafka(ctx, e)
		return err
	})
	return starting.Wait()
}

// environment is what every server needs to start.
type environment struct {
	spec  infra.Spec
	stack *Stack
	logs  string
}

// log is the path of a node's log.
func (e *environment) log(node string) string { return filepath.Join(e.logs, node+".log") }
