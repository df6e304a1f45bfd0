package benchmarks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestBurstIsDueWithinTenSeconds(t *testing.T) {
	t.Parallel()
	tickets, err := drawBurst(1, "burst", fullSize.burst)
	require.NoError(t, err)
	require.Len(t, tickets, 5000)
	require.Equal(t, 10*time.Second, tickets[4999].At)
}

func TestRecipientsOfABurstShareDomainsButNoAddress(t *testing.T) {
	t.Parallel()
	tickets, err := drawBurst(1, "burst", fullSize.burst)
	require.NoError(t, err)
	addresses := map[string]bool{}
	domains := map[string]int{}
	largest := 0
	for _, ticket := range tickets {
		addresses[ticket.Op.recipient] = true
		_, domain, _ := strings.Cut(ticket.Op.recipient, "@")
		domains[domain]++
		largest = max(largest, domains[domain])
	}
	require.Equal(t, len(tickets), len(addresses))
	require.InDelta(t, 0.45, float64(largest)/float64(len(tickets)), 0.02)
	require.Greater(t, len(domains), 500)
}

func TestBurstCountsFirstCopiesAndReportsALateLoad(t *testing.T) {
	t.Parallel()
	const s = int64(time.Second)
	tickets := schedule{{Op: ticket{recipient: "a"}}, {At: time.Second, Op: ticket{recipient: "b"}}}
	ledger := []smtp.Attempt{
		{Session: 1, From: s, To: 2 * s, Recipient: "b"},
		{Session: 2, From: 3 * s, To: 4 * s, Recipient: "a", Stored: true, StoredAt: 4 * s},
		{Session: 1, From: 5 * s, To: 6 * s, Recipient: "b", Stored: true, StoredAt: 6 * s},
		{Session: 3, From: 8 * s, To: 9 * s, Recipient: "a", Stored: true, StoredAt: 9 * s},
	}
	run := burstRun{DueSeconds: 1, ConfirmedSeconds: 1.01}
	require.Equal(t, 1, run.read(ledger[:2], tickets, s))
	require.False(t, burstCase{Notifyds: 1, System: burstRuns{run}}.goal("burst").Met)
	require.Zero(t, run.read(ledger, tickets, s))
	late := run
	late.ConfirmedSeconds, late.Retries = 2, 7
	text, err := markdown(&Result{Burst: []burstCase{{Notifyds: 3, System: burstRuns{late}, River: burstRuns{run}}, {}}}, detailsPage, "")
	require.NoError(t, err)
	require.Contains(t, text, "| 0 ms | 3 notifyd, default settings | 2 | 2 s, **late**, 7 retries | 5 s | 4 s | 0.4 |\n| 0 ms | River | 2 | 1.01 s | 5 s | 4 s | 0.4 |\n\n")
	require.NotContains(t, text, "0.4 tickets/s", "only the table has the rate")
}

func TestBurstShowsTheMonolithBesideRiver(t *testing.T) {
	t.Parallel()
	run := func(p95 time.Duration, program string) burstRuns {
		tickets := Samples{between(1, 1+int64(p95)), between(1, 1+int64(p95))}
		return burstRuns{{Latency: tickets.percentiles(), CPU: map[string]float64{program: 0.002, "Postgres": 0.004, "mail server and clients": 0.001}}}
	}
	const ms = time.Millisecond
	river := run(220*ms, "River")
	require.True(t, burstCase{System: run(249*ms, "monolithd"), River: river}.goal("burst").Met)
	require.False(t, burstCase{System: run(250*ms, "monolithd"), River: river}.goal("burst").Met)
	require.False(t, burstCase{EmailMillis: 200, System: run(441*ms, "monolithd"), River: river}.goal("slow-burst").Met)
	text, err := markdown(&Result{SlowBurst: []burstCase{{EmailMillis: 200, System: run(440*ms, "monolithd"), River: river}}}, detailsPage, "")
	require.NoError(t, err)
	require.Contains(t, text, "| ≤ 440 ms, twice River's | 440 ms | met |\n")
	require.Contains(t, text, "| monolithd | 1 ms | – | 2 ms | – | – | 0.5 ms | 3.5 ms |\n| River | 1 ms |")
}

func TestSamplesOfAnOldBurstAreReadAndSavedAsPercentiles(t *testing.T) {
	t.Parallel()
	const burst = `[{"system": [{"tickets": [3000, 1000, 2000]}], "river": [{"tickets": [-1, 5000]}]}]`
	path := filepath.Join(t.TempDir(), "old.json")
	require.NoError(t, os.WriteFile(path, []byte(`{"burst": `+burst+`, "slow_burst": `+burst+`}`), 0o644))
	old, err := Read(path)
	require.NoError(t, err)
	require.NoError(t, old.Save(path))
	require.NotContains(t, readFile(t, path), `"tickets"`)

	saved, err := Read(path)
	require.NoError(t, err)
	for _, c := range []burstCase{saved.Burst[0], saved.SlowBurst[0]} {
		require.Equal(t, percentiles{Count: 3, P50: 2000, P95: 3000, P99: 3000, Max: 3000}, c.System[0].Latency)
		require.Equal(t, "∞", millis(c.River[0].p95()))
	}
}
