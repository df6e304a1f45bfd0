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

func withLogReader() *floodBuilder {
	var b floodBuilder
	b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{
		Scenario: "whole-flood", Policy: "at-most-once", Server: "plain", Wall: time.Unix(floodWall, 1), Params: map[string]string{evidence.ParamP95Limit: "5s"},
	}})
	return &b
}

func TestWithTheLogReaderEachEmailArrivesOnceAndNoneStaysUnknown(t *testing.T) {
	t.Parallel()
	const key = "ticket:1"
	for name, c := range map[string]struct {
		afterUnknown, final string
		copies              int
		cancelled           bool
		want                verify.PostfixLog
		failed              []string
	}{
		"found":              {"SENT", "sent", 1, false, verify.PostfixLog{Found: 1, Required: 2, ExactlyOnce: 2}, nil},
		"sent again":         {"PENDING", "sent", 1, false, verify.PostfixLog{SentAgain: 1, Required: 2, ExactlyOnce: 2}, nil},
		"cancelled":          {"CANCELLED", "cancelled", 0, true, verify.PostfixLog{Required: 1, ExactlyOnce: 1}, nil},
		"wrongly found":      {"SENT", "sent", 0, false, verify.PostfixLog{Found: 1, Required: 2, ExactlyOnce: 1}, []string{ExactlyOnce}},
		"wrongly sent again": {"PENDING", "sent", 2, false, verify.PostfixLog{SentAgain: 1, Required: 2, ExactlyOnce: 1}, []string{ExactlyOnce}},
		"left undelivered":   {"UNKNOWN", "unknown", 0, false, verify.PostfixLog{Unknown: 1, Required: 2, ExactlyOnce: 1}, []string{ExactlyOnce, NothingStaysUnknown}},
		"cancelled and left": {"UNKNOWN", "unknown", 0, true, verify.PostfixLog{Unknown: 1, Required: 1, ExactlyOnce: 1}, []string{NothingStaysUnknown}},
	} {
		b := withLogReader()
		b.ticket("0", time.Second, time.Second)
		b.ticket("1", time.Second, loadgen.Never)
		b.change(key, "UNKNOWN", 2*time.Second)
		b.change(key, c.afterUnknown, 3*time.Second)
		for range c.copies {
			b.attempt(key, time.Second, time.Second)
		}
		if c.cancelled {
			b.op(2*time.Second, time.Millisecond, &evidence.Op{Name: "cancel", Key: key})
		}
		b.add(evidence.Record{T: int64(time.Minute), Kind: evidence.KindFinal, Final: &evidence.Final{Rows: []evidence.MailState{{Key: key, State: c.final}}}})
		var findings verify.Figures
		var failed []string
		for _, f := range runChecks(evidence.FromRecords(b.records), &findings, ExactlyOnce, NothingStaysUnknown) {
			require.Equal(t, verify.Fail, f.Verdict, name)
			failed = append(failed, f.Invariant)
		}
		require.Equal(t, c.failed, failed, name)
		require.Equal(t, c.want, *findings.PostfixLog, name)
	}
}

func TestTicketsForTheLogReaderDoNotImproveTheP95(t *testing.T) {
	t.Parallel()
	b := withLogReader()
	b.ticket("before", time.Second, time.Millisecond)
	b.phase(2*time.Second, "faults")
	b.ticket("late", 3*time.Second, loadgen.Never)
	b.phase(4*time.Second, evidence.PhaseReconcile)
	b.attempt("ticket:late", time.Minute, time.Millisecond)
	for i := range 100 {
		b.ticket(fmt.Sprint(i), 5*time.Second, time.Millisecond)
	}
	var findings verify.Figures
	require.Len(t, runChecks(evidence.FromRecords(b.records), &findings, AllTicketsFast), 1)
	require.Equal(t, 1, findings.P95.Tickets)
}
