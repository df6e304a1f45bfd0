package metrics

import "github.com/prometheus/client_golang/prometheus"

// Deprecated: these are notifyd_claim_seconds and notifyd_leases_expired.
const (
	oldClaimSeconds  = "notifyd_hold_seconds"
	oldLeasesExpired = "notifyd_leases_over"
)

func (s *Set) registerOldNames() {
	s.Registry.MustRegister(
		alias{s.holdSeconds, prometheus.NewDesc(oldClaimSeconds, "Deprecated: use notifyd_claim_seconds", []string{"lane"}, nil)},
		alias{s.sampled[LeasesExpired], prometheus.NewDesc(oldLeasesExpired, "Deprecated: use notifyd_leases_expired", []string{"lane"}, nil)},
	)
}

// alias exports the values of a collector under a second name.
type alias struct {
	of   prometheus.Collector
	desc *prometheus.Desc
}

func (a alias) Describe(out chan<- *prometheus.Desc) { out <- a.desc }

func (a alias) Collect(out chan<- prometheus.Metric) {
	values := make(chan prometheus.Metric)
	go func() {
		defer close(values)
		a.of.Collect(values)
	}()
	for v := range values {
		out <- renamed{v, a.desc}
	}
}

type renamed struct {
	prometheus.Metric
	desc *prometheus.Desc
}

func (r renamed) Desc() *prometheus.Desc { return r.desc }
