package benchmarks

import "context"

// ticketConsumers is the number with which each prefetch is measured.
const ticketConsumers = 8

// drain is the rate at which a filled ticket queue empties, and the baselines measured just before.
type drain struct {
	Tickets   int     `json:"tickets"`
	PerSecond float64 `json:"per_second"`
	Baseline  []Work  `json:"baseline"`
	// Sample is nil in results of earlier releases, which filled the queue while the mail server withheld its replies.
	Sample *queueSample `json:"sample,omitempty"`
}

func (d drain) ceiling(cores int) float64 { return (&Marketing{Baseline: d.Baseline}).Allowed(cores) }

// ticketsSection alternates between the bare clients and the system with its default settings.
func (r *runner) ticketsSection(ctx context.Context) error {
	for i := range r.size.goalRepeats {
		baseline, err := r.bareWork(ctx)
		if err != nil {
			return err
		}
		sample, err := r.sampleQueue(ctx, ticketLane, nil)
		if err != nil {
			return err
		}
		d := drain{Tickets: r.size.queuedEmails, PerSecond: sample.PerSecond, Baseline: baseline, Sample: &sample}
		r.say("tickets: %d of %d, %s emails/s", i+1, r.size.goalRepeats, number(d.PerSecond))
		r.result.Drains = append(r.result.Drains, d)
	}
	return nil
}
