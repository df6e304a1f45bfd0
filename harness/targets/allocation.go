package targets

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/harness/infra"
	"mailproof/harness/infra/kafka"
)

// allocation is what one run has for itself on the shared servers: databases, a virtual host and topics.
type allocation struct {
	stack    infra.Stack
	run      string                   // [PipelineConfig.Name], which is also that of the virtual host
	pools    map[string]*pgxpool.Pool // by service
	hasVhost bool
	topics   []string
}

const partitions = 6

func databaseName(run, service string) string { return service + "_" + run }

func databaseURL(stack infra.Stack, run, service string) string {
	return stack.Postgres().URL(databaseName(run, service))
}

// tablesURL is for the harness's own SQL. Schema public has the tables of an implementation that makes no schema.
func (a *allocation) tablesURL(service string) string {
	url := databaseURL(a.stack, a.run, service)
	if service == monolithDB {
		return url + "&search_path=" + monolithSchema + ",public"
	}
	return url
}

func (a *allocation) createVhost(ctx context.Context) error {
	if err := a.stack.RabbitMQ().CreateVhost(ctx, a.run); err != nil {
		return fmt.Errorf("virtual host %s: %w", a.run, err)
	}
	a.hasVhost = true
	return nil
}

func (a *allocation) createTopics(ctx context.Context, topics ...string) error {
	for _, topic := range topics {
		if err := a.stack.Kafka().CreateTopic(ctx, topic, partitions); err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
		a.topics = append(a.topics, topic)
	}
	return nil
}

// createDatabase also opens the harness's own connections to it. They are kept, because a run
// that waits for its emails makes up to 20 queries a second.
func (a *allocation) createDatabase(ctx context.Context, service, source string) error {
	cfg, err := pgxpool.ParseConfig(a.tablesURL(service))
	if err != nil {
		return err
	}
	if source == "" {
		err = a.stack.Postgres().CreateDatabase(ctx, databaseName(a.run, service))
	} else {
		err = a.copyDatabase(ctx, templateName(service, source), databaseName(a.run, service))
	}
	if err != nil {
		return err
	}
	cfg.MaxConns = 4
	// A fault may have killed Postgres since the last query.
	cfg.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return true }
	// A prepared statement would keep the plan that it got while the table was empty.
	cfg.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	db, err := pgxpool.NewWithConfig(ctx, cfg)
	if err == nil {
		a.pools[service] = db
	}
	return err
}

// copyDatabase needs a source to which nobody is connected.
func (a *allocation) copyDatabase(ctx context.Context, from, to string) error {
	conn, err := pgx.Connect(ctx, a.stack.Postgres().URL("postgres"))
	if err != nil {
		return fmt.Errorf("copy database %s: %w", from, err)
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // nothing is buffered
	if _, err := conn.Exec(ctx, "CREATE DATABASE "+pgx.Identifier{to}.Sanitize()+" TEMPLATE "+pgx.Identifier{from}.Sanitize()); err != nil {
		return fmt.Errorf("copy database %s: %w", from, err)
	}
	return nil
}

// remove deletes all of it. A long search makes hundreds of runs, and a server that is killed would have
// to recover the data of all of them.
func (a *allocation) remove(ctx context.Context) error {
	err := a.dropDatabases(ctx)
	if a.hasVhost {
		err = errors.Join(err, a.stack.RabbitMQ().DeleteVhost(ctx, a.run))
	}
	if len(a.topics) > 0 {
		err = errors.Join(err, kafka.DeleteTopics(ctx, a.stack.Kafka().Brokers(), a.topics...))
	}
	return err
}

func (a *allocation) dropDatabases(ctx context.Context) error {
	for _, db := range a.pools {
		db.Close()
	}
	if len(a.pools) == 0 {
		return nil
	}
	conn, err := pgx.Connect(ctx, a.stack.Postgres().URL("postgres"))
	if err != nil {
		return fmt.Errorf("drop the run's databases: %w", err)
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // nothing is buffered
	var errs []error
	for service := range a.pools {
		name := databaseName(a.run, service)
		if _, err := conn.Exec(ctx, "DROP DATABASE IF EXISTS "+pgx.Identifier{name}.Sanitize()+" WITH (FORCE)"); err != nil {
			errs = append(errs, fmt.Errorf("drop database %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
