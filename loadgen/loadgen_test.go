package loadgen_test

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/internal/sleep"
	"mailproof/loadgen"
)

func drawLoad(t *rapid.T) loadgen.Poisson {
	return loadgen.Poisson{N: rapid.IntRange(0, 400).Draw(t, "n"), PerSecond: rapid.Float64Range(0.1, 5000).Draw(t, "rate")}
}

func draw(t require.TestingT, p loadgen.Poisson, seed uint64) []loadgen.Arrival[uint64] {
	r := rand.New(rand.NewPCG(seed, 1))
	plan, err := loadgen.Draw(p, r, func(int, time.Duration) uint64 { return r.Uint64() })
	require.NoError(t, err)
	return plan
}

func TestSameSeedGivesTheSameSchedule(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s, seed := drawLoad(t), rapid.Uint64().Draw(t, "seed")
		plan := draw(t, s, seed)
		require.Equal(t, plan, draw(t, s, seed))
		require.True(t, slices.IsSortedFunc(plan, func(a, b loadgen.Arrival[uint64]) int { return int(a.At - b.At) }))
		for _, a := range plan {
			require.GreaterOrEqual(t, a.At, time.Duration(0))
		}
		if len(plan) > 1 {
			require.NotEqual(t, plan, draw(t, s, seed+1))
		}
	})
}

func TestArrivalsHaveTheRateAskedFor(t *testing.T) {
	t.Parallel()
	plan := draw(t, loadgen.Poisson{N: 5000, PerSecond: 100}, 7)
	require.Len(t, plan, 5000)
	require.InDelta(t, 50, plan[4999].At.Seconds(), 3)
}

func TestImpossibleLoadsAreRefused(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]loadgen.Poisson{
		"no rate":           {N: 1},
		"rate not a number": {N: 1, PerSecond: math.NaN()},
		"infinite rate":     {N: 1, PerSecond: math.Inf(1)},
		"negative count":    {N: -1, PerSecond: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan, err := loadgen.Draw(s, rand.New(rand.NewPCG(1, 1)), func(i int, _ time.Duration) int { return i })
			require.Error(t, err)
			require.Empty(t, plan)
		})
	}
	_, err := loadgen.Draw(loadgen.Poisson{}, nil, func(i int, _ time.Duration) int { return i })
	require.NoError(t, err, "nothing at no rate is a load")
}

// bubbleClock is a driver's clock inside a synctest bubble.
func bubbleClock() func() int64 {
	began := time.Now()
	return func() int64 { return int64(time.Since(began)) + 1 }
}

func at(times ...time.Duration) []loadgen.Arrival[int] {
	plan := make([]loadgen.Arrival[int], len(times))
	for i, t := range times {
		plan[i] = loadgen.Arrival[int]{At: t, Op: i}
	}
	return plan
}

func TestArrivalsKeepTheirScheduleWhateverTheSystemDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := bubbleClock()
		d := &loadgen.Driver{Clock: clock}
		start := clock()
		var mu sync.Mutex
		late := map[int]time.Duration{}
		loadgen.Drive(t.Context(), d, start, at(0, time.Second, 2*time.Second, 2*time.Second), func(ctx context.Context, op int, intended int64) {
			mu.Lock()
			late[op] = time.Duration(clock() - intended)
			mu.Unlock()
			sleep.For(ctx, time.Minute) // the system hangs
		})
		require.Equal(t, map[int]time.Duration{0: 0, 1: 0, 2: 0, 3: 0}, late)
		require.Equal(t, loadgen.Tally{Planned: 4, Due: 4, Made: 4, InFlight: loadgen.DefaultInFlight}, d.Tally())
		require.Empty(t, d.Tally().Shortfall())
	})
}

// A stall of ten seconds is a stall for everybody who came in those seconds.
func TestLatencyIsFreeOfCoordinatedOmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := bubbleClock()
		d := &loadgen.Driver{Clock: clock}
		plan := make([]loadgen.Arrival[int], 200)
		for i := range plan {
			plan[i].At = time.Duration(i+1) * 100 * time.Millisecond
		}
		stalledUntil := clock() + int64(10*time.Second)
		var mu sync.Mutex
		var lat loadgen.Latency
		loadgen.Drive(t.Context(), d, clock(), plan, func(ctx context.Context, _ int, intended int64) {
			sleep.For(ctx, time.Duration(stalledUntil-clock())) // nothing is answered before
			mu.Lock()
			defer mu.Unlock()
			require.NoError(t, lat.Record(time.Duration(clock()-intended)))
		})
		require.EqualValues(t, 200, lat.N())
		require.InDelta(t, 8*time.Second, lat.Quantile(0.90), float64(200*time.Millisecond))
		require.InDelta(t, 9.9, lat.Quantile(1).Seconds(), 0.02)
		require.LessOrEqual(t, lat.Quantile(0.50), time.Microsecond)
	})
}

func TestArrivalsThatCouldNotBeMadeAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &loadgen.Driver{Clock: bubbleClock(), InFlight: 2}
		var made atomic.Int64
		loadgen.Drive(t.Context(), d, d.Clock(), at(0, 0, 0, time.Second, 3*time.Second), func(ctx context.Context, _ int, _ int64) {
			made.Add(1)
			sleep.For(ctx, 2*time.Second)
		})
		require.EqualValues(t, 3, made.Load())
		require.Equal(t, loadgen.Tally{Planned: 5, Due: 5, Made: 3, Busy: 2, InFlight: 2}, d.Tally())
		require.Equal(t, "2 of 5 customers were skipped: all 2 clients were busy", d.Tally().Shortfall())
	})
}

func TestALoadThatIsCutShortSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &loadgen.Driver{Clock: bubbleClock()}
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		loadgen.Drive(ctx, d, d.Clock(), at(0, time.Second, 2*time.Second, 3*time.Second), func(context.Context, int, int64) {})
		tally := d.Tally()
		require.EqualValues(t, 2, tally.Made)
		require.Contains(t, tally.Shortfall(), "2 of 4 customers were skipped")
		require.Contains(t, tally.Shortfall(), "ended before 2")
	})
}

func TestLagOfTheGeneratorIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &loadgen.Driver{Clock: bubbleClock()}
		start := d.Clock()
		sleep.For(t.Context(), 3*time.Second)
		loadgen.Drive(t.Context(), d, start, at(time.Second, 2*time.Second), func(context.Context, int, int64) {})
		require.EqualValues(t, 2, d.Tally().Made)
		require.Equal(t, 2*time.Second, d.Tally().WorstLag)
	})
}

func TestQuantilesAreNearestRanks(t *testing.T) {
	t.Parallel()
	var l loadgen.Latency
	for i := range 10 {
		require.NoError(t, l.Record(time.Duration(10-i)))
	}
	for q, want := range map[float64]time.Duration{0: 1, 0.5: 5, 0.51: 6, 0.95: 10, 1: 10} {
		require.Equal(t, want, l.Quantile(q), "%v", q)
	}
}

func TestUndeliveredIsInfinite(t *testing.T) {
	t.Parallel()
	var l loadgen.Latency
	require.Zero(t, l.Quantile(0.95), "no samples, no latency")
	for i := range 100 {
		d := 20 * time.Millisecond
		if i >= 94 {
			d = loadgen.Never
		}
		require.NoError(t, l.Record(d))
	}
	s := l.Summary()
	require.EqualValues(t, 6, s.Undelivered)
	require.InDelta(t, 20, loadgen.Milliseconds(s.P50), 0.02)
	require.Equal(t, loadgen.Never, s.P95)
	require.True(t, math.IsInf(loadgen.Milliseconds(s.P95), 1))
	require.Equal(t, "n 100, p50 20ms, p95 ∞, p99 ∞, max ∞", s.String())
	require.Error(t, l.Record(-time.Nanosecond))
	require.EqualValues(t, 100, l.N())
}

func TestSince(t *testing.T) {
	t.Parallel()
	require.Equal(t, loadgen.Never, loadgen.Sample{Intended: 5}.Since(0))
	require.Equal(t, 2*time.Nanosecond, loadgen.Sample{Intended: 5}.Since(7))
}

// An end that the plan did not know takes the rest of it back.
func TestDriveUntil(t *testing.T) {
	t.Parallel()
	plan := make([]loadgen.Arrival[int], 100)
	for i := range plan {
		plan[i] = loadgen.Arrival[int]{At: time.Duration(i) * 100 * time.Millisecond, Op: i}
	}
	enough := make(chan struct{})
	d := &loadgen.Driver{Clock: func() int64 { return time.Now().UnixNano() }}
	var made atomic.Int64
	loadgen.DriveUntil(t.Context(), d, d.Clock(), plan, enough, func(context.Context, int, int64) {
		if made.Add(1) == 10 {
			close(enough)
		}
	})
	require.GreaterOrEqual(t, made.Load(), int64(10))
	require.Less(t, made.Load(), int64(100))
	require.Equal(t, made.Load(), d.Tally().Planned)
	require.Empty(t, d.Tally().Shortfall())

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	loadgen.DriveUntil(ended, d, d.Clock(), plan, nil, func(context.Context, int, int64) { made.Add(1) })
	require.NotEmpty(t, d.Tally().Shortfall(), "a load that was cut off is one")
}
