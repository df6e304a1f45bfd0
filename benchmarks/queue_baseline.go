package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	gosmtp "github.com/emersion/go-smtp"
	"github.com/jackc/pgx/v5"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
)

// bareWorker does for each message what a worker cannot do without, on connections of its own.
type bareWorker struct {
	pg     *pgx.Conn
	client *gosmtp.Client
}

func dialBareWorker(ctx context.Context, database, mailServer string) (bareWorker, error) {
	pg, err := pgx.Connect(ctx, database)
	if err != nil {
		return bareWorker{}, err
	}
	client, err := gosmtp.Dial(mailServer)
	if err != nil {
		return bareWorker{}, errors.Join(err, pg.Close(ctx))
	}
	return bareWorker{pg, client}, nil
}

// deliver commits a claim, sends the email, and commits its outcome.
func (w bareWorker) deliver(ctx context.Context, id int64) error {
	const change = `UPDATE baseline_emails SET state = $2 WHERE id = $1 RETURNING body`
	var body string
	if err := w.pg.QueryRow(ctx, change, id, "SENDING").Scan(&body); err != nil {
		return err
	}
	if err := sendBare(w.client, fmt.Sprintf("baseline:%d", id)); err != nil {
		return err
	}
	return w.pg.QueryRow(ctx, change, id, "SENT").Scan(&body)
}

// bareRate is the number of emails per second that bare workers deliver from a filled queue.
func (r *runner) bareRate(ctx context.Context, q *bareQueue, consumers, prefetch int) (_ float64, err error) {
	name := r.name("bare")
	postgres := r.stack.Postgres()
	rows := fmt.Sprintf(`INSERT INTO baseline_emails SELECT generate_series(1, %d), '%s', 'PENDING'`, r.size.queued, baselineEvent)
	conn, err := r.bareDatabase(ctx, name, baselineTables+";"+rows)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, conn.Close(ctx), dropDatabase(ctx, postgres.URL("postgres"), name)) }()
	server, err := smtp.Start(smtp.Options{})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	var workers []bareWorker
	defer func() {
		for _, w := range workers {
			err = errors.Join(err, w.pg.Close(ctx), w.client.Quit())
		}
	}()
	for range consumers {
		w, err := dialBareWorker(ctx, postgres.URL(name), server.Addr())
		if err != nil {
			return 0, err
		}
		workers = append(workers, w)
	}

	working, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var lastID atomic.Int64
	return q.rate(working, consumers, prefetch, r.size.queued, func(consumer int) {
		if err := workers[consumer].deliver(ctx, lastID.Add(1)); err != nil {
			fail(fmt.Errorf("baseline: %w", err))
		}
	})
}

// rate fills the queue to n messages and counts what the consumers finish within a second.
func (q *bareQueue) rate(ctx context.Context, consumers, prefetch, n int, work func(consumer int)) (_ float64, err error) {
	left, err := q.inspect()
	if err != nil {
		return 0, err
	}
	if err := q.publish(ctx, n-left.Messages); err != nil {
		return 0, err
	}
	began := evidence.Now()
	acked, stop, err := q.consume(consumers, prefetch, work)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	over := time.After(time.Second)
	count, last := 0, began
	for running := true; running && count < n; {
		select {
		case <-acked:
			count, last = count+1, evidence.Now()
		case <-over:
			running = false
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
	return float64(count) / time.Duration(max(1, last-began)).Seconds(), nil
}
