package sending

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/worker"
	"mailproof/system/monolith"
	"mailproof/system/monolith/polling"
	"mailproof/system/notifyd/config"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
	"mailproof/system/watch/lanelate"
)

const (
	from       = "shop@shop.test"
	brokerAddr = "127.0.0.1:5672"
)

var (
	serverAddrs = []string{"127.0.0.1:2501", "127.0.0.1:2502"}
	// laneTypes are in the order of their precedence.
	laneTypes = []contract.MailType{contract.Urgent, contract.TicketConfirmation, contract.Marketing}

	quiet = slog.New(slog.DiscardHandler)
	count = metrics.New() // made once, because it costs more than a small schedule
)

// defaults are the settings of both programs when only the required ones are given.
type defaults struct {
	notifyd   config.Config
	monolithd monolith.Config
}

func loadDefaults(t *testing.T) (d defaults) {
	for name, value := range map[string]string{
		"NOTIFYD_DATABASE_URL": "postgres://unused", "NOTIFYD_AMQP_URLS": "amqp://" + brokerAddr,
		"NOTIFYD_KAFKA_BROKERS": "unused:1", "NOTIFYD_SMTP_ADDR": serverAddrs[primary], "NOTIFYD_MAIL_FROM": "tickets@example.test",
	} {
		t.Setenv(name, value)
	}
	var err error
	d.notifyd, err = config.Load()
	require.NoError(t, err)
	d.monolithd, err = monolith.Load(map[string]string{
		"MONOLITHD_DATABASE_URL": "postgres://unused", "MONOLITHD_SMTP_ADDR": serverAddrs[primary], "MONOLITHD_MAIL_FROM": "orders@example.test",
	})
	require.NoError(t, err)
	return d
}

// timing is the timers that both programs have in common.
type timing struct {
	lease, sendDeadline, dotTimeout time.Duration
	retryDelays                     []time.Duration
	maxAttempts                     int
	backupAfter                     time.Duration
}

// timing is what the system runs with. The checks use [documentedTiming].
func (d defaults) timing(s schedule) timing {
	if c := d.monolithd; s.Monolith {
		return timing{c.Lease, c.SendDeadline, c.DotTimeout, c.RetryDelays, c.MaxAttempts, cmp.Or(s.BackupAfter, c.BackupAfter)}
	}
	c := d.notifyd
	return timing{c.Lease, c.SendDeadline, c.DotTimeout, c.RetryDelays, c.MaxAttempts, cmp.Or(s.BackupAfter, c.BackupAfter)}
}

// retryDelay is the wait after so many failed attempts.
func (t timing) retryDelay(failures int) time.Duration {
	return t.retryDelays[min(max(failures, 1), len(t.retryDelays))-1]
}

// allRetryDelays is the wait of an email that uses up its attempts.
func (t timing) allRetryDelays() (total time.Duration) {
	for failures := 1; failures < t.maxAttempts; failures++ {
		total += t.retryDelay(failures)
	}
	return total
}

// process is the sending side of one notifyd or monolithd.
type process struct {
	w        *world
	store    store
	alerts   *alerts.Raiser
	login    failover.Login
	budget   *budget.Budget
	account  *worker.Account
	accounts *accounts.Accounts
}

func (w *world) startProcess(ctx context.Context, n int) {
	p := &process{w: w, store: store{w, ms + time.Duration(n)*137*time.Microsecond}}
	p.alerts = alerts.New(p.store, quiet, count, "")
	logins := []failover.Login{{Addr: serverAddrs[primary], User: "shop", Password: "secret"}}
	if w.Backup {
		logins = append(logins, failover.Login{
			Name: failover.Backup, Addr: serverAddrs[backup], User: "shop", Password: "secret",
			Limits: budget.Limits{Rate: w.StatedRate[backup]},
		})
	}
	p.login = logins[primary]
	p.budget = budget.New(budget.Config{Limits: budget.Limits{Rate: w.StatedRate[primary]}, Account: "primary", Store: p.store})
	p.account = worker.NewAccount(p.budget)
	p.accounts = accounts.New(accounts.Process{
		Name: fmt.Sprint("process", n+1), From: from,
		SendDeadline: w.configured.sendDeadline, DotTimeout: w.configured.dotTimeout, BackupAfter: w.configured.backupAfter,
		Budget: p.budget, Budgets: p.store, Choice: p.store.choice,
		Alerts: p.alerts, Metrics: count, Log: quiet,
	}, logins...)
	w.running.Go(func() { p.budget.Run(ctx, p.alerts, count) })
	if w.Backup {
		w.running.Go(func() { p.readGauges(ctx, n+1) })
	}
	if w.Monolith {
		p.startMonolithd(ctx, w.defaults.monolithd)
	} else {
		p.startNotifyd(ctx, w.defaults.notifyd)
	}
	require.NoError(w.t, p.accounts.Router.Load(ctx))
	w.running.Go(func() { p.accounts.Run(ctx) })
	lateLanes := lanelate.Watch{LongestWaits: p.store.longestWaits, Incident: p.budget.SharedIncident, Raise: p.alerts.Raise, Metrics: count, Log: quiet}
	w.running.Go(func() { lateLanes.Run(ctx) })
}

