package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/evidence/wal"
)

// hopNames are the hops of a ticket, in order and without gaps between them. The
// document says where each of them begins and ends.
var hopNames = []string{"commit", "relay", "Kafka", "bridge", "RabbitMQ", "claim", "store", "connect", "SMTP", "mark"}

const (
	// endToEnd is the whole way: the sum of all hops.
	endToEnd = "end to end"
	// answer is the time until the client has the answer to its confirmation.
	answer = "answer"
)

// hopsSection measures the baseline and the idle system in turn.
func (r *runner) hopsSection(ctx context.Context) error {
	out := &Hops{Idle: HopTimes{}, Baseline: HopTimes{}}
	r.result.Hops = out
	for i := range r.size.goalRepeats {
		r.say("hops: baseline and idle system, %d of %d", i+1, r.size.goalRepeats)
		tickets, err := drawTickets(r.cfg.Seed, fmt.Sprint("hops", i), r.size.tickets)
		if err != nil {
			return err
		}
		if err := r.measureBaseline(ctx, tickets, out.Baseline); err != nil {
			return err
		}
		if err := r.measureHops(ctx, tickets, out.Idle); err != nil {
			return err
		}
	}
	return nil
}

// measureHops sends tickets through a new system, and reads their hops from the evidence.
func (r *runner) measureHops(ctx context.Context, tickets schedule, into HopTimes) (err error) {
	s, err := r.start(ctx, systemConfig{name: "hops"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	if _, err := r.send(ctx, s, "warm", warmUp); err != nil {
		return err
	}
	if err := s.book(ctx, tickets); err != nil {
		return err
	}
	log, err := follow(ctx, s)
	if err != nil {
		return err
	}
	var clock wallClock
	clock.mark()
	run, err := s.confirm(ctx, tickets)
	if err == nil {
		_, err = s.latencies(ctx, run, ticketBound(0))
	}
	if err == nil {
		err = s.awaitSent(ctx, run)
	}
	clock.mark()
	if err := errors.Join(err, log.stop(ctx)); err != nil {
		return err
	}
	produced, err := s.Topics.Produced(ctx)
	if err != nil {
		return err
	}
	h := evidence.FromRecords(append(clock, log.records...))
	if len(h.Problems) > 0 {
		return fmt.Errorf("write-ahead log: %w", h.Problems[0].Err)
	}
	into.add(run.hops(hopEnds(h, s, tickets, produced)))
	return nil
}

// awaitSent waits until the rows of all emails say SENT.
func (s *system) awaitSent(ctx context.Context, run *ticketRun) error {
	return await(ctx, 2*pollEvery, requestTimeout, func() (bool, error) {
		sent, err := s.Tables.SentAt(ctx, run.keys)
		return len(sent) == len(run.keys), err
	})
}

func (h HopTimes) add(repeat map[string]Samples) {
	for name, s := range repeat {
		h[name] = append(h[name], s)
	}
}

// hops returns the latencies by hop. ends says when each hop of a ticket ended, by
// key. A ticket that lacks the evidence of one hop counts as never in all of them.
func (r *ticketRun) hops(ends map[string]map[string]int64) map[string]Samples {
	out := map[string]Samples{}
	note := func(name string, from, to int64) { out[name] = append(out[name], between(from, to)) }
	for i, key := range r.keys {
		end := ends[key]
		whole := !slices.ContainsFunc(hopNames, func(hop string) bool { return end[hop] == 0 })
		from := r.intended[i]
		for _, hop := range hopNames {
			if !whole {
				note(hop, 0, 0)
				continue
			}
			// The whole milliseconds of a Kafka record can lie before the commit.
			to := max(from, end[hop])
			note(hop, from, to)
			from = to
		}
		note(endToEnd, r.intended[i], end["mark"])
		note(answer, r.intended[i], r.answered[i])
	}
	return out
}

// changeLog collects what the write-ahead logs of a system's databases say.
type changeLog struct {
	collectors []*wal.Collector

	mu      sync.Mutex
	records []evidence.Record
}

// follow keeps the logs from now on. They are read at the stop, because nobody reads that of the baseline either.
func follow(ctx context.Context, s *system) (*changeLog, error) {
	c := &changeLog{}
	tables := map[string][]string{"booking": {"public.outbox"}, "notify": {"public.notifications", "public.notification_mails"}}
	for _, db := range s.Databases() {
		collector, err := wal.Start(ctx, wal.Config{
			Database: db.Name, URL: db.URL, Tables: tables[db.Name], Drop: []string{"mail", "payload"}, Late: true, Sink: c.note,
		})
		if err != nil {
			return nil, errors.Join(err, c.stop(ctx))
		}
		c.collectors = append(c.collectors, collector)
	}
	return c, nil
}

func (c *changeLog) note(change evidence.Change) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.records = append(c.records, evidence.Record{T: evidence.Now(), Kind: evidence.KindChange, Change: &change})
	return nil
}

// stop reads on to the present end of the logs.
func (c *changeLog) stop(ctx context.Context) error {
	var errs []error
	for _, collector := range c.collectors {
		errs = append(errs, collector.Stop(context.WithoutCancel(ctx)))
	}
	return errors.Join(errs...)
}

// hopEnds says when each hop of each ticket ended, by key and hop.
func hopEnds(h *evidence.History, s *system, tickets schedule, produced map[string]time.Time) map[string]map[string]int64 {
	ends, byBooking, byRow := map[string]map[string]int64{}, map[string]map[string]int64{}, map[string]map[string]int64{}
	for _, t := range tickets {
		key := s.Key(t.Op.booking, 1)
		email := s.accepted[key]
		end := map[string]int64{"connect": email.From, "SMTP": email.To}
		if at, ok := produced[key]; ok {
			end["relay"] = h.Monotonic(at)
		}
		ends[key], byBooking[t.Op.booking] = end, end
	}
	for _, c := range h.Changes {
		switch c.Table {
		case "public.outbox":
			if end := byBooking[c.New["key"]]; end != nil && c.Database == "booking" && c.Op == "INSERT" {
				end["commit"] = c.At
			}
		case "public.notifications":
			if end := ends[c.New["dedupe_key"]]; end != nil {
				byRow[c.New["id"]] = end
				rowEnds(h, c, end)
			}
		case "public.notification_mails":
			if end := byRow[c.New["notification_id"]]; end != nil {
				end["store"] = max(c.At, end["claim"])
			}
		}
	}
	return ends
}

// rowEnds reads the hops that end with a change of the notification's row.
func rowEnds(h *evidence.History, c evidence.Change, end map[string]int64) {
	switch status := c.New["status"]; {
	case c.Op == "INSERT":
		end["Kafka"], end["bridge"] = columnTime(h, c.New["created_at"]), c.At
	case status == "SENDING" && end["claim"] == 0:
		end["RabbitMQ"], end["claim"] = columnTime(h, c.New["changed_at"]), c.At
	case status == "SENT" && end["mark"] == 0:
		end["mark"] = c.At
	}
}

// columnTime reads a timestamptz as the write-ahead log prints it, 0 if it cannot.
func columnTime(h *evidence.History, text string) int64 {
	t, err := time.Parse("2006-01-02 15:04:05.999999Z07", text)
	if err != nil {
		return 0
	}
	return h.Monotonic(t)
}
