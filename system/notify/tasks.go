package notify

import (
	"context"
	"time"

	"mailproof/system/delivery/alerts"
	"mailproof/system/wiring"
)

// rounds calls round after each interval until ctx ends. An error or a panic ends one
// round only.
func (s *service) rounds(ctx context.Context, task string, interval time.Duration, round func(context.Context) error) {
	s.shared().Rounds(ctx, task, interval, round)
}

// queueConflict raises an alert for a queue that exists with other arguments.
func (s *service) queueConflict(ctx context.Context, err error) {
	s.shared().Raise(ctx, alerts.Alert{Kind: alerts.QueueConflict, Subject: "RabbitMQ", Occurrence: wiring.Today() + " " + err.Error(), Detail: err.Error()})
}
