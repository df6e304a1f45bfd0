package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"mailproof/harness/evidence"
)

// queueTime limits the measurement of a full queue.
const queueTime = 3 * time.Second

// queuesSection measures the throughput of one queue for each pair of settings, with
// bare consumers and with the system's workers.
func (r *runner) queuesSection(ctx context.Context) (err error) {
	q, err := r.bareQueue(ctx, r.name("bare"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, q.close()) }()
	for _, consumers := range r.size.consumers {
		for _, prefetch := range r.size.prefetch {
			r.say("queues: prefetch %d, %d consumers", prefetch, consumers)
			rate := QueueRate{Prefetch: prefetch, Consumers: consumers}
			for range r.size.repeats {
				bare, err := q.rate(ctx, consumers, prefetch, r.size.queued)
				if err != nil {
					return err
				}
				rate.Baseline = append(rate.Baseline, bare)
			}
			if rate.System, err = r.workerRate(ctx, consumers, prefetch); err != nil {
				return err
			}
			r.result.Queues = append(r.result.Queues, rate)
			if consumers != ticketConsumers {
				continue
			}
			env := map[string]string{"NOTIFYD_TICKET_CONSUMERS": fmt.Sprint(consumers), "NOTIFYD_TICKET_PREFETCH": fmt.Sprint(prefetch)}
			if rate.System, err = r.ticketQueueRate(ctx, env); err != nil {
				return err
			}
			r.result.TicketQueue = append(r.result.TicketQueue, rate)
		}
	}
	return nil
}

// rate fills the queue to n messages and counts what bare consumers ack within a
// second.
func (q *bareQueue) rate(ctx context.Context, consumers, prefetch, n int) (_ float64, err error) {
	left, err := q.channel.QueueDeclarePassive(q.name, true, false, false, false, nil)
	if err != nil {
		return 0, err
	}
	if err := q.publish(ctx, n-left.Messages); err != nil {
		return 0, err
	}
	began := evidence.Now()
	acked, stop, err := q.consume(consumers, prefetch)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	over := time.After(time.Second)
	count, last := 0, began
	for running := true; running && count < n; {
		select {
		case <-acked:
			count, last = count+1, evidence.Now()
		case <-over:
			running = false
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
	return float64(count) / time.Duration(max(1, last-began)).Seconds(), nil
}

// workerRate counts the emails of a campaign that the system's workers send after its hand-over.
func (r *runner) workerRate(ctx context.Context, consumers, prefetch int) (_ float64, err error) {
	env := noRateLimit()
	maps.Copy(env, map[string]string{
		"NOTIFYD_MARKETING_CONSUMERS": fmt.Sprint(consumers), "NOTIFYD_MARKETING_PREFETCH": fmt.Sprint(prefetch),
	})
	s, err := r.start(ctx, systemConfig{name: "queue", env: env})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	if err := s.queueFlood(ctx, r.size.queuedEmails); err != nil {
		return 0, err
	}
	rate := s.marketingRate()
	err = await(ctx, pollEvery/10, queueTime, func() (bool, error) { return s.stored() >= s.submitted, nil })
	return rate(), err
}
