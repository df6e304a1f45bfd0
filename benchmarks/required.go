package benchmarks

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// requiredRow is one line of the table of the measurements that the specification asks for.
type requiredRow struct {
	What     string
	Measured string // "" if it was not
	Against  string // its limit or baseline
	Section  string
}

// ticketLatency is the latency of tickets in one layout.
type ticketLatency struct {
	what     string
	section  string
	p50, p95 float64 // in milliseconds; NaN if they were not measured
	// former is set for a layout from before the split, which need not keep the limit.
	former bool
}

func newTicketLatency(what, section string, c *Comparison, layout string) ticketLatency {
	all := c.tickets(layout).Pooled()
	return ticketLatency{
		what: what, section: section, p50: all.P50().Median, p95: all.P95().Median,
		former: layout == onePoolLayout || layout == oneQueueLayout,
	}
}

func (l ticketLatency) withinLimit() bool { return l.p95 < ticketLimitMillis }

// figures is "" if the latency was not measured.
func (l ticketLatency) figures() string {
	if measured(spreadOf(l.p95), "") == "" {
		return ""
	}
	return fmt.Sprintf("p50 %s, p95 %s", millis(l.p50), millis(l.p95))
}

func (l ticketLatency) row() requiredRow {
	row := requiredRow{What: l.what, Measured: l.figures(), Against: "p95 < " + millis(ticketLimitMillis), Section: l.section}
	switch {
	case row.Measured == "":
	case l.withinLimit():
		row.Against += ": met"
	case l.former:
		row.Against += ": missed, so it is not shipped"
	default:
		row.Against += ": **missed**"
	}
	return row
}

// comparison returns the part of the section "latency" with a slow mail server, or that with an instant one.
func (r *Result) comparison(slow bool) *Comparison {
	i := slices.IndexFunc(r.Latency, func(c Comparison) bool { return (c.EmailMillis > 0) == slow })
	if i < 0 {
		return &Comparison{}
	}
	return &r.Latency[i]
}

func behind(c *Comparison) string {
	if c.Flood == 0 {
		return "behind marketing"
	}
	return "behind " + grouped(c.Flood) + " marketing emails"
}

// ticketLatencies are the rows of the first picture: idle, behind the backlog, and the same before the split.
func (r *Result) ticketLatencies() []ticketLatency {
	backlog, split := r.backlog(), r.comparison(false)
	same := "The same"
	if split.Flood != 0 && split.Flood != backlog.Flood { // merged from a run of another size
		same = "Ticket " + behind(split) + ","
	}
	return []ticketLatency{
		newTicketLatency("Ticket, idle", "backlog", backlog, idleLayout),
		newTicketLatency("Ticket "+behind(backlog)+", as shipped", "backlog", backlog, shippedLayout),
		newTicketLatency(same+" before the split: one pool", "latency", split, onePoolLayout),
		newTicketLatency(same+" before the split: one queue", "latency", split, oneQueueLayout),
	}
}

// shippedMarketingConsumers is the default of NOTIFYD_MARKETING_CONSUMERS.
const shippedMarketingConsumers = 2

func (r *Result) requiredRows() (rows []requiredRow) {
	latencies := r.ticketLatencies()
	if slow := r.comparison(true); slow.EmailMillis > 0 {
		what := fmt.Sprintf("Ticket %s, with few connections and %d ms per email: ", behind(slow), slow.EmailMillis)
		latencies = append(latencies,
			newTicketLatency(what+"separate pools", "latency", slow, shippedLayout),
			newTicketLatency(what+"one pool", "latency", slow, onePoolLayout))
	}
	for _, l := range latencies {
		rows = append(rows, l.row())
	}
	return append(rows,
		throughputRow("Ticket", r.TicketQueue, ticketConsumers),
		throughputRow("Marketing", r.Queues, shippedMarketingConsumers),
		r.deadLetterRow())
}

// requiredOrigins are the other runs that some of the rows are from.
func (r *Result) requiredOrigins() (runs []Later) {
	for _, row := range r.requiredRows() {
		if run := r.origin(row.Section); run != nil && !slices.Contains(runs, *run) {
			runs = append(runs, *run)
		}
	}
	return runs
}

// throughputRow has a queue's rate at each prefetch. A quick run lacks the shipped number of consumers,
// and shows its largest.
func throughputRow(queue string, rates []QueueRate, consumers int) requiredRow {
	if len(rates) == 0 {
		return requiredRow{What: queue + " queue's throughput", Section: "queues"}
	}
	if !slices.ContainsFunc(rates, func(q QueueRate) bool { return q.Consumers == consumers }) {
		consumers = rates[len(rates)-1].Consumers
	}
	var prefetch, system, baseline []string
	for _, q := range rates {
		if q.Consumers == consumers {
			prefetch = append(prefetch, strconv.Itoa(q.Prefetch))
			system = append(system, number(q.System))
			baseline = append(baseline, number(spreadOf(q.Baseline...).Median))
		}
	}
	return requiredRow{
		What:     fmt.Sprintf("%s queue at prefetch %s, %d consumers", queue, strings.Join(prefetch, " / "), consumers),
		Measured: strings.Join(system, " / ") + " emails/s",
		Against:  strings.Join(baseline, " / ") + " messages/s if consumers only ack",
		Section:  "queues",
	}
}

func (r *Result) deadLetterRow() requiredRow {
	row := requiredRow{What: "First error to the dead-letter queue", Section: "dead"}
	if r.Dead == nil {
		return row
	}
	var delays []string
	for _, ms := range r.Dead.DelaysMillis {
		delays = append(delays, millis(float64(ms)))
	}
	latency := Repeats{r.Dead.Latency}
	row.Measured = fmt.Sprintf("p50 %s, p95 %s", latency.P50().Millis(), latency.P95().Millis())
	row.Against = fmt.Sprintf("%s, the sum of the delays (%s)", millis(r.Dead.SumMillis()), strings.Join(delays, " + "))
	return row
}

// grouped writes a count as 50,000.
func grouped(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
