package verify

import (
	"cmp"
	"math"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/internal/percentile"
)

// Counts are the emails of bookings, by outcome. Marketing emails are counted separately, in Campaign.
// They overlap: a delivered email may be UNKNOWN too. [Outcomes] add up.
type Counts struct {
	Confirmed  int `json:"confirmed"`     // asked for, and acknowledged
	Due        int `json:"due,omitempty"` // must be delivered, as the scenario states
	Delivered  int `json:"delivered"`
	Duplicates int `json:"duplicates"`
	Lost       int `json:"lost"`
	Unknown    int `json:"unknown"`
	Dead       int `json:"dead"`
	Cancelled  int `json:"cancelled"`
	Expired    int `json:"expired,omitempty"`

	Campaign *Counts `json:"campaign,omitempty"` // nil without a campaign
}

func countMails(e *Evidence) Counts {
	var c, campaign Counts
	for _, m := range e.Mails.All {
		if m.Campaign == "" {
			c.add(e, m)
			continue
		}
		campaign.add(e, m)
		c.Campaign = &campaign
	}
	c.Due = mustBeDelivered(e)
	return c
}

func (c *Counts) add(e *Evidence, m *Mail) {
	if m.Confirmed() {
		c.Confirmed++
	}
	stored := 0
	for _, a := range m.Attempts {
		if a.Stored {
			stored++
		}
	}
	if stored > 0 {
		c.Delivered++
		c.Duplicates += stored - 1
	}
	if lost, _ := e.losses.lost(m); lost && !e.losses.isOnlyLate(m) {
		c.Lost++
	}
	switch m.State() {
	case unknown:
		c.Unknown++
	case dead:
		c.Dead++
	case cancelled:
		c.Cancelled++
	case expired:
		c.Expired++
	}
}

// Latency from the intended time of the confirmation to the first stored copy,
// in milliseconds, over all confirmed emails of bookings that were not cancelled.
// One that
// was not delivered counts as +Inf, written as -1, so that it cannot be left
// out of a percentile.
type Latency struct {
	N   int     `json:"n"`
	P50 float64 `json:"p50"`
	P95 float64 `json:"p95"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

func latency(e *Evidence) Latency {
	return LatencyBetween(e, math.MinInt64, math.MaxInt64)
}

// LatencyBetween is the latency of the emails whose confirmation was intended in
// [from, to), both on the run's time base.
func LatencyBetween(e *Evidence, from, to int64) Latency {
	var samples []float64
	for _, m := range e.Mails.All {
		o := m.request()
		if m.Campaign != "" || o == nil || o.Outcome != evidence.OpOK || o.Intended < from || o.Intended >= to {
			continue
		}
		if !m.Delivered() && m.MayBeCancelled() {
			continue
		}
		samples = append(samples, delay(m, o))
	}
	slices.SortFunc(samples, cmp.Compare[float64])
	return percentiles(samples)
}

// percentiles of sorted samples.
func percentiles(samples []float64) Latency {
	return Latency{
		N: len(samples), P50: latencyAt(samples, 0.50), P95: latencyAt(samples, 0.95),
		P99: latencyAt(samples, 0.99), Max: latencyAt(samples, 1),
	}
}

func delay(m *Mail, o *evidence.Op) float64 {
	first := int64(math.MaxInt64)
	for _, a := range m.Attempts {
		if a.Stored {
			first = min(first, a.DotAt)
		}
	}
	if first == math.MaxInt64 {
		return math.Inf(1)
	}
	return float64(first-o.Intended) / 1e6
}

// latencyAt is a percentile as [Latency] holds it: -1 for +Inf, and 0 without samples.
func latencyAt(sorted []float64, p float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	v := percentile.Of(sorted, p)
	if math.IsInf(v, 1) {
		return -1
	}
	return v
}
