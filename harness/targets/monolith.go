package targets

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"mailproof/harness/evidence"
)

// Monolith is monolithd as a [Target]: one program and one Postgres, without brokers.
type Monolith struct {
	Parts

	deployment *deployment
	orders     *orders
}

var _ Target = (*Monolith)(nil)

// monolithDB is the name of its database as evidence calls it.
const monolithDB = "orders"

// monolithSchema is where it makes its tables by default.
const monolithSchema = "mailproof"

// StartMonolith makes a database for the run, starts the processes, NotifydCount of them, and
// returns when all of them are ready. It uses the fields of cfg that concern Postgres, the mail server and
// the processes. On an error nothing is left running.
func StartMonolith(ctx context.Context, cfg PipelineConfig) (*Monolith, error) {
	cfg = cfg.withDefaults()
	if cfg.Stack == nil || cfg.Stack.Postgres() == nil || !namePattern.MatchString(cfg.Name) || cfg.SMTPAddr+cfg.ResendURL == "" || cfg.LogDir == "" {
		return nil, errors.New("monolith: needs a Stack with Postgres, a Name, an SMTPAddr or a ResendURL, and a LogDir")
	}
	if cfg.WakeUps && cfg.Stack.RabbitMQ() == nil {
		return nil, errors.New("monolith: WakeUps need a Stack with RabbitMQ")
	}
	if err := cfg.locate(ctx, true); err != nil {
		return nil, err
	}
	d, err := deploy(ctx, cfg, prepareMonolith)
	if err != nil {
		return nil, err
	}
	shop, err := openShop(ctx, databaseURL(cfg.Stack, cfg.Name, monolithDB))
	if err != nil {
		return nil, errors.Join(err, d.stop(context.WithoutCancel(ctx)))
	}
	const service = "monolithd"
	api := api{http: d.http, services: d.services}
	model := newModel(cfg, ordersSender)
	tables := &Tables{db: d.own.pools[monolithDB], reconciles: cfg.ReconcileEvery > 0}
	customer := &orders{client: &client{http: d.http, to: d.services.addresses(service)}}
	parts := Parts{
		Services: d.services,
		Tables:   tables,
		Model:    model,
		Customer: customer,
		Requests: &Requests{service: service, api: api, model: model, shop: shop},
		Desk:     Desk{Service: service, api: api, model: model, db: tables.db},
	}
	return &Monolith{Parts: parts, deployment: d, orders: customer}, nil
}

// prepareMonolith makes what the run has for itself, and adds the processes. They migrate the database themselves.
func prepareMonolith(ctx context.Context, cfg PipelineConfig, d *deployment) error {
	if err := d.own.createDatabase(ctx, monolithDB, ""); err != nil {
		return err
	}
	if cfg.WakeUps {
		if err := d.own.createVhost(ctx); err != nil {
			return err
		}
	}
	for i := range cfg.NotifydCount {
		if err := d.services.add(ctx, cfg, "monolithd", i+1, cfg.Binaries.Monolithd, nil, cfg.monolithdEnv()); err != nil {
			return err
		}
	}
	return nil
}

func (*Monolith) Name() string { return "monolith" }

// Processes are monolithd-1 ….
func (m *Monolith) Processes() []Process { return m.Services.Processes() }

func (m *Monolith) Databases() []Database {
	tables := []string{"public.orders", "public.notifications", "public.alerts"}
	return []Database{{Name: monolithDB, URL: m.deployment.own.tablesURL(monolithDB), Tables: tables, OwnSchema: monolithSchema}}
}

// Key is the dedupe key of an order's email.
func (*Monolith) Key(order string, generation int) string {
	return ticketKey(order, generation)
}

func (m *Monolith) Confirm(ctx context.Context, order, recipient string) evidence.OpOutcome {
	return m.orders.client.post(ctx, "/orders", requestOf(order, recipient)).outcome
}

func (m *Monolith) Cancel(ctx context.Context, order string) evidence.OpOutcome {
	return m.orders.client.post(ctx, "/orders/"+order+"/cancel", map[string]any{}).outcome
}

// Pending says for each email that is not settled what it waits for.
func (m *Monolith) Pending(ctx context.Context) (map[string]string, error) {
	pending := map[string]string{}
	return pending, m.Tables.pendingEmails(ctx, pending)
}

const (
	// The row of an email is written in the transaction of its order, as an outbox row is.
	emailsAsOutboxSQL = `
SELECT event_id, dedupe_key, booking_id, true, false, octet_length(payload::text)
FROM notifications WHERE event_id IS NOT NULL ORDER BY created_at, id`
	// The table is the list of dead emails that operators read.
	deadRowsSQL = `
SELECT dedupe_key, coalesce(last_error, '') FROM notifications WHERE status = 'DEAD' AND dlq_published_at IS NOT NULL`
)

// Final reads all that was left.
func (m *Monolith) Final(ctx context.Context) (f evidence.Final, err error) {
	db := m.Tables.db
	errs := make([]error, 8)
	f.Rows, errs[0] = m.Tables.rows(ctx)
	f.Outbox, errs[1] = query(ctx, db, "rows of the emails", emailsAsOutboxSQL, pgx.RowToStructByPos[evidence.OutboxLeft])
	f.DLQ, errs[2] = query(ctx, db, "dead emails", deadRowsSQL, pgx.RowToStructByPos[evidence.DeadLetter])
	f.Alerts, errs[3] = m.Tables.alerts(ctx)
	f.Pending, errs[4] = m.Pending(ctx)
	f.Counters, errs[5] = m.Services.Counters(ctx)
	f.Reported, errs[6] = reported(ctx, f.Rows, m.orders.reportedStatus)
	f.Logs, errs[7] = readLogs(m.Services.programs, f.Rows)
	return f, errors.Join(errs...)
}

// Stop ends the processes and drops the database. Safe to call twice.
func (m *Monolith) Stop(ctx context.Context) error {
	m.Requests.shop.Close()
	return m.deployment.stop(ctx)
}
