package notifyd

import (
	"context"
	"time"

	"mailproof/system/delivery/alerts"
	"mailproof/system/outbox"
	"mailproof/system/wiring"
)

// newRelay publishes the mail events as the booking service publishes its own. They
// are not urgent, so polling is enough, and batches can be large.
func newRelay(c *connections) (*outbox.Relay, error) {
	finder := &wiring.SchemaFinder{Program: wiring.Notifyd}
	return outbox.NewRelay(outbox.Config{
		DatabaseURL: c.cfg.DatabaseURL, Brokers: c.cfg.KafkaBrokers, KafkaOpts: c.cfg.KafkaOpts(), Instance: "notifyd-" + c.cfg.Instance, Log: c.log,
		BatchInterval: 500 * time.Millisecond, AfterConnect: finder.Enter,
		OnDead: func(ctx context.Context, d outbox.Dead) error {
			return c.alerts.Raise(ctx, alerts.Alert{
				Kind: alerts.EventDead, Subject: d.Key, Occurrence: d.EventID.String(), EventID: d.EventID.String(), Detail: d.Err,
			})
		},
	})
}
