package scenariocheck

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

func TestTheP95OfAllTicketsExcusesNone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		late, never, cancelled int // of 100 tickets
		limit                  string
		wantP95                float64
		fails                  bool
	}{
		"five may be late or missing":         {late: 3, never: 2, limit: "5s", wantP95: 100},
		"a kill and a lost reply excuse none": {late: 6, limit: "5s", wantP95: 8000, fails: true},
		"a missing ticket takes for ever":     {never: 6, limit: "5s", wantP95: -1, fails: true},
		"cancelled tickets do not count":      {never: 6, cancelled: 6, limit: "5s", wantP95: 100},
		"a higher limit":                      {late: 6, limit: "10s", wantP95: 8000},
		"the limit itself is too late":        {limit: "100ms", wantP95: 100, fails: true},
	} {
		var b floodBuilder
		b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{
			Scenario: "whole-flood", Policy: "at-most-once", Server: "plain", Wall: time.Unix(floodWall, 1), Params: map[string]string{evidence.ParamP95Limit: c.limit},
		}})
		b.add(evidence.Record{T: int64(time.Second), Kind: evidence.KindProcess, Process: &evidence.Process{Name: "notifyd-1", Event: "killed"}})
		for i := range 100 {
			key := fmt.Sprint("ticket:", i)
			b.ticket(fmt.Sprint(i), time.Second, loadgen.Never)
			switch {
			case i < c.cancelled:
				b.op(2*time.Second, time.Millisecond, &evidence.Op{Name: "cancel", Key: key})
			case i < c.never:
			case i < c.never+c.late:
				b.attempt(key, 9*time.Second, time.Second)
				b.records[len(b.records)-1].Attempt.Fault = "stored:drop"
			default:
				b.attempt(key, 1100*time.Millisecond, time.Minute) // the time of the reply does not count
			}
		}
		var findings verify.Figures
		found := runChecks(evidence.FromRecords(b.records), &findings, AllTicketsFast)
		require.Len(t, found, btoi(c.fails), name)
		require.True(t, !c.fails || found[0].Verdict == verify.Fail, name)
		require.Equal(t, c.wantP95, findings.P95.P95, name)
		require.Equal(t, 100-c.cancelled, findings.P95.Tickets, name)
	}
}

func TestTheTimeForWhichATicketIsHeldBeforeItIsStoredCounts(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]float64{"dot:hold": 6000, "request:delay": 6000, "reserved:hold": 6000, "stored:hold": 1000} {
		b := historyWith(map[string]string{evidence.ParamP95Limit: "5s"})
		b.ticket("b1", time.Second, loadgen.Never)
		b.attempt("ticket:b1", 2*time.Second, 10*time.Second) // it ends after half of that
		b.records[len(b.records)-1].Attempt.Fault = fault
		var findings verify.Figures
		runChecks(evidence.FromRecords(b.records), &findings, AllTicketsFast)
		require.Equal(t, want, findings.P95.P95, fault)
	}
}
