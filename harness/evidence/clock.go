package evidence

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"mailproof/fakes/socket"
)

// Now is the time base of every record: nanoseconds of CLOCK_MONOTONIC_RAW. All processes of a
// machine share it, and NTP does not adjust it, unlike CLOCK_MONOTONIC. It returns 0 if the
// kernel has no such clock. The recorder rejects that time.
func Now() int64 { return socket.Monotonic() }

// clockPair is one instant on both clocks.
type clockPair struct {
	mono int64
	wall int64 // nanoseconds since 1970
}

func (h *History) pairClocks() {
	add := func(mono int64, wall time.Time) {
		if mono > 0 && !wall.IsZero() {
			h.pairs = append(h.pairs, clockPair{mono, wall.UnixNano()})
		}
	}
	if h.Meta != nil {
		add(h.Meta.At, h.Meta.Wall)
	}
	for _, p := range h.Phases {
		add(p.At, p.Wall)
	}
	for _, p := range h.Processes {
		add(p.At, p.Wall)
	}
	for _, m := range h.Machine {
		add(m.At, m.Wall)
	}
	if h.Final != nil {
		add(h.Final.At, h.Final.Wall)
	}
	slices.SortStableFunc(h.pairs, func(a, b clockPair) int { return cmp.Compare(a.mono, b.mono) })
	for i := 1; i < len(h.pairs); i++ {
		a, b := h.pairs[i-1], h.pairs[i]
		if jump := time.Duration((b.wall - a.wall) - (b.mono - a.mono)); jump.Abs() > h.jump.Abs() {
			h.jump = jump
		}
	}
	h.pairs = usable(h.pairs)
}

// misread is how far the clocks of a pair may differ from those of its neighbours.
const misread = 2 * time.Millisecond

// usable leaves out a pair whose clocks were read at different moments, and one at which a clock
// went back, because the search in Monotonic needs rising pairs.
func usable(pairs []clockPair) (kept []clockPair) {
	const around = 5
	for i, p := range pairs {
		if len(pairs) >= around {
			from := min(max(i-around/2, 0), len(pairs)-around)
			var offsets []int64
			for _, q := range pairs[from : from+around] {
				offsets = append(offsets, q.wall-q.mono)
			}
			slices.Sort(offsets)
			if time.Duration(p.wall-p.mono-offsets[around/2]).Abs() > misread {
				continue
			}
		}
		if n := len(kept); n == 0 || p.wall > kept[n-1].wall && p.mono > kept[n-1].mono {
			kept = append(kept, p)
		}
	}
	return kept
}

// ClockJump returns the largest jump of the wall clock between two readings, negative if it was
// set back. NTP causes some ten milliseconds in a run. After a real jump, [History.Monotonic]
// returns wrong times.
func (h *History) ClockJump() time.Duration { return h.jump }

// Monotonic converts a wall-clock time, such as that of a commit, to the run's time base. It
// interpolates between the nearest readings of both clocks, because they drift by some ten
// milliseconds in an hour. It returns 0 for a history without readings.
func (h *History) Monotonic(wall time.Time) int64 {
	n := len(h.pairs)
	if n == 0 {
		return 0
	}
	w := wall.UnixNano()
	i := sort.Search(n, func(i int) bool { return h.pairs[i].wall > w })
	if i == 0 {
		return h.pairs[0].mono + w - h.pairs[0].wall
	}
	before := h.pairs[i-1]
	if i == n {
		return before.mono + w - before.wall
	}
	after := h.pairs[i]
	rate := float64(after.mono-before.mono) / float64(after.wall-before.wall)
	return before.mono + int64(float64(w-before.wall)*rate)
}
