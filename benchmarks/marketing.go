package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"uuid"

	gosmtp "github.com/emersion/go-smtp"
	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"mailproof/fakes/smtp"
)

// marketingSection measures the work of each server alone, then whole campaigns.
func (r *runner) marketingSection(ctx context.Context) (err error) {
	out := &Marketing{}
	r.result.Marketing = out
	if out.Baseline, err = r.bareWork(ctx); err != nil {
		return err
	}
	for i := range r.size.repeats {
		r.say("marketing: campaign of %d emails, %d of %d", r.size.flood, i+1, r.size.repeats)
		work, err := r.measureCampaign(ctx, r.unlimited(systemConfig{}), r.size.flood)
		if err != nil {
			return err
		}
		out.Campaigns = append(out.Campaigns, work)
	}
	return nil
}

// bareWork measures the work of each server alone, from which the CPU ceiling is calculated.
func (r *runner) bareWork(ctx context.Context) (all []Work, _ error) {
	for _, measure := range []func(context.Context, int) (Work, error){r.barePostgres, r.bareRabbitMQ, r.bareSMTP} {
		work, err := measure(ctx, r.size.baseline)
		if err != nil {
			return all, fmt.Errorf("baseline: %w", err)
		}
		r.say("baseline: %s, %s per second", work.Name, number(work.PerSecond()))
		all = append(all, work)
	}
	return all, nil
}

// measure takes the time and the CPU time of some work. programs is nil for bare clients.
func (r *runner) measure(name string, emails int, programs map[string][]int, do func() error) (Work, error) {
	cpu, busy, began := r.measureCPU(programs), measureBusy(), time.Now()
	err := do()
	return Work{Name: name, Emails: emails, Seconds: time.Since(began).Seconds(), BusyPercent: busy(), CPU: cpu()}, err
}

// bareTables are as wide as the system's, with the one index that finds what waits.
const bareTables = `
CREATE TABLE bare_emails (
    id uuid PRIMARY KEY, dedupe_key text NOT NULL UNIQUE, recipient text NOT NULL, payload jsonb NOT NULL,
    state text NOT NULL, changed_at timestamptz NOT NULL DEFAULT statement_timestamp()
) WITH (fillfactor = 80);
CREATE INDEX ON bare_emails (changed_at) WHERE state = 'PENDING';
CREATE TABLE bare_bytes (id uuid PRIMARY KEY, email bytea NOT NULL)`

const (
	bareInsert = `INSERT INTO bare_emails (id, dedupe_key, recipient, payload, state)
		SELECT id, 'campaign:bare:' || id, id, jsonb_build_object('text', $2::text), 'PENDING' FROM unnest($1::uuid[]) AS id
		ON CONFLICT DO NOTHING`
	bareUpdate = `UPDATE bare_emails SET state = $2, changed_at = statement_timestamp() WHERE id = ANY($1) RETURNING id, payload`
	bareStore  = `INSERT INTO bare_bytes SELECT unnest($1::uuid[]), $2`
)

// barePostgres inserts, claims, stores and marks emails in batches.
func (r *runner) barePostgres(ctx context.Context, n int) (_ Work, err error) {
	name := r.name("bare")
	conn, err := r.bareDatabase(ctx, name, bareTables)
	if err != nil {
		return Work{}, err
	}
	defer func() {
		err = errors.Join(err, conn.Close(ctx), dropDatabase(ctx, r.stack.Postgres().URL("postgres"), name))
	}()
	ids := make([]uuid.UUID, n)
	for i := range ids {
		ids[i] = uuid.New()
	}
	return r.measure("Postgres", n, nil, func() error { return workBare(ctx, conn, ids) })
}

func workBare(ctx context.Context, conn *pgx.Conn, ids []uuid.UUID) error {
	// Larger batches cost Postgres no less per row.
	const inserted, claimed = 500, 50
	for from := 0; from < len(ids); from += inserted {
		if _, err := conn.Exec(ctx, bareInsert, ids[from:min(from+inserted, len(ids))], baselineEvent); err != nil {
			return err
		}
	}
	for from := 0; from < len(ids); from += claimed {
		batch := ids[from:min(from+claimed, len(ids))]
		_, err1 := conn.Exec(ctx, bareUpdate, batch, "SENDING")
		_, err2 := conn.Exec(ctx, bareStore, batch, []byte(baselineEmail))
		_, err3 := conn.Exec(ctx, bareUpdate, batch, "SENT")
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
	}
	return nil
}

// bareRabbitMQ publishes messages while two consumers with a prefetch of 50 ack them,
// as the marketing lane does.
func (r *runner) bareRabbitMQ(ctx context.Context, n int) (_ Work, err error) {
	q, err := r.bareQueue(ctx, r.name("bare"))
	if err != nil {
		return Work{}, err
	}
	defer func() { err = errors.Join(err, q.close()) }()
	acked, stop, err := q.consume(2, 50, noWork)
	if err != nil {
		return Work{}, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	return r.measure("RabbitMQ", n, nil, func() error {
		var g errgroup.Group
		g.Go(func() error { return q.publish(ctx, n) })
		for range n {
			select {
			case <-acked:
			case <-ctx.Done():
				return errors.Join(context.Cause(ctx), g.Wait())
			}
		}
		return g.Wait()
	})
}

// bareSMTP sends emails on two kept connections, as many as the marketing lane has.
func (r *runner) bareSMTP(ctx context.Context, n int) (_ Work, err error) {
	server, err := smtp.Start(smtp.Options{})
	if err != nil {
		return Work{}, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	return r.measure("SMTP", n, nil, func() error {
		var g errgroup.Group
		for c := range 2 {
			g.Go(func() error {
				client, err := gosmtp.Dial(server.Addr())
				if err != nil {
					return err
				}
				for i := 0; i < n/2 && err == nil && ctx.Err() == nil; i++ {
					err = sendBare(client, fmt.Sprintf("campaign:bare:%d-%d", c, i))
				}
				return errors.Join(err, context.Cause(ctx), client.Quit())
			})
		}
		return g.Wait()
	})
}

func (w Work) PerSecond() float64 { return float64(w.Emails) / w.Seconds }

// Rate is the number of emails per second of a campaign.
func (m *Marketing) Rate() Spread { return rateOf(m.Campaigns) }

// Busy is the share of all cores in use during the campaigns, in percent.
func (m *Marketing) Busy() Spread {
	return spreadOver(m.Campaigns, func(w Work) float64 { return w.BusyPercent })
}

// allPrograms names the sum in the result of SystemCPU and BaselineCPU.
const allPrograms = "together"

// SystemCPU is the CPU time in milliseconds of one email in a campaign, by program.
func (m *Marketing) SystemCPU() map[string]float64 { return cpuMillis(m.Campaigns, len(m.Campaigns)) }

// BaselineCPU is the CPU time in milliseconds of one email in all baselines.
func (m *Marketing) BaselineCPU() map[string]float64 { return cpuMillis(m.Baseline, 1) }

// cpuMillis adds up the CPU time of one email in all works, which are n repeats.
func cpuMillis(works []Work, n int) map[string]float64 {
	out := map[string]float64{}
	for _, w := range works {
		for _, program := range slices.Sorted(maps.Keys(w.CPU)) { // the order of a sum decides how it is rounded
			ms := 1000 * w.CPU[program] / float64(w.Emails*n)
			out[program] += ms
			out[allPrograms] += ms
		}
	}
	return out
}

// Allowed is the number of emails per second at which the baselines together would
// use all cores.
func (m *Marketing) Allowed(cores int) float64 {
	return 1000 * float64(cores) / m.BaselineCPU()[allPrograms]
}
