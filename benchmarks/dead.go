package benchmarks

import (
	"context"
	"errors"
	"strings"
	"time"

	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// deadSection sends tickets to a mail server that rejects every recipient with a temporary error.
func (r *runner) deadSection(ctx context.Context) (err error) {
	tickets, err := drawTickets(r.cfg.Seed, "dead", r.size.tickets)
	if err != nil {
		return err
	}
	s, err := r.start(ctx, systemConfig{
		name: "dead", delays: r.size.deadDelays, rules: []smtp.Rule{smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).Rule()},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	if err := s.book(ctx, tickets); err != nil {
		return err
	}
	out := &Dead{Emails: len(tickets)}
	var sum time.Duration
	for _, d := range r.size.deadDelays {
		out.DelaysMillis = append(out.DelaysMillis, d.Milliseconds())
		sum += d
	}

	r.say("dead: CPU time of the idle system")
	usage := r.measureUsage(s)
	if !sleep.For(ctx, 4*time.Second) {
		return context.Cause(ctx)
	}
	out.IdleCPU = usage()

	r.say("dead: %d tickets, every recipient rejected", len(tickets))
	var clock wallClock
	clock.mark()
	usage = r.measureUsage(s)
	if _, err := s.confirm(ctx, tickets); err != nil {
		return err
	}
	var dead map[string]time.Time
	err = await(ctx, 4*pollEvery, sum+20*time.Second, func() (done bool, err error) {
		dead, err = s.Tables.DeadAt(ctx)
		return len(dead) >= len(tickets), err
	})
	if err != nil {
		return err
	}
	out.CPU = usage()
	clock.mark()
	r.result.Dead = out
	return out.count(ctx, s, tickets, dead, clock)
}

// measureUsage returns a function that gives the CPU time of notifyd since this call,
// in percent of one core.
func (r *runner) measureUsage(s *system) func() float64 {
	cpu, began := r.measureCPU(s.programs()), time.Now()
	return func() float64 { return 100 * cpu()["notifyd"] / time.Since(began).Seconds() }
}

// count reads the attempts of each email, and when its dead letter was confirmed.
func (d *Dead) count(ctx context.Context, s *system, tickets schedule, dead map[string]time.Time, clock wallClock) error {
	first := map[string]int64{} // recipient → end of the first attempt
	for _, a := range s.server.Ledger() {
		d.Attempts++
		if at, known := first[a.Recipient]; !known || a.To < at {
			first[a.Recipient] = a.To
		}
	}
	d.DeadLetters = len(dead)
	h := evidence.FromRecords(clock)
	for _, t := range tickets {
		var end int64
		if at, ok := dead[t.Op.recipient]; ok {
			end = h.Monotonic(at)
		}
		d.Latency = append(d.Latency, between(first[t.Op.recipient], end))
	}
	counters, err := s.Services.Counters(ctx)
	for name, n := range counters {
		if strings.Contains(name, "deliveries_total") && strings.Contains(name, `redelivered="true"`) {
			d.Redeliveries += n
		}
	}
	return err
}
