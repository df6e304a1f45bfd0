package notifyd

import (
	"context"

	"mailproof/system/delivery/retention"
	"mailproof/system/watch/campaignwatch"
	"mailproof/system/wiring"
)

// tasks is the background work that needs the prepared database.
func (s *server) tasks() []wiring.Task {
	shared := s.shared
	schedules := schedules{process: s.process, tickets: s.tickets, marketing: s.marketing, requested: s.intake.requested, alarm: s.alarm}
	sweepers := sweepers{process: s.process, via: s.tickets, lanes: s.lanes}
	campaigns := campaignwatch.Watch{DB: s.tickets.pool, Raise: s.tickets.alerts.Raise, Timeout: s.cfg.StatementTimeout}
	tasks := []wiring.Task{
		wiring.Fallible("bridge", s.consumer.Run),
		wiring.Loop("supervisor", s.supervisor.Run),
		wiring.Loop("alarm", s.alarm.Run),
		wiring.Loop("schedules", schedules.run),
		wiring.Loop("unsigned links", s.public.warnOfLinks),
		wiring.Loop("announcement", s.announce),
		wiring.Loop("sweeper", sweepers.run).If(s.cfg.Sweeper == "on"),
		wiring.Fallible("reconciler", func(ctx context.Context) error { return reconcile(ctx, shared, s.sms) }).If(s.cfg.Reconciler == "on"),
		wiring.Fallible("relay", s.relay.Run).If(s.relay != nil),
		shared.Every("parked cancellations", holdEvery, s.intake.parked().holdRest),
		shared.Every("campaigns", s.cfg.SweeperInterval, campaigns.Round),
		shared.Every("dead-letter queue", s.cfg.DLQInterval, deadLetterRound(s.tickets)),
	}
	for _, o := range s.sms.origins {
		tasks = append(tasks, wiring.Loop("SMS budget", func(ctx context.Context) { o.budget.Run(ctx, s.tickets.alerts, s.metrics) }))
	}
	for _, l := range s.lanes {
		tasks = append(tasks, wiring.Fallible("lane "+l.mailType.Lane(), func(ctx context.Context) error { return l.run(ctx, s.cfg.DrainTimeout) }))
	}
	return append(tasks, shared.Tasks(wiring.Parts{
		Accounts: s.accounts, Outages: s.outages, FinishCancellations: s.intake.requests.FinishCancellations, FinishEvery: holdEvery,
		Purger: retention.Purger{DB: s.tickets.pool, Retention: s.cfg.Retention, Timeout: s.cfg.StatementTimeout, Parked: true}, PurgeEvery: s.cfg.SweeperInterval,
	})...)
}
