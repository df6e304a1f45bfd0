package loadgen

import (
	"fmt"
	"math"
	"slices"
	"time"

	"mailproof/internal/percentile"
)

// Never is the latency of what was not delivered: longer than any other.
const Never = time.Duration(math.MaxInt64)

// Latency is a distribution of latencies. It is not safe for concurrent use.
type Latency struct{ all []time.Duration }

// Record adds a latency, or [Never]. A negative one is an error: the two clocks
// that it was taken with do not agree.
func (l *Latency) Record(d time.Duration) error {
	if d < 0 {
		return fmt.Errorf("latency of %s: it was over before it began", d)
	}
	l.all = append(l.all, d)
	return nil
}

// N is how many samples there are, with those that never arrived.
func (l *Latency) N() int { return len(l.all) }

// Quantile is the smallest latency that at least the share q of all samples does
// not exceed (nearest rank): [Never] where too many did not arrive, 0 without
// samples.
func (l *Latency) Quantile(q float64) time.Duration {
	if l.N() == 0 {
		return 0
	}
	slices.Sort(l.all)
	return percentile.Of(l.all, q)
}

type Summary struct {
	N, Undelivered     int
	P50, P95, P99, Max time.Duration // Never where it is infinite
}

func (l *Latency) Summary() Summary {
	s := Summary{N: l.N(), P50: l.Quantile(0.50), P95: l.Quantile(0.95), P99: l.Quantile(0.99), Max: l.Quantile(1)}
	for _, d := range l.all {
		if d == Never {
			s.Undelivered++
		}
	}
	return s
}

func (s Summary) String() string {
	return fmt.Sprintf("n %d, p50 %s, p95 %s, p99 %s, max %s", s.N, Text(s.P50), Text(s.P95), Text(s.P99), Text(s.Max))
}

// Text is a latency for people, three digits or "∞".
func Text(d time.Duration) string {
	switch {
	case d == Never:
		return "∞"
	case d >= 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	case d >= time.Second:
		return d.Round(10 * time.Millisecond).String()
	case d >= 100*time.Millisecond:
		return d.Round(time.Millisecond).String()
	default:
		return d.Round(10 * time.Microsecond).String()
	}
}

// Milliseconds is a latency as a number, +Inf for [Never].
func Milliseconds(d time.Duration) float64 {
	if d == Never {
		return math.Inf(1)
	}
	return float64(d) / float64(time.Millisecond)
}
