package benchmarks

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"mailproof/internal/percentile"
)

// never is the latency of an email that did not arrive.
const never = -1

// Samples are the latencies of one repeat, in microseconds.
type Samples []int64

// between returns a latency in microseconds; never if there is no end.
func between(from, to int64) int64 {
	if to == 0 {
		return never
	}
	return time.Duration(max(0, to-from)).Microseconds()
}

// inMillis converts a sample to milliseconds.
func inMillis(micros int64) float64 {
	if micros == never {
		return math.Inf(1)
	}
	return float64(micros) / 1000
}

// quantile returns the sample of the nearest rank. s must not be empty.
func (s Samples) quantile(p float64) int64 {
	ascending := slices.Clone(s)
	slices.SortFunc(ascending, func(a, b int64) int { return cmp.Compare(inMillis(a), inMillis(b)) })
	return percentile.Of(ascending, p)
}

// percentiles replace the samples of a repeat that has thousands, and is never pooled with another.
// Each is one of the samples, so it is in microseconds and may be [never].
type percentiles struct {
	Count int   `json:"count"`
	P50   int64 `json:"p50"`
	P95   int64 `json:"p95"`
	P99   int64 `json:"p99"`
	Max   int64 `json:"max"`
}

func (s Samples) percentiles() percentiles {
	if len(s) == 0 {
		return percentiles{}
	}
	return percentiles{Count: len(s), P50: s.quantile(0.5), P95: s.quantile(0.95), P99: s.quantile(0.99), Max: s.quantile(1)}
}

// Repeats holds the samples of each repeat of one measurement.
type Repeats []Samples

// P50 is the median in milliseconds.
func (r Repeats) P50() Spread { return r.quantile(0.5) }

// P95 is the 95th percentile in milliseconds.
func (r Repeats) P95() Spread { return r.quantile(0.95) }

// P99 is the 99th percentile in milliseconds.
func (r Repeats) P99() Spread { return r.quantile(0.99) }

// Max is the longest latency of all repeats in milliseconds.
func (r Repeats) Max() Spread { return r.Pooled().quantile(1) }

// Pooled is all samples as one repeat: a p95 needs more of them than one repeat has.
func (r Repeats) Pooled() Repeats { return Repeats{slices.Concat(r...)} }

// Count says how many samples there are: "3 × 100".
func (r Repeats) Count() string {
	if len(r) == 0 {
		return "0"
	}
	return fmt.Sprintf("%d × %d", len(r), len(r[0]))
}

// quantile does not interpolate: each figure is one that was measured. It is
// infinite where too many emails did not arrive.
func (r Repeats) quantile(p float64) Spread {
	var figures []float64
	for _, s := range r {
		if len(s) > 0 {
			figures = append(figures, inMillis(s.quantile(p)))
		}
	}
	return spreadOf(figures...)
}

// ratio divides the quantiles of two measurements repeat by repeat, because
// repeats of the same number were measured next to each other.
func ratio(of, to Repeats, p float64) Spread {
	var figures []float64
	for i := range min(len(of), len(to)) {
		figures = append(figures, of[i:i+1].quantile(p).Median/to[i:i+1].quantile(p).Median)
	}
	return spreadOf(figures...)
}

// Spread is one figure over the repeats of its measurement.
type Spread struct{ Median, Min, Max float64 }

// spreadOf returns NaN without figures.
func spreadOf(figures ...float64) Spread {
	if len(figures) == 0 {
		return Spread{math.NaN(), math.NaN(), math.NaN()}
	}
	f := slices.Sorted(slices.Values(figures))
	n := len(f)
	return Spread{Median: (f[(n-1)/2] + f[n/2]) / 2, Min: f[0], Max: f[n-1]}
}

// String is the median with the range: "4.1 (3.9–4.6)".
func (s Spread) String() string {
	if math.IsNaN(s.Median) || number(s.Min) == number(s.Max) {
		return number(s.Median)
	}
	return fmt.Sprintf("%s (%s–%s)", number(s.Median), number(s.Min), number(s.Max))
}

// Millis is String with a unit, for figures in milliseconds.
func (s Spread) Millis() string {
	switch {
	case math.IsNaN(s.Median), math.IsInf(s.Median, 1):
		return s.String()
	case s.Median < 1000:
		return s.String() + " ms"
	default:
		return Spread{s.Median / 1000, s.Min / 1000, s.Max / 1000}.String() + " s"
	}
}

func millis(ms float64) string { return spreadOf(ms).Millis() }

// number writes three significant digits.
func number(v float64) string {
	switch {
	case math.IsNaN(v):
		return "–"
	case math.IsInf(v, 0):
		return "∞"
	case v >= 999.5:
		return fmt.Sprintf("%.0f", v)
	default:
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
}
