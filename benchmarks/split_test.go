package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// layoutOf has one ticket in each repeat.
func layoutOf(name string, latencies ...int64) Layout {
	l := Layout{Name: name}
	for _, ms := range latencies {
		l.Tickets = append(l.Tickets, samplesOf(ms))
	}
	return l
}

func TestEachLayoutHasOneFigureOnThePageAndInTheChart(t *testing.T) {
	t.Parallel()
	r := &Result{
		Backlog: &Comparison{Flood: 50_000, Layouts: []Layout{
			layoutOf(idleLayout, 21, 23), layoutOf(shippedLayout, 41, 76), layoutOf(onePoolLayout, 52, 71), layoutOf(oneQueueLayout, 104_000),
		}},
		Latency: []Comparison{
			{Flood: 50_000, Layouts: []Layout{layoutOf(onePoolLayout, 999)}}, // --merge has kept it from an earlier release
			{Flood: 10_000, EmailMillis: 200, Layouts: []Layout{layoutOf(shippedLayout, 240, 247), layoutOf(onePoolLayout, 3900, 4090)}},
		},
	}
	first, err := markdown(r, firstPage, "doc.md")
	require.NoError(t, err)
	details, err := markdown(r, detailsPage, "doc.md")
	require.NoError(t, err)
	chart := string(latencyPicture(r))
	for _, figure := range []string{"76 ms", "71 ms", "104 s", "247 ms", "4.09 s"} {
		require.Equal(t, 1, strings.Count(first, "p95 "+figure), figure)
		require.Equal(t, 1, strings.Count(chart, figure), figure)
	}
	require.Contains(t, chart, "16.6 ×")
	require.NotRegexp(t, `999|measured apart|\n\n\n`, first)
	require.Contains(t, details, "| one queue | 1 × 1 | 104 s |")
}

func TestAFindingNeedsRepeatsThatDoNotOverlap(t *testing.T) {
	t.Parallel()
	for want, onePool := range map[string][]int64{
		"no clear difference": {90, 400},
		"4 × as long":         {101, 400},
		"0.3 × as long":       {20, 30},
		"":                    nil,
	} {
		r := &Result{Backlog: &Comparison{Layouts: []Layout{layoutOf(shippedLayout, 40, 100), layoutOf(onePoolLayout, onePool...)}}}
		e := r.splitExperiment()
		require.Equal(t, want, e.Finding(e.Before[0]))
		require.NotContains(t, string(latencyPicture(r)), "NaN")
	}
}

func TestLayoutsTakeTurnsAndFailAlone(t *testing.T) {
	t.Parallel()
	broken := errors.New("it does not start")
	var order []string
	measure := func(_ context.Context, l layout, repeat int, _ *Comparison, into *Layout) error {
		order = append(order, fmt.Sprint(l.name, repeat))
		if l.name == "b" && repeat == 1 {
			return broken
		}
		into.Tickets = append(into.Tickets, samplesOf(int64(len(order))))
		return nil
	}
	var c Comparison
	layouts := []layout{{name: "a", repeats: 3}, {name: "b", repeats: 3}, {name: "c", repeats: 1}}
	require.ErrorIs(t, compareLayouts(t.Context(), &c, layouts, measure), broken)
	require.Equal(t, []string{"a0", "b0", "c0", "a1", "b1", "a2"}, order)
	require.Equal(t, []Layout{layoutOf(idleLayout), layoutOf("a", 1, 4, 6), layoutOf("b", 2), layoutOf("c", 3)}, c.Layouts)
}
