package scheduler

import "time"

const (
	// latencySamples is how many successes show how long a provider takes.
	latencySamples = 64
	// slowFactor is how many times as long as the other domains a domain must take to count as an outlier.
	slowFactor = 3
)

// latency is how long one successful attempt took.
type latency struct {
	domain string
	took   time.Duration
}

// latencies is a ring buffer of a provider's latest latencies.
type latencies struct {
	samples [latencySamples]latency
	count   int // of all samples that were ever added
}

func (l *latencies) add(domain string, took time.Duration) {
	l.samples[l.count%latencySamples] = latency{domain, took}
	l.count++
}

// isOutlier compares a domain's mean latency with the mean of all other domains. A domain without a success is judged
// by how long its oldest attempt has lasted.
func (l *latencies) isOutlier(domain string, oldest time.Duration) bool {
	var own, others mean
	for _, sample := range l.samples[:min(l.count, latencySamples)] {
		if sample.domain == domain {
			own.add(sample.took)
		} else {
			others.add(sample.took)
		}
	}
	if own.n == 0 {
		own.add(oldest)
	}
	return others.n > 0 && own.value() > slowFactor*others.value()
}

type mean struct {
	sum time.Duration
	n   int
}

func (m *mean) add(d time.Duration) {
	m.sum += d
	m.n++
}

func (m *mean) value() time.Duration { return m.sum / time.Duration(m.n) }
