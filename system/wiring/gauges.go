package wiring

import (
	"context"
	"errors"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/sweeper"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/observe"
	"mailproof/system/platform/retry"
)

const (
	// sampleEvery is how old a sampled gauge is at most. Sampling goes on at its
	// own pace, so that the number of scrapers costs the database nothing.
	sampleEvery = 5 * time.Second
	sampleLimit = 5 * time.Second // of one source
)

// StartMetrics exports what both programs have from their start.
func (p Process) StartMetrics() {
	p.Metrics.StartCounters(sweeper.Causes(), alerts.Kinds())
	p.Metrics.Limit("lease", p.Lease.Seconds())
	p.Metrics.Limit("send_deadline", p.SendDeadline.Seconds())
	p.Metrics.Registry.MustRegister(observe.Pool("notifyd_", "main", p.Pool.Stat))
}

// Sampler is a task whose rounds call [Process.Sample]. The first comes at once.
func Sampler(name string, round func(context.Context)) Task {
	return Loop(name, func(ctx context.Context) {
		round(ctx)
		for retry.Sleep(ctx, sampleEvery) == nil {
			round(ctx)
		}
	})
}

// Sample lets take set gauges. If the source does not answer, they are removed.
func (p Process) Sample(ctx context.Context, source string, take func(context.Context) error, gauges ...string) {
	limited, cancel := context.WithTimeout(ctx, sampleLimit)
	defer cancel()
	err := retry.Safely(func() error { return take(limited) })
	if err == nil || ctx.Err() != nil {
		return
	}
	p.Metrics.SampleFailed(source, gauges...)
	if errors.Is(err, retry.ErrOwnFault) {
		p.Failed(ctx, "sampler", err)
	}
}

func (p Process) sampleEmails(ctx context.Context) {
	p.Sample(ctx, "database", p.countEmails, metrics.MailsWaiting, metrics.MailsDue, metrics.OldestDue, metrics.MailsSending, metrics.LeasesExpired,
		metrics.MailsUnknown, metrics.OldestUnknown, metrics.MailsDead, metrics.DeadUnpublished)
}

func (p Process) countEmails(ctx context.Context) error {
	counts, err := p.Store.Rows().CountEach(ctx, contract.MailTypes()) // also of a lane that this process lacks: no other one may have it
	if err != nil {
		return err
	}
	for t, c := range counts {
		for gauge, v := range map[string]float64{
			metrics.MailsWaiting: float64(c.Waiting), metrics.MailsDue: float64(c.Due), metrics.OldestDue: c.OldestDue.Seconds(),
			metrics.MailsSending: float64(c.Sending), metrics.LeasesExpired: float64(c.LeasesExpired),
			metrics.MailsUnknown: float64(c.Unknown), metrics.OldestUnknown: c.OldestUnknown.Seconds(),
			metrics.MailsDead: float64(c.Dead), metrics.DeadUnpublished: float64(c.DeadUnpublished),
		} {
			p.Metrics.Sample(gauge, v, t.Lane())
		}
	}
	return nil
}
