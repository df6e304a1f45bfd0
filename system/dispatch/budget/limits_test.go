package budget

import (
	"cmp"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// All times are those of a bubble, so the figures do not depend on the machine. No seed fixes the order in which
// several processes reach the store, which makes their figures a sample. So the bounds apply to a median, and are
// wider than the goals of 85 % and 1.5 s.
func TestLongLimitsAreFound(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	t.Parallel()
	const s, m = time.Second, time.Minute
	type goal struct {
		allowed         float64 // requests per second
		used, throttled float64 // shares; default 0.8 and 0.05
		p95             time.Duration
	}
	for name, build := range map[string]func() (*trial, goal){
		"14 in any second":  func() (*trial, goal) { return &trial{limiter: sliding(14, s)}, goal{allowed: 14} },
		"14 in each second": func() (*trial, goal) { return &trial{limiter: fixed(14, s)}, goal{allowed: 14} },
		"2 a second, Retry-After": func() (*trial, goal) {
			return &trial{limiter: sliding(2, s), retryAfter: s, until: 10 * m}, goal{allowed: 2}
		},
		"5 a second, Retry-After": func() (*trial, goal) { return &trial{limiter: fixed(5, s), retryAfter: s}, goal{allowed: 5, used: 0.7} },
		"60 in 3 s, Retry-After": func() (*trial, goal) {
			return &trial{limiter: sliding(60, 3*s), retryAfter: 3 * s}, goal{allowed: 20, used: 0.5, p95: 4 * s}
		},
		"a bucket without a burst": func() (*trial, goal) { return &trial{limiter: bucket(10, 2)}, goal{allowed: 10} },
		"a bucket with a burst": func() (*trial, goal) {
			return &trial{limiter: bucket(5, 500), from: 90 * s, until: 5 * m}, goal{allowed: 5}
		},
		"30 in any minute": func() (*trial, goal) {
			return &trial{limiter: sliding(30, m), takes: 500 * time.Millisecond, from: 3 * m, until: 40 * m}, goal{allowed: 0.5, p95: 5 * s}
		},
		"100 in each minute": func() (*trial, goal) {
			return &trial{limiter: fixed(100, m), from: 3 * m, until: 20 * m}, goal{allowed: 100.0 / 60}
		},
		"a limit that falls": func() (*trial, goal) {
			return &trial{limiter: changing(sliding(20, s), m, sliding(4, s)), from: 2 * m, until: 5 * m}, goal{allowed: 4}
		},
		"a limit that rises": func() (*trial, goal) {
			return &trial{limiter: changing(sliding(3, s), m, sliding(15, s)), tickets: 1, from: 4 * m, until: 5 * m}, goal{allowed: 15}
		},
		"a stated rate": func() (*trial, goal) {
			return &trial{limiter: sliding(30, m), limits: Limits{Rate: 0.5}, from: 1, until: 20 * m}, goal{allowed: 0.5}
		},
		"tickets alone, more than the limit": func() (*trial, goal) {
			return &trial{limiter: sliding(14, s), tickets: -1, noMarketing: true}, goal{allowed: 14}
		},
		"tickets alone, more than a limit per minute": func() (*trial, goal) {
			return &trial{limiter: sliding(30, m), tickets: -1, noMarketing: true, from: 10 * m, until: 40 * m}, goal{allowed: 0.5}
		},
		"tickets after two minutes of throttling": func() (*trial, goal) {
			limiter := changing(always(true), 10*s, changing(always(false), 130*s, always(true)))
			return &trial{limiter: limiter, tickets: 10, noMarketing: true, from: 160 * s, until: 4 * m}, goal{allowed: 10}
		},
		"throttles that no rate avoids": func() (*trial, goal) {
			return &trial{limiter: randomly(0.1), tickets: 10, noMarketing: true, until: 5 * m}, goal{allowed: 10, throttled: 0.15, p95: 20 * s}
		},
	} {
		for _, c := range []struct{ processes, runs int }{{1, 1}, {3, 3}} {
			t.Run(fmt.Sprint(name, "/", c.processes), func(t *testing.T) {
				t.Parallel()
				var want goal
				var used, throttled, p95 []float64
				for range c.runs {
					synctest.Test(t, func(t *testing.T) {
						var run *trial
						run, want = build()
						run.takes, run.tickets = cmp.Or(run.takes, 100*time.Millisecond), cmp.Or(run.tickets, want.allowed/3)
						run.from, run.until = cmp.Or(run.from, 20*s), cmp.Or(run.until, 3*m)
						run.run(t.Context(), c.processes)
						used = append(used, float64(run.accepted)/(run.until-run.from).Seconds()/want.allowed)
						throttled = append(throttled, float64(run.throttled)/float64(run.accepted+run.throttled))
						p95 = append(p95, run.p95().Seconds())
					})
				}
				t.Logf("%s: used %.2f, throttled %.3f, p95 %.3f s", t.Name(), used, throttled, p95)
				assert.GreaterOrEqual(t, median(used), cmp.Or(want.used, 0.8))
				assert.Less(t, median(throttled), cmp.Or(want.throttled, 0.05))
				assert.LessOrEqual(t, median(p95), cmp.Or(want.p95, 2500*time.Millisecond).Seconds())
			})
		}
	}
}

// Resend's limit, from the first request on. Tickets take a third, so marketing gets half of the rest at two thirds.
func TestEarlyThrottlesDoNotLeaveTheRateTooLow(t *testing.T) {
	t.Parallel()
	const perSecond, lasts = 5, 40 * time.Second
	for seed := uint64(110); seed < 120; seed++ { // 114 meets three closures in its first five seconds
		synctest.Test(t, func(t *testing.T) {
			run := &trial{
				limiter: sliding(perSecond, time.Second), retryAfter: time.Second, takes: 50 * time.Millisecond,
				stores: 100 * time.Millisecond, tickets: perSecond / 3.0, workers: 2, until: lasts, seed: seed,
			}
			run.run(t.Context(), 1)
			assert.Greater(t, float64(run.accepted)/(perSecond*lasts.Seconds()), 0.7, "seed %d", seed)
		})
	}
}

// Under a limit per minute, the rate can grow far within a few tickets before one is throttled.
func TestALimitStaysConfirmedWhileTheProviderAcceptsThatRate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		accepted  float64
		confirmed int
	}{
		"the same rate":    {0.5, 4},
		"a higher rate":    {1, 0},
		"mostly idle time": {0.2, 0},
		"too few requests": {0, 0},
	} {
		p := pace{Limit: 0.51, Patience: time.Minute, Progress: 1.81, Confirmed: 3, Accepted: sample}
		p.cut(time.Hour, throttlePeriod{Highest: 1, Latest: c.accepted})
		assert.Equal(t, c.confirmed, p.Confirmed, name)
	}
}

func TestTheLatestRateIsMeasuredAtAnySpeed(t *testing.T) {
	t.Parallel()
	const end = 10 * time.Second
	for _, perCell := range []int{1, 20, 200} {
		var h history
		for at := time.Duration(0); at < end; at += cellWidth {
			h = h.add(at, perCell, cellWidth)
		}
		assert.InEpsilon(t, float64(perCell)/cellWidth.Seconds(), h.latest(end), 0.01)
	}
}
