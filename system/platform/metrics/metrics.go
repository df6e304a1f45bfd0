// Package metrics holds the counters that notifyd shows at /metrics.
//
// It guarantees that each name and label is defined in one place. It must not
// import any other package of the system.
package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Set is every metric of one notifyd.
type Set struct {
	Registry *prometheus.Registry

	deliveries  *prometheus.CounterVec
	sends       *prometheus.CounterVec
	sendSeconds *prometheus.HistogramVec
	retries     *prometheus.CounterVec
	acks        *prometheus.CounterVec
	returned    *prometheus.CounterVec
	claims      *prometheus.CounterVec
	deadLetters *prometheus.CounterVec
	revived     *prometheus.CounterVec
	stops       *prometheus.CounterVec
	lanePaused  *prometheus.GaugeVec
	pauses      pauses
	bridge      *prometheus.CounterVec
	campaigns   *prometheus.CounterVec
	requests    *prometheus.CounterVec
	recoveries  *prometheus.CounterVec
	alerts      *prometheus.CounterVec
	waits       *prometheus.CounterVec
	panics      *prometheus.CounterVec
	reconciled  *prometheus.CounterVec
	webhooks    *prometheus.CounterVec
	optOuts     *prometheus.CounterVec
	reports     *prometheus.CounterVec
	throttles   *prometheus.CounterVec
	held        *prometheus.CounterVec
	amqp        *prometheus.CounterVec
	failures    *prometheus.CounterVec
	postponed   *prometheus.CounterVec
	inFlight    *prometheus.GaugeVec
	slow        *prometheus.GaugeVec
	connected   *prometheus.GaugeVec
	holdSeconds *prometheus.HistogramVec
	mailSeconds *prometheus.HistogramVec
	limits      *prometheus.GaugeVec
	budget      budget
	sampled     map[string]*prometheus.GaugeVec
}

// tail holds the buckets, in seconds, of the times that the lease is derived from. They are dense
// around the send deadline and the lease, and go beyond both because measured times exceed
// configured ones (OB-02). Their p99.9 is wrong by at most one bucket.
var tail = []float64{
	.005, .01, .025, .05, .1, .25, .5, 1, 1.5, 2, 2.5, 3, 4, 5, 6, 7.5, 10, 12.5, 15, 17.5, 20, 22.5, 25, 27.5,
	30, 32.5, 35, 37.5, 40, 42.5, 45, 50, 60, 90, 120,
}

