package targets

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/harness/evidence"
)

// Monolith is monolithd as a [Target]: one program and one Postgres, without brokers.
type Monolith struct {
	p    *Pipeline // which has no topic
	shop *pgxpool.Pool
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
	p, err := start(ctx, cfg, true, func(p *Pipeline) error {
		if err := errors.Join(p.cfg.writeTemplates(), p.createDatabase(ctx, monolithDB, "")); err != nil {
			return err
		}
		if cfg.WakeUps {
			if err := cfg.Stack.RabbitMQ().CreateVhost(ctx, cfg.Name); err != nil {
				return err
			}
			p.vhost = cfg.Name
		}
		var addresses []func() string
		for i := range cfg.NotifydCount {
			if err := p.add(ctx, "monolithd", i+1, p.cfg.Binaries.Monolithd, nil, p.monolithdEnv()); err != nil {
				return err
			}
			addresses = append(addresses, p.programs[i].addr)
		}
		p.bookings = newClient(addresses)
		return nil
	})
	if err != nil {
		return nil, err
	}
	shop, err := p.openShop(ctx)
	if err != nil {
		return nil, errors.Join(err, p.Stop(context.WithoutCancel(ctx)))
	}
	return &Monolith{p, shop}, nil
}

func (p *Pipeline) monolithdEnv() map[string]string {
	env := map[string]string{
		"MONOLITHD_DATABASE_URL": p.serviceURL(p.databaseURL(monolithDB)),
		"MONOLITHD_SMTP_ADDR":    p.cfg.SMTPAddr,
		"MONOLITHD_HTTP_ADDR":    "127.0.0.1:0",
		"MONOLITHD_HTTP_AUTH":    "loopback",
		"MONOLITHD_MAIL_FROM":    "orders@example.test",
	}
	if p.cfg.ResendURL != "" {
		env["MONOLITHD_TRANSPORT"], env["MONOLITHD_RESEND_URL"], env["MONOLITHD_RESEND_API_KEY"] = "resend", p.cfg.ResendURL, "re_harness"
	}
	if p.vhost != "" {
		env["MONOLITHD_AMQP_URLS"] = each(p.cfg.Stack.RabbitMQ().URLs(p.vhost), p.serviceURL)
	}
	if p.cfg.Policy != "" {
		env["MONOLITHD_POLICY"] = p.cfg.Policy
	}
	p.cfg.setRetries(env, "MONOLITHD_")
	if p.cfg.hasTemplates() {
		env["MONOLITHD_TEMPLATES"] = p.cfg.templateDir()
	}
	if p.cfg.ProviderLog != "" {
		env["MONOLITHD_PROVIDER_LOG_URL"] = p.cfg.ProviderLog
	}
	setDuration(env, "MONOLITHD_RECONCILER_INTERVAL", p.cfg.ReconcileEvery)
	setDuration(env, "MONOLITHD_SWEEP", p.cfg.SweepEvery)
	return env
}

func (*Monolith) Name() string { return "monolith" }

// Processes are monolithd-1 ….
func (m *Monolith) Processes() []Process { return m.p.Processes() }

// Addr is where a process listens for HTTP, "" while it does not run.
func (m *Monolith) Addr(process string) string { return m.p.Addr(process) }

// Environment is that of a process, for commands that run beside it.
func (m *Monolith) Environment(process string) []string { return m.p.Environment(process) }

// Binaries are the programs that it runs.
func (m *Monolith) Binaries() Binaries { return m.p.Binaries() }

// Unready says of each process that runs why it is not ready.
func (m *Monolith) Unready() map[string]string { return m.p.Unready() }

func (m *Monolith) Databases() []Database {
	tables := []string{"public.orders", "public.notifications", "public.alerts"}
	return []Database{{Name: monolithDB, URL: m.p.tablesURL(monolithDB), Tables: tables, OwnSchema: monolithSchema}}
}

// Key is the dedupe key of an order's email.
func (*Monolith) Key(order string, generation int) string {
	return ticketKey(order, generation)
}

// Contains returns the words that the email of an order must contain.
func (m *Monolith) Contains(order string) []string { return m.p.Contains(order) }

func (m *Monolith) Confirm(ctx context.Context, order, recipient string) evidence.OpOutcome {
	return m.p.bookings.post(ctx, "/orders", requestOf(order, recipient)).outcome
}

func (m *Monolith) Cancel(ctx context.Context, order string) evidence.OpOutcome {
	return m.p.bookings.post(ctx, "/orders/"+order+"/cancel", map[string]any{}).outcome
}

// ReportedStatus is what the system says about the email of an order.
func (m *Monolith) ReportedStatus(ctx context.Context, order string) (string, error) {
	_, status, err := m.reported(ctx, order)
	return status, err
}

func (m *Monolith) reported(ctx context.Context, order string) (key, status string, err error) {
	var body struct{ Email string }
	err = m.p.bookings.get(ctx, "/orders/"+order, &body)
	return m.Key(order, 1), body.Email, err
}

// Pending says for each email that is not settled what it waits for.
func (m *Monolith) Pending(ctx context.Context) (map[string]string, error) {
	type pendingRow struct{ Key, Reason string }
	rows, err := query(ctx, m.p.dbs[monolithDB], "pending emails", pendingSQL, pgx.RowToStructByPos[pendingRow], m.p.cfg.ReconcileEvery > 0)
	pending := map[string]string{}
	for _, r := range rows {
		pending[r.Key] = r.Reason
	}
	return pending, err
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
	db := m.p.dbs[monolithDB]
	errs := make([]error, 8)
	f.Rows, errs[0] = query(ctx, db, "rows of the emails", rowsSQL, pgx.RowToStructByPos[evidence.MailState])
	f.Outbox, errs[1] = query(ctx, db, "rows of the emails", emailsAsOutboxSQL, pgx.RowToStructByPos[evidence.OutboxLeft])
	f.DLQ, errs[2] = query(ctx, db, "dead emails", deadRowsSQL, pgx.RowToStructByPos[evidence.DeadLetter])
	f.Alerts, errs[3] = query(ctx, db, "alerts", alertsSQL, pgx.RowToStructByPos[evidence.Alert])
	f.Pending, errs[4] = m.Pending(ctx)
	f.Counters, errs[5] = m.p.Counters(ctx)
	f.Reported, errs[6] = reported(ctx, f.Rows, func(ctx context.Context, order string) (map[string]string, error) {
		key, status, err := m.reported(ctx, order)
		return map[string]string{key: status}, err
	})
	f.Logs, errs[7] = m.p.readLogs(f.Rows)
	return f, errors.Join(errs...)
}

// Stop ends the processes and drops the database. Safe to call twice.
func (m *Monolith) Stop(ctx context.Context) error {
	m.shop.Close()
	return m.p.Stop(ctx)
}
