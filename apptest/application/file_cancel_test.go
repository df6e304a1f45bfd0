//go:build linux

package application

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCancelAndFloodAreRead(t *testing.T) {
	for more, want := range map[string][2]time.Duration{
		"":                                    {5 * time.Second, 5 * time.Second},
		"grace: 2 minutes\nallow: {p95: 1.5}": {2 * time.Minute, 1500 * time.Millisecond},
	} {
		f, err := Load(write(t, "mailproof.yaml", "order: x\ncancel: y\nflood: z\n"+more))
		require.NoError(t, err)
		require.Equal(t, want, [2]time.Duration{f.Grace, f.Allow.MostP95()})
		require.Equal(t, Any, f.Allow.Unavoidable)
	}
}

func TestMistakesInCancelAndFloodHaveTheirLine(t *testing.T) {
	for text, named := range map[string]string{
		"workload: x\ncancel: y":                   "line 2: cancel needs order",
		"workload: x\nflood: y":                    "line 2: flood needs order",
		"order: x\ngrace: 5s":                      "line 2: grace is the time after a cancellation, but this file has no cancel",
		"order: x\ncancel: y\ngrace: 0":            "line 3: grace is 0s",
		"order: x\ncancel: y\ngrace: 1d":           "line 3: grace is 24h0m0s",
		"order: x\ncancel: y\ngrace: soon":         `line 3: grace is "soon", but must be a time`,
		"order: x\noutage: 4":                      "line 2: outage is 4s: it must be from 1m to 24h",
		"order: x\noutage: 2d":                     "line 2: outage is 48h0m0s",
		"order: x\noutage: yes":                    `line 2: outage is "yes", but must be a time`,
		"order: x\ncancel: {run: y}":               "line 2: cancel takes one value",
		"order: x\nallow:\n  p95: 5s":              "line 3: allow.p95 limits",
		"order: x\nflood: y\nallow: {p95: -1s}":    "line 3: allow.p95 is -1s",
		"order: x\nflood: y\nallow: {p95: 5000}":   "line 3: allow.p95 is 1h23m20s",
		"order: x\nflood: y\nallow: {p99: 5s}":     `line 3: allow has no field "p99"`,
		"order: x\nflood: y\norders: 1\nquiet: 1s": "line 3: flood needs at least 2 orders",
	} {
		_, err := Load(write(t, "mailproof.yaml", text))
		require.ErrorContains(t, err, named, text)
	}
}
