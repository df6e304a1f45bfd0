package notifyd

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/dispatch/worker"
	"mailproof/system/platform/amqp"
)

// lane is the workers of one email type.
type lane struct {
	mailType  contract.MailType
	consumers []*amqp.Consumer
	providers []worker.Provider
	worker    *worker.Worker
}

func (l *lane) run(ctx context.Context, drain time.Duration) error {
	context.AfterFunc(ctx, l.worker.Stop) // never unregistered, because this function may return before it has begun
	consuming, running := errgroup.WithContext(ctx)
	for _, c := range l.consumers {
		consuming.Go(func() error { return c.Run(running, drain) })
	}
	err := consuming.Wait()
	for _, p := range l.providers {
		if closeErr := p.Sender.Close(); err == nil && closeErr != nil && ctx.Err() == nil {
			err = closeErr
		}
	}
	return err
}

func (l *lane) connected() bool {
	return !slices.ContainsFunc(l.consumers, func(c *amqp.Consumer) bool { return !c.Connected() })
}

// laneSet is all lanes of a process.
type laneSet []*lane

func (all laneSet) connected() bool {
	return !slices.ContainsFunc(all, func(l *lane) bool { return !l.connected() })
}

func (all laneSet) pauseReason(t contract.MailType) string {
	for _, l := range all {
		if l.mailType == t {
			return l.worker.PauseReason()
		}
	}
	return ""
}