// New makes the metrics with a registry of their own, the process's and Go's
// included.
func New() *Set {
	s := &Set{Registry: prometheus.NewRegistry()}
	s.deliveries = s.counter("deliveries_total", "messages handed to a worker", "lane", "redelivered")
	s.claims = s.counter("claims_total", "claims by result: won (the worker got the row), settled (nothing left to do), later (not due, or another worker has it)", "lane", "answer")
	s.sends = s.counter("sends_total", "attempts by outcome: accepted, transient, permanent, ambiguous (outcome unknown), sender-rejected", "lane", "outcome")
	s.retries = s.counter("retry_publishes_total", "confirmed publishes to a retry queue", "tier")
	s.deadLetters = s.counter("dead_letters_total", "confirmed publishes to the dead-letter queue: dead (the email is DEAD), bad-address (a campaign's email is DEAD because of its address), unreadable (names no email), failed (handling panicked, or failed while Postgres worked)", "lane", "cause")
	s.revived = s.counter("dead_letters_revived_total", "dead letters that were published again because their email could still be sent", "lane", "cause")
	s.acks = s.counter("acks_total", "acks by result: ok, stale (the connection had ended, so the message is redelivered)", "lane", "result")
	s.returned = s.counter("returned_messages_total", "messages that a withdrawn lane has left to the other instances", "lane")
	s.stops = s.counter("refused_settles_total", "outcomes that came too late, because another worker had taken the row", "lane")
	s.bridge = s.counter("bridge_events_total", "events read from Kafka: inserted (new email), duplicate, published, stale (too old to send), parked (malformed, or always failing), cancelled", "result")
	s.campaigns = s.counter("campaign_mails_total", "emails that campaigns requested: new, known (requested before)", "result")
	s.requests = s.counter("requests_total", "requests for a notification, over HTTP and Kafka: accepted, repeated, cancelled, invalid, conflict", "result")
	s.recoveries = s.counter("sweeper_rescues_total", "emails recovered by the sweeper: lease-over (the worker died), overdue (wake-up message lost), dead-unstamped (dead letter missing), unknown-unalerted (alert missing); without an outage there should be none", "cause")
	s.alerts = s.counter("alerts_total", "alerts raised for the first time", "kind")
	s.webhooks = s.counter("webhooks_total", "events of providers, and bounce emails: found (an UNKNOWN email was sent), known (no news), bounced, not-yet (attempt in progress), ignored (not our email), unreadable, refused (bad signature, too old or too large), failed (database unavailable), conflict (the provider has an email recorded as unsent)", "result")
	s.reports = s.counter("provider_reports_total", "later reports of the provider about accepted emails, each once by event: bounced, complained, failed, suppressed", "lane", "event")
	s.optOuts = s.counter("unsubscribes_total", "uses of an unsubscribe link. A POST is stored, refused (damaged link or wrong signature) or failed (database unavailable, or too many at once); a GET is shown or not-shown", "result")
	s.reconciled = s.counter("reconciled_total", "lookups of an UNKNOWN email: found (sent), absent (not sent), asked (resent with the same key), open (no proof yet), moved-on (already resolved), failed (log unreadable)", "result")
	s.waits = s.counter("dependency_waits_total", "failed calls to a dependency that are repeated", "duty")
	s.panics = s.counter("panics_total", "recovered panics, each of which ended one message, request or round; the log has the stack", "task")
	s.sendSeconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: "notifyd", Name: "send_seconds", Help: "duration of one attempt", Buckets: tail,
	}, []string{"lane"})
	s.holdSeconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: "notifyd", Name: "claim_seconds",
		Help:    "from a claim, or its last extension, until its outcome is recorded: what the lease must cover; its p99.9 belongs well below notifyd_limit_seconds{limit=\"lease\"}",
		Buckets: tail,
	}, []string{"lane"})
	s.mailSeconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: "notifyd", Name: "mail_seconds", Help: "from the row of an email, or its send_after, to SENT, retries included",
		Buckets: []float64{.01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300, 600, 1800, 3600, 21600, 86400},
	}, []string{"lane"})
	s.throttles = s.counter("throttles_total", "replies that are about the rate or the connections (429, 454, 432); they cost the email no attempt", "lane")
	s.held = s.counter("rate_limit_wait_seconds_total", "time that workers waited for the lane's own token bucket", "lane")
	s.amqp = s.counter("amqp_state_changes_total", "changes of a link's state: waiting, connected, lost, blocked, unblocked; connected beyond the first is a reconnect", "link", "state")
	s.failures = s.counter("sample_failures_total", "failed readings of sampled gauges, which are absent meanwhile: database, rabbitmq, kafka", "source")
	s.postponed = s.counter("postponed_total", "emails postponed, at no cost in attempts, so that other emails can pass them, or because attachments had to wait for memory", "lane")
	s.lanePaused = s.gauge("lane_paused", "1 while the mail server rejects the sender or is unavailable", "lane")
	s.slow = s.gauge("slow_sends", "attempts in progress for over 1 s; their workers handle other emails meanwhile, up to NOTIFYD_SLOW_SENDS", "lane")
	s.inFlight = s.gauge("sends_in_flight", "attempts in progress", "lane")
	s.connected = s.gauge("amqp_connected", "1 while a link has a session and is not blocked", "link")
	s.limits = s.gauge("limit_seconds", "configured limits: lease, send_deadline", "limit")
	s.budget = s.newBudget()
	s.sampled = map[string]*prometheus.GaugeVec{}
	for name, help := range map[string]string{
		MailsWaiting: "rows PENDING or FAILED", MailsDue: "waiting rows that are due now",
		OldestDue: "how long the oldest due row has been due", MailsSending: "rows SENDING",
		LeasesExpired: "rows SENDING past their lease", MailsUnknown: "rows UNKNOWN", OldestUnknown: "age of the oldest UNKNOWN row",
		MailsDead: "rows DEAD, discarded ones included", DeadUnpublished: "DEAD rows without a confirmed dead letter and alert",
	} {
		s.sampled[name] = s.gauge(name, "sampled: "+help, "lane")
	}
	s.sampled[LongestWait] = s.gauge(LongestWait, "sampled: the longest wait of a message, whatever its cause, without retry delays after clear failures; not for marketing", "lane")
	s.sampled[NotReady] = s.gauge(NotReady, "1 while a check in the body of /readyz has failed for a minute: Postgres, RabbitMQ, events", "subject")
	s.sampled[ParkedEvents] = s.gauge(ParkedEvents, "sampled: parked events that wait for a decision")
	s.sampled[QueueMessages] = s.gauge(QueueMessages, "sampled: messages that wait for a consumer; prefetched ones are not counted, and one in q.notify.campaign covers up to 250 emails", "queue")
	s.sampled[QueueConsumers] = s.gauge(QueueConsumers, "sampled: consumers of a queue, of all processes", "queue")
	s.sampled[KafkaLag] = s.gauge(KafkaLag, "sampled: events that the bridge's group has not committed", "partition")
	s.sampled[KafkaCommitted] = s.gauge(KafkaCommitted, "sampled: the offset that the bridge's group has committed, or -1; it must move while there is lag", "partition")
	s.Registry.MustRegister(s.sendSeconds, s.holdSeconds, s.mailSeconds,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return s
}

