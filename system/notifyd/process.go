package notifyd

import (
	"context"
	"log/slog"

	"mailproof/system/intake/backlog"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

// process is what every part of a notifyd knows.
type process struct {
	cfg     config.Config
	log     *slog.Logger
	metrics *metrics.Set
	retry   retry.Retrier
}

func newProcess(cfg config.Config, log *slog.Logger) process {
	m := metrics.New()
	return process{cfg: cfg, log: log, metrics: m, retry: retrier(log, m, cfg.StatementTimeout)}
}

func (s process) awaitBacklog(ctx context.Context) { s.group("backlog").Await(ctx) }

// group is the bridge's consumer group, as a client for one duty sees it.
func (s process) group(duty string) backlog.Group {
	return backlog.Group{
		Brokers: s.cfg.KafkaBrokers, KafkaOpts: s.cfg.KafkaOpts(), ClientID: "notifyd-" + s.cfg.Instance + "-" + duty,
		Name: s.cfg.KafkaGroup, Topic: s.cfg.KafkaTopic, Log: s.log,
	}
}
