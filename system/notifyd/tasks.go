package notifyd

import (
	"context"

	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/retention"
	"mailproof/system/watch/campaignwatch"
	"mailproof/system/wiring"
)

// tasks is the background work that needs the prepared database.
func (s *service) tasks() []wiring.Task {
	shared := s.shared()
	campaigns := campaignwatch.Watch{DB: s.pool, Raise: s.alerts.Raise, Timeout: s.cfg.StatementTimeout}
	tasks := []wiring.Task{
		wiring.Fallible("bridge", s.bridgeConsumer.Run),
		wiring.Loop("supervisor", s.supervisor.Run),
		wiring.Loop("alarm", s.alarm.Run),
		wiring.Loop("schedules", s.runSchedules),
		wiring.Loop("unsigned links", s.warnOfLinks),
		wiring.Loop("announcement", s.announce),
		wiring.Loop("sweeper", s.runSweepers).If(s.cfg.Sweeper == "on"),
		wiring.Fallible("reconciler", s.reconcile).If(s.cfg.Reconciler == "on"),
		wiring.Fallible("relay", s.relay.Run).If(s.relay != nil),
		shared.Every("parked cancellations", holdEvery, s.holdRest),
		shared.Every("campaigns", s.cfg.SweeperInterval, campaigns.Round),
		shared.Every("dead-letter queue", s.cfg.DLQInterval, s.deadLetterRound()),
	}
	for _, o := range s.smsOrigins {
		tasks = append(tasks, wiring.Loop("SMS budget", func(ctx context.Context) { o.budget.Run(ctx, s.alerts, s.metrics) }))
	}
	for _, l := range s.lanes {
		tasks = append(tasks, wiring.Fallible("lane "+l.mailType.Lane(), func(ctx context.Context) error { return l.run(ctx, s.cfg.DrainTimeout) }))
	}
	return append(tasks, shared.Tasks(wiring.Parts{
		Accounts: s.accounts, Outages: s.outages, FinishCancellations: s.requests.FinishCancellations, FinishEvery: holdEvery,
		Purger: retention.Purger{DB: s.pool, Retention: s.cfg.Retention, Timeout: s.cfg.StatementTimeout, Parked: true}, PurgeEvery: s.cfg.SweeperInterval,
	})...)
}

func (s *service) deadLetterRound() func(context.Context) error {
	syncer := s.syncer()
	unreadable := 0
	return func(ctx context.Context) (err error) {
		unreadable, err = syncer.Round(ctx, unreadable)
		return err
	}
}

// queueConflict raises an alert for a queue that exists with other arguments.
func (s *service) queueConflict(ctx context.Context, err error) {
	s.shared().Raise(ctx, alerts.Alert{Kind: alerts.QueueConflict, Subject: "RabbitMQ", Occurrence: wiring.Today() + " " + err.Error(), Detail: err.Error()})
}