func (s *Set) counter(name, help string, labels ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "notifyd", Name: name, Help: help}, labels)
	s.Registry.MustRegister(c)
	return c
}

// Start exports a lane's counters at zero, because Prometheus sees no increase in the first sample
// of a new counter.
func (s *Set) Start(lane string, retryQueues []string) {
	for _, t := range retryQueues {
		s.retries.WithLabelValues(t)
	}
	for _, redelivered := range []string{"false", "true"} {
		s.deliveries.WithLabelValues(lane, redelivered)
	}
	for _, answer := range []string{"won", "settled", "later"} {
		s.claims.WithLabelValues(lane, answer)
	}
	for _, result := range []string{"ok", "stale"} {
		s.acks.WithLabelValues(lane, result)
	}
	s.returned.WithLabelValues(lane)
	s.revived.WithLabelValues(lane, "delivery_limit")
	s.panics.WithLabelValues("lane " + lane)
	s.slow.WithLabelValues(lane)
	s.LanePaused(lane, false)
	s.StartEmails(lane)
}

// StartEmails is [Set.Start] for a lane whose emails the workers of another one send.
func (s *Set) StartEmails(lane string) {
	for _, outcome := range []string{"accepted", "transient", "permanent", "ambiguous", "sender-rejected"} {
		s.sends.WithLabelValues(lane, outcome)
	}
	for _, cause := range []string{"dead", "bad-address", "unreadable", "failed"} {
		s.deadLetters.WithLabelValues(lane, cause)
	}
	for _, c := range []*prometheus.CounterVec{s.stops, s.throttles, s.held, s.postponed, s.budget.waits} {
		c.WithLabelValues(lane)
	}
	for _, h := range []*prometheus.HistogramVec{s.sendSeconds, s.holdSeconds, s.mailSeconds} {
		h.WithLabelValues(lane)
	}
	s.inFlight.WithLabelValues(lane)
}

