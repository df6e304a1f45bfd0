package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestFloodFigureIsOfTheTicketsDeliveredBehindTheFlood(t *testing.T) {
	t.Parallel()
	const s = int64(time.Second)
	h := &evidence.History{Meta: &evidence.Meta{}, Ops: []evidence.Op{
		{Name: "campaign", Outcome: evidence.OpOK, Return: 10 * s, Campaign: &evidence.Campaign{ID: "flood"}},
		{Name: "stop", Outcome: evidence.OpOK, Call: 30 * s, Campaign: &evidence.Campaign{ID: "flood"}},
	}}
	for _, m := range []struct {
		op, key  string
		at, took int64
	}{
		{"confirm", "before", 5, 9},
		{"confirm", "behind", 15, 2},
		{"confirm", "undelivered", 16, 0},
		{evidence.OpNotify, "no ticket", 17, 9},
		{"confirm", "after", 31, 9},
	} {
		h.Ops = append(h.Ops, evidence.Op{Name: m.op, Key: m.key, Outcome: evidence.OpOK, Intended: m.at * s})
		h.Attempts = append(h.Attempts, evidence.Attempt{Key: m.key, DotAt: (m.at + m.took) * s, Stored: m.took > 0})
	}
	tickets := floodFigure(verify.NewEvidence(h, verify.ColumnsOf(h))).Tickets
	require.Equal(t, verify.Latency{N: 1, P50: 2000, P95: 2000, P99: 2000, Max: 2000}, tickets)
}
