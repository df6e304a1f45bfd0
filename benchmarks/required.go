package benchmarks

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// requiredName is the name in [Config.Only] for a run of the required sections, which replaces only the first page.
const requiredName = "required"

// requiredSections measure what the requirements ask for (M6-12, M6-13, M6-17), and are all that the first page shows.
var requiredSections = []string{"backlog", "latency", "queues", "dead"}

func isRequired(section string) bool { return slices.Contains(requiredSections, section) }

// onlyRequired returns r without the other sections.
func (r *Result) onlyRequired() *Result {
	required := &Result{Run: r.Run, Machine: r.Machine}
	for _, s := range r.Sections {
		if isRequired(s.Name) {
			required.Sections = append(required.Sections, s)
		}
	}
	for _, name := range requiredSections {
		required.take(name, r)
	}
	return required
}

// requiredRow is one line of the table of the measurements that the specification asks for.
type requiredRow struct {
	What     string
	Measured string // "" if it was not
	Against  string // its limit or baseline
	Section  string
}

// shippedMarketingConsumers is the default of NOTIFYD_MARKETING_CONSUMERS.
const shippedMarketingConsumers = 2

// requiredRows are the first table: the system as it ships.
func (r *Result) requiredRows() []requiredRow {
	backlog := r.backlog()
	return []requiredRow{
		newTicketLatency("Ticket, idle", backlog, idleLayout).row(),
		newTicketLatency("Ticket "+behind(backlog), backlog, shippedLayout).row(),
		throughputRow("Ticket", r.TicketQueue, ticketConsumers),
		r.marketingRow(),
		r.deadLetterRow(),
	}
}

func (l ticketLatency) row() requiredRow {
	return requiredRow{What: l.What, Measured: l.Measured(), Against: l.Against(), Section: "backlog"}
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
	bare := "messages/s if consumers only ack"
	if rates[0].BaselineSends {
		bare = "emails/s with bare consumers that commit and send"
	}
	return requiredRow{
		What:     fmt.Sprintf("%s queue at prefetch %s, %d consumers", queue, strings.Join(prefetch, " / "), rates[0].Consumers),
		Measured: strings.Join(system, " / ") + " emails/s",
		Against:  strings.Join(baseline, " / ") + " " + bare,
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