// StartRequests exports the counter of requests at zero.
func (s *Set) StartRequests(results ...string) {
	for _, r := range results {
		s.requests.WithLabelValues(r)
	}
}

// Request counts a request for a notification, or its cancellation.
func (s *Set) Request(result string) { s.requests.WithLabelValues(result).Inc() }

// StartUnsubscribes exports the counter of unsubscribes at zero.
func (s *Set) StartUnsubscribes(results ...string) {
	for _, r := range results {
		s.optOuts.WithLabelValues(r)
	}
}

// Unsubscribe counts a request for an unsubscribe link.
func (s *Set) Unsubscribe(result string) { s.optOuts.WithLabelValues(result).Inc() }

// StartWebhooks exports the webhook counters at zero.
func (s *Set) StartWebhooks(lanes, results, events []string) {
	for _, r := range results {
		s.webhooks.WithLabelValues(r)
	}
	for _, lane := range lanes {
		for _, e := range events {
			s.reports.WithLabelValues(lane, e)
		}
	}
}

// StartCounters shows the other counters at zero. The values are the labels that
// the parts use; one that is missing here appears with its first event.
func (s *Set) StartCounters(causes, kinds []string) {
	for _, c := range causes {
		s.recoveries.WithLabelValues(c)
	}
	for _, k := range kinds {
		s.alerts.WithLabelValues(k)
	}
	for _, r := range []string{"inserted", "duplicate", "published", "stale", "parked", "cancelled"} {
		s.bridge.WithLabelValues(r)
	}
	for _, r := range []string{"found", "absent", "asked", "open", "moved-on", "failed"} {
		s.reconciled.WithLabelValues(r)
	}
	s.waits.WithLabelValues("claim")
	for _, source := range []string{"database", "rabbitmq", "kafka"} {
		s.failures.WithLabelValues(source)
	}
}

// The gauges that are sampled. Those of emails have the label lane.
const (
	MailsWaiting    = "mails_waiting"
	MailsDue        = "mails_due"
	OldestDue       = "oldest_due_seconds"
	LongestWait     = "longest_wait_seconds"
	NotReady        = "not_ready"
	MailsSending    = "mails_sending"
	LeasesExpired   = "leases_expired"
	MailsUnknown    = "mails_unknown"
	OldestUnknown   = "oldest_unknown_seconds"
	MailsDead       = "mails_dead"
	DeadUnpublished = "dead_unstamped"
	ParkedEvents    = "parked_events"
	QueueMessages   = "queue_messages"
	QueueConsumers  = "queue_consumers"
	KafkaLag        = "kafka_lag_events"
	KafkaCommitted  = "kafka_committed_offset"
)

func (s *Set) gauge(name, help string, labels ...string) *prometheus.GaugeVec {
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "notifyd", Name: name, Help: help}, labels)
	s.Registry.MustRegister(g)
	return g
}

// Sample sets a sampled gauge; labels are the values of its labels.
func (s *Set) Sample(name string, v float64, labels ...string) {
	s.sampled[name].WithLabelValues(labels...).Set(v)
}

// SampleFailed counts a failed sample and removes its gauges, so that no outdated value is shown.
func (s *Set) SampleFailed(source string, gauges ...string) {
	s.failures.WithLabelValues(source).Inc()
	for _, g := range gauges {
		s.sampled[g].Reset()
	}
}

func (s *Set) Limit(limit string, seconds float64) { s.limits.WithLabelValues(limit).Set(seconds) }

// Begin counts an attempt that is being made until the returned func is called.
func (s *Set) Begin(lane string) (end func()) {
	g := s.inFlight.WithLabelValues(lane)
	g.Inc()
	return g.Dec
}

func (s *Set) Held(lane string, seconds float64) {
	s.holdSeconds.WithLabelValues(lane).Observe(seconds)
}

// Sent observes the seconds between an email's row and its SENT.
func (s *Set) Sent(lane string, seconds float64) {
	s.mailSeconds.WithLabelValues(lane).Observe(seconds)
}

