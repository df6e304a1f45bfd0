package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"

	"mailproof/system/booking"
	"mailproof/system/outbox"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/observe"
	"mailproof/system/platform/pgsession"
)

const (
	// At the start, readiness is checked every readinessCheck, and a failure is logged every readinessLog.
	readinessCheck = 100 * time.Millisecond
	readinessLog   = 5 * time.Second
)

// serve runs the service until ctx ends, then drains: first requests, then the
// relay, so that what the last requests committed is published if it can be.
func serve(ctx context.Context, cfg config, log *slog.Logger) error {
	pool, err := openPool(cfg)
	if err != nil {
		return err
	}
	defer pool.Close()

	var relay *outbox.Relay
	if cfg.Relay == "on" {
		if relay, err = outbox.NewRelay(relayConfig(cfg, log)); err != nil {
			return err
		}
	}
	notifier := outbox.NewNotifier(pool, cfg.NotifyEvery, log)
	service := booking.NewService(pool, booking.ServiceConfig{
		Topic: cfg.KafkaTopic, Timeout: cfg.RequestTimeout, OnEvent: notifier.Notify, Log: log,
	})
	ready := readiness(pool)
	reg := registry(pool, relay)
	server, err := httpserver.Listen(ctx, httpserver.Config{
		Addr: cfg.HTTPAddr, Token: cfg.HTTPToken, Auth: cfg.HTTPAuth, TokenName: prefix + "HTTP_TOKEN", Refuse: booking.Refuse, Log: log, AtOnce: int(cfg.Pool),
	})
	if err != nil {
		return fmt.Errorf("%sHTTP_ADDR: %w", prefix, err)
	}
	log.Info("listening", "addr", server.Addr())

	// Background tasks continue after ctx ends, until the requests are drained.
	background, stopBackground := context.WithCancel(context.WithoutCancel(ctx))
	defer stopBackground()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { notifier.Run(background); return nil })
	if relay != nil {
		g.Go(func() error { return relay.Run(background) })
	}
	g.Go(func() error {
		defer stopBackground()
		return server.Run(ctx, handler(server, service, reg, ready, log), cfg.Drain)
	})
	context.AfterFunc(ctx, func() { log.Info("draining") })
	if cfg.listens() {
		mails := booking.NewMailEvents(booking.MailEventsConfig{
			Brokers: cfg.KafkaBrokers, KafkaOpts: cfg.KafkaOpts(), Topic: cfg.MailEventsTopic, Group: cfg.MailEventsGroup, Instance: cfg.Instance,
			Mails: booking.Mails{Pool: pool}, Log: log, Timeout: cfg.StatementTimeout, SessionTimeout: cfg.MailEventsSession,
		}, reg)
		g.Go(func() error { return mails.Run(ctx) })
		g.Go(func() error { mails.WatchLag(ctx); return nil })
		outcomesConfig := booking.OutcomesConfig{Pool: pool, Timeout: cfg.StatementTimeout, Retention: cfg.OutboxRetention, Log: log}
		tickets := booking.NewOutcomeWatch(outcomesConfig, reg)
		g.Go(func() error { tickets.Run(ctx); return nil })
		g.Go(func() error { booking.NewRepeater(outcomesConfig).Run(ctx); return nil })
	}
	g.Go(func() error { logReady(ctx, thenCheckSettings(ready, pool, log), log); return nil })
	err = g.Wait()
	log.Info("stopped")
	return err
}

func openPool(cfg config) (*pgxpool.Pool, error) {
	return pgsession.Pool(context.Background(), cfg.DatabaseURL, "bookingd-"+cfg.Instance, cfg.Pool, cfg.StatementTimeout)
}

func relayConfig(cfg config, log *slog.Logger) outbox.Config {
	return outbox.Config{
		DatabaseURL: cmp.Or(cfg.RelayDatabaseURL, cfg.DatabaseURL), Brokers: cfg.KafkaBrokers, KafkaOpts: cfg.KafkaOpts(), Instance: "bookingd-" + cfg.Instance,
		PollInterval: cfg.RelayPoll, StandbyInterval: cfg.RelayStandby,
		SessionTimeout: cfg.RelaySessionTimeout, PingInterval: min(2*time.Second, cfg.RelaySessionTimeout/4),
		BatchSize: cfg.RelayBatch, ProduceTimeout: cfg.RelayProduceTimeout, DeliveryTimeout: cfg.RelayDeliveryTimeout,
		MaxRejections: cfg.RelayMaxRejections, Drain: cfg.Drain, Retention: cfg.OutboxRetention, Log: log,
	}
}

func registry(pool *pgxpool.Pool, relay *outbox.Relay) *prometheus.Registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		outbox.NewCollector(pool, relay),
		observe.Pool("booking_", "main", pool.Stat),
	)
	return reg
}

func handler(server *httpserver.Server, s *booking.Service, reg *prometheus.Registry, ready func(context.Context) error, log *slog.Logger) http.Handler {
	bookings := http.NewServeMux()
	booking.NewAPI(s, reg, log).Register(bookings)
	mux := http.NewServeMux()
	mux.Handle("/", server.Private(bookings))
	// A database that is unavailable must not hide what else there is to scrape.
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, r *http.Request) { state(server, w, r, nil) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) { state(server, w, r, ready(r.Context())) })
	return mux
}

func state(server *httpserver.Server, w http.ResponseWriter, r *http.Request, err error) {
	if err != nil {
		httpserver.JSON(w, http.StatusServiceUnavailable, map[string]string{"status": "not ready", "reason": server.Reason(r, err)})
		return
	}
	httpserver.JSON(w, http.StatusOK, map[string]string{"status": "ok"})
}

// readiness is whether bookings can be made: the database has its tables and
// commits. The broker does not matter for that: the outbox waits.
func readiness(pool *pgxpool.Pool) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		var bookings, events, mails *string
		err := pool.QueryRow(ctx, `SELECT to_regclass('bookings')::text, to_regclass('outbox')::text, to_regclass('booking_mails')::text`).
			Scan(&bookings, &events, &mails)
		switch {
		case err != nil:
			return fmt.Errorf("the database does not answer: %w", err)
		case bookings == nil || events == nil || mails == nil:
			return errors.New("the database has no tables yet: run bookingd migrate")
		}
		return pgsession.ProbeCommit(ctx, pool, "bookings")
	}
}

// thenCheckSettings adds the warning about a pooler to the first check of readiness that passes.
func thenCheckSettings(ready func(context.Context) error, pool *pgxpool.Pool, log *slog.Logger) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := ready(ctx); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, readinessLog)
		defer cancel()
		return pgsession.WarnOfMissing(ctx, pool, log)
	}
}

// logReady logs once that the service is ready, and meanwhile why it is not.
func logReady(ctx context.Context, ready func(context.Context) error, log *slog.Logger) {
	tick := time.NewTicker(readinessCheck)
	defer tick.Stop()
	var said time.Time
	for {
		err := ready(ctx)
		if err == nil {
			log.Info("ready")
			return
		}
		if time.Since(said) > readinessLog {
			log.Warn("not ready", "error", err)
			said = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