// readGauges notes while notifyd_provider_in_use or notifyd_backup_healthy calls a provider failed.
func (p *process) readGauges(ctx context.Context, process int) {
	router := p.accounts.Router
	for retry.Sleep(ctx, gaugesEvery) == nil {
		if slices.Equal(router.Order(), []string{failover.Backup, failover.Primary}) {
			p.w.noteFailedGauge(gauge{process, primary})
		}
		if !router.Reachable(failover.Backup) {
			p.w.noteFailedGauge(gauge{process, backup})
		}
	}
}

func (p *process) startNotifyd(ctx context.Context, cfg config.Config) {
	session := func(string) amqp.Config {
		return amqp.Config{URLs: cfg.AMQPURLs, Heartbeat: 10 * time.Hour} // the broker sends none
	}
	precedence := &worker.Precedence{}
	for _, t := range laneTypes {
		if !slices.ContainsFunc(p.w.Customers, func(g group) bool { return g.Type == t }) {
			continue
		}
		size := lanes.SizeOf(cfg, t)
		wc := p.workerConfig(t, size.Workers(), size.SlowSends(cfg.SlowSends), p.w.broker)
		wc.Precedence = precedence
		if t == contract.Marketing {
			wc.Limit = worker.NewBucket(cfg.MarketingRate, size.Workers())
		}
		wk := worker.New(wc)
		context.AfterFunc(ctx, wk.Stop)
		consumers := size.Connect(wk, session, p.store.byIDs)
		lanes.Standby(p.accounts.Standby, wk, consumers)
		for _, consumer := range consumers {
			p.w.running.Go(func() { _ = consumer.Run(ctx, 0) }) // a goroutine that is left fails the bubble
		}
	}
}

type noBroker struct{}

func (noBroker) Publish(_ context.Context, m []amqp.Message) []error { return make([]error, len(m)) }

type batchClaims struct {
	store
	loop *polling.Loop
}

func (s batchClaims) Claim(ctx context.Context, id, _ uuid.UUID) (delivery.Claim, error) {
	return s.loop.Claim(ctx, id)
}

func (s batchClaims) Accepted(ctx context.Context, id uuid.UUID, token int64, providerID string) (delivery.Outcome, error) {
	defer s.loop.Sent()
	if shared := s.loop.Record(ctx, delivery.Acceptance{ID: id, Token: token}); shared != nil {
		return *shared, nil
	}
	return s.store.Accepted(ctx, id, token, providerID)
}

func (p *process) startMonolithd(ctx context.Context, cfg monolith.Config) {
	loop := polling.New(polling.Config{
		Workers: cfg.Workers, MaxWorkers: cfg.MaxWorkers, SlowSends: cfg.SlowSends, Types: laneTypes,
		Claimable: p.store.claimable, Exchange: p.store.exchange, Retry: retry.Retrier{Backoff: retry.Default(), Log: quiet},
		Reserve: p.store.newReservation().renew,
	})
	wc := p.workerConfig(contract.TicketConfirmation, cfg.MaxWorkers, cfg.SlowSends, noBroker{})
	wc.Store = batchClaims{p.store, loop}
	wk := worker.New(wc)
	wk.Standby(p.accounts.Standby, loop)
	p.w.loops = append(p.w.loops, loop)
	p.w.running.Go(func() { loop.Run(ctx, ctx, wk) })
	p.w.running.Go(func() {
		for retry.Sleep(ctx, cfg.Poll) == nil {
			loop.Wake()
		}
	})
}

func (p *process) workerConfig(t contract.MailType, workers, slowSends int, broker wakeup.Broker) worker.Config {
	names := slices.Repeat([]string{"shop.test"}, workers+slowSends)
	sender, err := p.login.Sender(names, p.w.configured.sendDeadline, p.w.configured.dotTimeout)
	require.NoError(p.w.t, err)
	providers := []worker.Provider{{Sender: sender, Account: p.account}}
	if t != contract.Marketing {
		providers, err = p.accounts.Add(providers, failover.Backup, names)
		require.NoError(p.w.t, err)
	}
	again := retry.Retrier{Backoff: retry.Default(), Log: quiet}
	messages := wakeup.Publisher{Broker: broker, Backoff: retry.Default(), Log: quiet}
	var keyLifetime time.Duration
	if p.w.Policy == delivery.Idempotent {
		keyLifetime = 24 * time.Hour
	}
	return worker.Config{
		KeyLifetime: keyLifetime, Type: t, RetryDelays: p.w.configured.retryDelays, SlowSends: slowSends, From: from,
		Providers: providers, Router: p.accounts.Router, FailOver: p.store.failOver, Pause: accounts.Pause,
		Store: p.store, Messages: messages, Alerts: p.alerts, Retry: again, Metrics: count, Log: quiet,
		Dead:   dlq.Publisher{Store: p.store, Messages: messages, Alerts: p.alerts, Retry: again, Count: count},
		Render: func(delivery.Row) ([]byte, error) { return []byte("Subject: Hello\r\n\r\nHello\r\n"), nil },
	}
}
