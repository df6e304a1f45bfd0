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

// splitLatencies are the layouts before and after the split, all from one experiment. The first picture
// shows them.
func (r *Result) splitLatencies() []ticketLatency {
	split := r.comparison(false)
	return []ticketLatency{
		newTicketLatency("Idle", "latency", split, idleLayout),
		newTicketLatency("As shipped", "latency", split, shippedLayout),
		newTicketLatency("Before the split: one pool", "latency", split, onePoolLayout),
		newTicketLatency("Before the split: one queue", "latency", split, oneQueueLayout),
	}
}

// experiment is latencies that were measured together, and may therefore be compared.
type experiment struct {
	Backlog     string // "behind 50,000 marketing emails"
	EmailMillis int64
	Tickets     string // of each layout, "1 × 100"; "" if it was not measured
	Rows        []requiredRow
}

func newExperiment(c *Comparison, latencies []ticketLatency) experiment {
	e := experiment{Backlog: behind(c), EmailMillis: c.EmailMillis, Rows: latencyRows(latencies)}
	if tickets := c.tickets(shippedLayout); len(tickets) > 0 {
		e.Tickets = tickets.Count()
	}
	return e
}

func latencyRows(latencies []ticketLatency) (rows []requiredRow) {
	for _, l := range latencies {
		rows = append(rows, l.row())
	}
	return rows
}

// shippedExperiment is the system as it ships, idle and behind the backlog, with the most repeats.
func (r *Result) shippedExperiment() experiment {
	backlog := r.backlog()
	return newExperiment(backlog, []ticketLatency{
		newTicketLatency("Ticket, idle", "backlog", backlog, idleLayout),
		newTicketLatency("Ticket "+behind(backlog), "backlog", backlog, shippedLayout),
	})
}

func (r *Result) splitExperiment() experiment {
	return newExperiment(r.comparison(false), r.splitLatencies())
}

// scarceExperiment compares the pools where tickets have to wait for a connection.
func (r *Result) scarceExperiment() experiment {
	slow := r.comparison(true)
	return newExperiment(slow, []ticketLatency{
		newTicketLatency("Separate pools", "latency", slow, shippedLayout),
		newTicketLatency("Before the split: one pool", "latency", slow, onePoolLayout),
	})
}

// unlimitedFigures is the latency with separate pools and, like the layouts before the split, no rate limit.
func (r *Result) unlimitedFigures() string {
	return newTicketLatency("", "latency", r.comparison(false), noRateLimitLayout).figures()
}

// backlogNoise is the range of the p95 over the repeats of the shipped layout; "" without repeats.
func (r *Result) backlogNoise() string {
	tickets := r.backlog().tickets(shippedLayout)
	if len(tickets) < 2 {
		return ""
	}
	p95 := tickets.P95()
	return fmt.Sprintf("from %s to %s", millis(p95.Min), millis(p95.Max))
}

// shippedMarketingConsumers is the default of NOTIFYD_MARKETING_CONSUMERS.
const shippedMarketingConsumers = 2

// requiredRows are the first table: the system as it ships.
func (r *Result) requiredRows() []requiredRow {
	return append(r.shippedExperiment().Rows,
		throughputRow("Ticket", r.TicketQueue, ticketConsumers),
		r.marketingRow(),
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

// marketingRow says what a result without samples has measured in place of the prefetch.
func (r *Result) marketingRow() requiredRow {
	row := throughputRow("Marketing", r.Queues, shippedMarketingConsumers)
	if len(r.Queues) == 0 || r.queueSampling() != "" {
		return row
	}
	var connections []string
	for _, q := range withConsumers(r.Queues, shippedMarketingConsumers) {
		connections = append(connections, strconv.Itoa(q.chunkConnections()))
	}
	row.What = fmt.Sprintf("A campaign's chunks over up to %s SMTP connections", strings.Join(connections, " / "))
	row.Against = ""
	return row
}

// withConsumers falls back on the largest number of consumers, because a quick run of an earlier release lacks the shipped one.
func withConsumers(rates []QueueRate, consumers int) []QueueRate {
	if !slices.ContainsFunc(rates, func(q QueueRate) bool { return q.Consumers == consumers }) {
		consumers = rates[len(rates)-1].Consumers
	}
	return slices.DeleteFunc(slices.Clone(rates), func(q QueueRate) bool { return q.Consumers != consumers })
}

// throughputRow has a queue's rate at each prefetch.
func throughputRow(queue string, rates []QueueRate, consumers int) requiredRow {
	if len(rates) == 0 {
		return requiredRow{What: queue + " queue's throughput", Section: "queues"}
	}
	rates = withConsumers(rates, consumers)
	var prefetch, system, baseline []string
	for _, q := range rates {
		prefetch = append(prefetch, strconv.Itoa(q.Prefetch))
		system = append(system, number(q.System))
		baseline = append(baseline, number(spreadOf(q.Baseline...).Median))
	}
	return requiredRow{
		What:     fmt.Sprintf("%s queue at prefetch %s, %d consumers", queue, strings.Join(prefetch, " / "), rates[0].Consumers),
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
