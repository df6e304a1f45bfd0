package monolith

import (
	"context"
	"time"

	"mailproof/system/contract"
	"mailproof/system/wiring"
)

// tasks is the background work that needs the prepared database.
func (s *Service) tasks() []wiring.Task {
	shared := s.shared()
	wake := func(context.Context) error { s.poll(); return nil }
	reconcile := func(ctx context.Context) { shared.RunReconciler(ctx, contract.Email, s.reconciler) }
	tasks := []wiring.Task{
		wiring.Loop("listener", s.listen), // also with a broker, which package send cannot reach
		wiring.Loop("admission", s.admit),
		shared.Every("poll", s.cfg.Poll, wake),
		shared.Every("sweeper", s.cfg.Sweep, s.sweeper.Round),
		wiring.Loop("reconciler", reconcile).If(s.cfg.ReconcilerInterval > 0),
	}
	if b := s.broker; b != nil {
		consume := func(ctx context.Context) error { return b.consumer.Run(ctx, time.Second) }
		tasks = append(tasks, wiring.Fallible("publisher", b.publisher.Run), wiring.Loop("wake-ups", b.run), wiring.Fallible("consumer", consume))
	}
	return append(tasks, shared.Tasks(wiring.Parts{
		Accounts: s.accounts, Outages: s.outages, Purger: s.purger(), PurgeEvery: s.cfg.Sweep,
		FinishCancellations: s.requests.FinishCancellations, FinishEvery: s.cfg.Sweep,
	})...)
}
