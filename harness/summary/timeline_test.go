package summary

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestTheTimelineLeavesOutTheTicketsForTheLogReader(t *testing.T) {
	h := &evidence.History{Phases: []evidence.Phase{{Name: "faults", At: 10e9}, {Name: "reconcile", At: 20e9}}, End: 30e9}
	during := Mail{Intended: 15e9}
	require.Equal(t, []Mail{during}, timelineOf(h, []Mail{{Intended: 5e9}, during, {Intended: 25e9}}, 5000).Mails)
	require.Empty(t, timelineOf(h, []Mail{{Intended: 5e9}}, 5000).Mails)
	require.Nil(t, timelineOf(&evidence.History{}, nil, 0))
}

func TestTheTimelineHasEveryConfirmedMessageFromWhenItWasDue(t *testing.T) {
	wall := time.Unix(1000, 0)
	op := func(name, key string, second int64, outcome evidence.OpOutcome) evidence.Record {
		at := second * 1e9
		return evidence.Op{Name: name, Key: key, Intended: at, Call: at, Return: at, Outcome: outcome}.Record()
	}
	scheduled := op(evidence.OpNotify, "scheduled", 3, evidence.OpOK)
	scheduled.Op.Terms.SendAfter = wall.Add(5 * time.Second)
	records := []evidence.Record{
		{T: 1e9, Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: "faults", Wall: wall}},
		op(evidence.OpNotify, "requested", 2, evidence.OpOK),
		op(evidence.OpNotify, "refused", 2, evidence.OpFail),
		scheduled,
		op("reopen", "reopened", 4, evidence.OpOK),
		op("reopen", "unanswered", 5, evidence.OpUnknown),
		op("confirm", "reopened", 8, evidence.OpOK),
		op("confirm", "unanswered", 8, evidence.OpOK),
	}
	for _, key := range []string{"requested", "scheduled", "reopened", "unanswered"} {
		stored := &evidence.Attempt{Key: key, From: 7e9, DotAt: 7e9, To: 7e9, Stored: true}
		records = append(records, evidence.Record{T: 9e9, Kind: evidence.KindAttempt, Attempt: stored})
	}
	h := evidence.FromRecords(records)
	var s Scenario
	FromHistory(verify.NewEvidence(h, verify.ColumnsOf(h)), &s)
	latencies := map[string]float64{}
	for _, m := range s.Timeline.Mails {
		latencies[m.Key] = m.Latency()
	}
	require.Equal(t, map[string]float64{"requested": 5000, "scheduled": 1000, "reopened": 3000, "unanswered": 2000}, latencies)
}
