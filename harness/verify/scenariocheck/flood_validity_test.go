package scenariocheck

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

func historyWith(params map[string]string) *floodBuilder {
	var b floodBuilder
	b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{
		Scenario: "whole-flood", Policy: "at-most-once", Server: "plain", Wall: time.Unix(floodWall, 1), Params: params,
	}})
	return &b
}

// invalidBecause returns the texts of a check's findings, which must all be INVALID.
func invalidBecause(t *testing.T, b *floodBuilder, check string) string {
	t.Helper()
	var texts []string
	for _, f := range runChecks(evidence.FromRecords(b.records), nil, check) {
		require.Equal(t, verify.Invalid, f.Verdict)
		texts = append(texts, f.Text)
	}
	return strings.Join(texts, "\n")
}

func TestTheCombinedTestNeedsItsSizeAndItsBacklog(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]struct {
		emails, sentEarly int
		upload            time.Duration
	}{
		`^$`: {50_000, 0, time.Second},
		`^30 marketing emails were accepted.* 50000$`: {30, 20, time.Second},
		`\n9 of the 30 marketing emails waited`:       {30, 21, time.Second},
		`\n0 of the 30 marketing emails waited`:       {30, 0, time.Minute},
	} {
		b := historyWith(nil)
		b.ticket("for-the-log-reader", time.Millisecond, time.Millisecond)
		b.phase(time.Second, "faults")
		campaign := &evidence.Campaign{ID: "flood"}
		for i := range c.emails {
			campaign.Keys = append(campaign.Keys, fmt.Sprint("campaign:flood:", i))
			campaign.Recipients = append(campaign.Recipients, fmt.Sprint(i, "@x.test"))
		}
		b.op(time.Second, c.upload, &evidence.Op{Name: "campaign", Key: "campaign:flood", Campaign: campaign})
		for _, key := range campaign.Keys[:c.sentEarly] {
			b.attempt(key, 2*time.Second, time.Millisecond)
		}
		b.ticket("first", 3*time.Second, time.Millisecond)
		b.attempt(campaign.Keys[c.sentEarly], 4*time.Second, time.Millisecond)
		b.ticket("second", 5*time.Second, time.Millisecond)
		b.phase(time.Hour, evidence.PhaseReconcile)
		require.Regexp(t, want, invalidBecause(t, b, FloodIsWhole))
	}
}

func TestTheCombinedTestNeedsATicketForEachAimedFault(t *testing.T) {
	t.Parallel()
	type hit struct {
		fault   *evidence.Fault
		attempt *evidence.Attempt
		row     map[string]string
		params  map[string]string
	}
	for name, c := range map[string]struct {
		fault string
		spoil func(hit)
	}{
		"each has hit":                {},
		"a kill hit marketing":        {faults.KilledAfterStoringName, func(h hit) { h.fault.Keys[0], h.attempt.Key = "campaign:flood:0", "campaign:flood:0" }},
		"a kill was not aimed":        {faults.KilledBeforeStoringName, func(h hit) { h.fault.Keys = nil }},
		"the ledger shows no hit":     {faults.ReplyLostName, func(h hit) { h.attempt.Fault = "" }},
		"only one of two has hit":     {faults.ReplyLostName, func(h hit) { h.params[evidence.ParamAimedFaults] += "," + faults.ReplyLostName }},
		"cancelled after the send":    {faults.CustomersCancelName, func(h hit) { h.row["status"] = "CANCELLED" }},
		"accepted, and not deferred":  {faults.CustomersCancelName, func(h hit) { h.attempt.Stored = true }},
		"the deferral reached nobody": {faults.CustomersCancelName, func(h hit) { h.attempt.PeerGone = true }},
	} {
		params := map[string]string{evidence.ParamAimedFaults: strings.Join(faults.TicketFaults(), ",")}
		b := historyWith(params)
		b.campaign(time.Millisecond, time.Millisecond, 0, 0)
		for _, fault := range faults.TicketFaults() {
			key := "ticket:" + fault
			h := hit{params: params, fault: &evidence.Fault{Name: fault, Start: 1, End: int64(time.Minute), Outcome: evidence.Installed, Keys: []string{key}}}
			b.add(evidence.Record{T: h.fault.End, Kind: evidence.KindFault, Fault: h.fault})
			b.change(key, "PENDING", time.Second)
			b.change(key, "SENDING", time.Second)
			h.row = b.records[len(b.records)-1].Change.New
			h.row["cancel_requested"] = "true"
			b.attempt(key, time.Second, time.Second)
			h.attempt = b.records[len(b.records)-1].Attempt
			h.attempt.Stored, h.attempt.Fault = false, "dot:hold"
			if fault == c.fault {
				c.spoil(h)
			}
		}
		blamed, _, _ := strings.Cut(invalidBecause(t, b, FaultsHitTickets), " hit the send")
		require.Equal(t, c.fault, blamed, name)
	}
}

func TestTheCombinedTestNeedsACancellationThatOvertakes(t *testing.T) {
	t.Parallel()
	b := historyWith(nil)
	b.ticket("b1", time.Second, time.Second)
	b.op(2*time.Second, time.Millisecond, &evidence.Op{Name: "cancel", Key: "ticket:b1"})
	require.Contains(t, invalidBecause(t, b, CancellationsOvertake), "no cancellation overtook")
}
