package readerwatch

import "github.com/prometheus/client_golang/prometheus"

// Gauges show the reader's health. They are missing without a reader, and while Postgres is unavailable.
type Gauges struct{ heartbeatAge, findsEmails, failing *prometheus.GaugeVec }

// NewGauges registers the gauges.
func NewGauges(registry prometheus.Registerer) Gauges {
	return Gauges{
		heartbeatAge: newGauge(registry, "log_reader_heartbeat_age_seconds", "time since the last heartbeat of a reader of Postfix's log"),
		findsEmails:  newGauge(registry, "log_reader_finds_emails", "1 if a reader found the recently sent emails in the log at the last heartbeat, or none were sent"),
		failing:      newGauge(registry, "log_reader_failing", "1 while the alert log-reader-failing is open"),
	}
}

func newGauge(registry prometheus.Registerer, name, help string) *prometheus.GaugeVec {
	opts := prometheus.GaugeOpts{Namespace: "notifyd", Name: name, Help: "sampled: " + help + "; missing without a reader"}
	gauge := prometheus.NewGaugeVec(opts, nil)
	registry.MustRegister(gauge)
	return gauge
}

func (g Gauges) set(r reader, isAlertOpen bool) {
	g.heartbeatAge.WithLabelValues().Set(r.HeartbeatAge.Seconds())
	g.findsEmails.WithLabelValues().Set(oneIf(r.FindsEmails))
	g.failing.WithLabelValues().Set(oneIf(isAlertOpen))
}

func (g Gauges) remove() {
	g.heartbeatAge.Reset()
	g.findsEmails.Reset()
	g.failing.Reset()
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
