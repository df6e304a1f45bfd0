package metrics

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Confirms returns the function that records how long a publish of a link waited for its confirm.
// It exports the link's series at zero if that link publishes.
func (s *Set) Confirms(link string, publishes bool) func(waited time.Duration) {
	h := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: "notifyd", Name: "confirm_seconds", Help: "from a publish to RabbitMQ's confirm, or to NOTIFYD_CONFIRM_TIMEOUT, which belongs well above the p99",
		Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 20, 30, 60},
	}, []string{"link"})
	if known, ok := errors.AsType[prometheus.AlreadyRegisteredError](s.Registry.Register(h)); ok {
		h = known.ExistingCollector.(*prometheus.HistogramVec)
	}
	if publishes {
		h.WithLabelValues(link)
	}
	return func(waited time.Duration) { h.WithLabelValues(link).Observe(waited.Seconds()) }
}
