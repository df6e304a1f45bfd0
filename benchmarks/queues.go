package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// queuesSection measures the throughput of both queues at each prefetch, with bare consumers and with the system's workers.
func (r *runner) queuesSection(ctx context.Context) (err error) {
	bare, err := r.bareQueue(ctx, r.name("bare"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bare.close()) }()
	r.result.TicketQueue, err = r.measurePrefetch(ctx, bare, ticketLane)
	if err != nil {
		return err
	}
	r.result.Queues, err = r.measurePrefetch(ctx, bare, marketingLane)
	return err
}

// measurePrefetch lets the cells take turns, so that a slow minute of the machine affects them alike.
func (r *runner) measurePrefetch(ctx context.Context, bare *bareQueue, l lane) (cells []QueueRate, err error) {
	for _, prefetch := range r.size.prefetch {
		cells = append(cells, QueueRate{Prefetch: prefetch, Consumers: l.consumers, BaselineSends: true})
	}
	for range r.size.queueRepeats {
		for i := range cells {
			if err := r.sampleCell(ctx, bare, l, &cells[i]); err != nil {
				return nil, fmt.Errorf("%s at prefetch %d: %w", l.queue(), cells[i].Prefetch, err)
			}
		}
	}
	return cells, nil
}

func (r *runner) sampleCell(ctx context.Context, bare *bareQueue, l lane, cell *QueueRate) error {
	baseline, err := r.bareRate(ctx, bare, l.consumers, cell.Prefetch)
	if err != nil {
		return err
	}
	sample, err := r.sampleQueue(ctx, l, l.pinned(cell.Prefetch))
	if err != nil {
		return err
	}
	if sample.Prefetch != cell.Prefetch {
		return fmt.Errorf("the broker applied a prefetch of %d", sample.Prefetch)
	}
	cell.Baseline = append(cell.Baseline, baseline)
	cell.Samples = append(cell.Samples, sample)
	cell.System = cell.rate().Median
	r.say("queues: %s, prefetch %d, %d connections, %s emails/s, baseline %s",
		l.queue(), cell.Prefetch, sample.Connections, number(sample.PerSecond), number(baseline))
	return nil
}

// pinned returns settings with which each consumer sends one email at a time, whatever its prefetch. A prefetch of 1 allows no more.
func (l lane) pinned(prefetch int) map[string]string {
	prefix := "NOTIFYD_" + strings.ToUpper(l.name)
	env := noRateLimit()
	env[prefix+"_PREFETCH"] = fmt.Sprint(prefetch)
	env[prefix+"_CONSUMERS"] = fmt.Sprint(l.consumers) // once it is set, the lane does not grow
	env["NOTIFYD_MARKETING_PARALLEL"] = "1"
	env["NOTIFYD_SLOW_SENDS"] = "1"
	return env
}

func (q QueueRate) rate() Spread {
	if len(q.Samples) == 0 {
		return spreadOf(q.System)
	}
	return spreadOver(q.Samples, func(s queueSample) float64 { return s.PerSecond })
}

func (q QueueRate) connections() Spread {
	return spreadOver(q.Samples, func(s queueSample) float64 { return float64(s.Connections) })
}

// chunkConnections is what the settings allowed a campaign, in a result without samples.
func (q QueueRate) chunkConnections() int {
	const marketingWorkers = 32
	return min(q.Prefetch*q.Consumers, marketingWorkers)
}

// queueSampling says what a cell rests on, such as "3 × 5 s". It is "" for a result without samples.
func (r *Result) queueSampling() string {
	cells := slices.Concat(r.TicketQueue, r.Queues)
	if len(cells) == 0 || len(cells[0].Samples) == 0 {
		return ""
	}
	return fmt.Sprintf("%d × %.0f s", len(cells[0].Samples), cells[0].Samples[0].Seconds)
}