// Throttled counts a reply that asked the client to wait.
func (s *Set) Throttled(lane string) { s.throttles.WithLabelValues(lane).Inc() }

func (s *Set) Postponed(lane string) { s.postponed.WithLabelValues(lane).Inc() }

// Slow adds n, which may be negative, to the attempts that take long.
func (s *Set) Slow(lane string, n float64) { s.slow.WithLabelValues(lane).Add(n) }

// RateLimited adds the seconds that a worker waited for its lane's token bucket.
func (s *Set) RateLimited(lane string, seconds float64) { s.held.WithLabelValues(lane).Add(seconds) }

// StartLink shows a link's states at zero, and the link as not connected.
func (s *Set) StartLink(link string, states ...string) {
	for _, st := range states {
		s.amqp.WithLabelValues(link, st)
	}
	s.connected.WithLabelValues(link)
}

func (s *Set) AMQP(link, state string) {
	s.amqp.WithLabelValues(link, state).Inc()
	up := 0.0
	if state == "connected" || state == "unblocked" {
		up = 1
	}
	s.connected.WithLabelValues(link).Set(up)
}

func (s *Set) Delivery(lane string, redelivered bool) {
	s.deliveries.WithLabelValues(lane, strconv.FormatBool(redelivered)).Inc()
}

func (s *Set) Claim(lane, answer string) { s.claims.WithLabelValues(lane, answer).Inc() }

func (s *Set) Send(lane, outcome string, seconds float64) {
	s.sends.WithLabelValues(lane, outcome).Inc()
	s.sendSeconds.WithLabelValues(lane).Observe(seconds)
}

func (s *Set) RetryPublish(retryQueue string) { s.retries.WithLabelValues(retryQueue).Inc() }

func (s *Set) DeadLetter(lane, cause string) { s.deadLetters.WithLabelValues(lane, cause).Inc() }

// Panic counts a panic that ended one message, request or round of a task.
func (s *Set) Panic(task string) { s.panics.WithLabelValues(task).Inc() }

// DeadLetterRevived counts a dead letter whose email is still to be sent.
func (s *Set) DeadLetterRevived(lane, cause string) { s.revived.WithLabelValues(lane, cause).Inc() }

// Ack counts an ack; stale means that the session had ended.
func (s *Set) Ack(lane string, stale bool) {
	result := "ok"
	if stale {
		result = "stale"
	}
	s.acks.WithLabelValues(lane, result).Inc()
}

// Returned counts a message that a withdrawn lane has left to the other instances.
func (s *Set) Returned(lane string) { s.returned.WithLabelValues(lane).Inc() }

// RefusedSettle counts an outcome that came too late, because another worker had taken the row.
func (s *Set) RefusedSettle(lane string) { s.stops.WithLabelValues(lane).Inc() }

func (s *Set) Bridge(result string, n int) {
	if n > 0 {
		s.bridge.WithLabelValues(result).Add(float64(n))
	}
}

func (s *Set) Campaign(result string, n int) {
	if n > 0 {
		s.campaigns.WithLabelValues(result).Add(float64(n))
	}
}

func (s *Set) Recovered(cause string, n int) {
	if n > 0 {
		s.recoveries.WithLabelValues(cause).Add(float64(n))
	}
}

func (s *Set) Alert(kind string) { s.alerts.WithLabelValues(kind).Inc() }

func (s *Set) Reconciled(result string) { s.reconciled.WithLabelValues(result).Inc() }

func (s *Set) Webhook(result string) { s.webhooks.WithLabelValues(result).Inc() }

// ProviderReport counts a bounce or a complaint.
func (s *Set) ProviderReport(lane, event string) { s.reports.WithLabelValues(lane, event).Inc() }

func (s *Set) Wait(duty string) { s.waits.WithLabelValues(duty).Inc() }
