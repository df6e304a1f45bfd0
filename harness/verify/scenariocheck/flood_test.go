package scenariocheck

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

const floodWall = int64(2_000_000_000) // seconds since 1970 at monotonic 0

// floodRun is a run of marketing-flood in evidence: tickets alone, a campaign, tickets
// beside it, the stop.
type floodRun struct {
	idle, flooded time.Duration // of each ticket, to SENT
	during        time.Duration // of each ticket of the hand-over; 0: as in the flood
	idleN         int           // 0: as many as there must be
	lost          int           // tickets of the flood that are never sent
	handOver      time.Duration
	beside        int     // emails of the campaign that are sent beside the tickets; 0: as the rate limit is, -1: none
	took          int     // emails that the system says it took; 0: all
	repeated      bool    // the first call's answer was lost
	drained       bool    // every marketing email is claimed before the stop
	depths        []int   // readings, evenly over the flood; nil: some
	others, own   float64 // cores that other programs and the run itself used, of two
	waiting       string  // marketing emails that must wait; "": a run of an earlier release
}

func (f floodRun) history() *evidence.History {
	b := floodBuilder{}
	b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{
		Scenario: "marketing-flood", Policy: "at-least-once", Server: "plain", Wall: time.Unix(floodWall, 1), Lease: 8 * time.Second, MaxAttempts: 4,
		Params: map[string]string{evidence.ParamWaiting: f.waiting},
	}})
	b.phase(time.Second, "baseline")
	n := f.idleN
	if n == 0 {
		n = FloodSamples
	}
	for i := range n {
		b.ticket(fmt.Sprintf("idle%d", i), 2*time.Second, f.idle)
	}
	b.phase(9*time.Second, "faults")
	asked := 10 * time.Second
	if f.repeated {
		b.op(asked-time.Second, time.Millisecond, &evidence.Op{Name: "campaign", Key: "campaign:flood", Campaign: &evidence.Campaign{ID: "flood", Keys: []string{"campaign:flood:0"}, Recipients: []string{"r0@x.test"}}})
		b.records[len(b.records)-1].Op.Outcome = evidence.OpUnknown
	}
	begun, stop := asked+f.handOver, asked+f.handOver+30*time.Second
	sent := f.beside
	if sent == 0 {
		sent = int(MarketingRate * (stop - begun).Seconds())
	}
	b.campaign(asked, f.handOver, f.took, max(sent, 0))
	if f.repeated {
		c := b.records[len(b.records)-1].Op.Campaign
		c.New, c.Known = 20_000, c.New-20_000
	}
	for i := range max(sent, 0) {
		b.attempt(fmt.Sprintf("campaign:flood:%d", 3+i), begun+time.Duration(i+1)*(stop-begun)/time.Duration(sent+1), time.Millisecond)
	}
	for i := range FloodSamples {
		took := f.flooded
		if i < f.lost {
			took = loadgen.Never
		}
		b.ticket(fmt.Sprintf("flood%d", i), begun+time.Second, took)
	}
	for i := range handOverSamples {
		b.ticket(fmt.Sprintf("during%d", i), asked, cmp.Or(f.during, f.flooded))
	}
	leaves := stop + time.Second
	if f.drained {
		leaves = stop - 2*time.Second
	}
	for i := range 3 {
		b.mail(fmt.Sprintf("campaign:flood:%d", i), asked+time.Second, leaves)
	}
	depths := f.depths
	if depths == nil {
		depths = slices.Repeat([]int{40_000}, 30)
	}
	for i, ready := range depths {
		b.add(evidence.Record{T: int64(begun) + int64(i+1)*int64(stop-begun)/int64(len(depths)+1), Kind: evidence.KindDepth, Depth: &evidence.Depth{Queue: "q.notify.marketing", Ready: ready}})
	}
	for t := time.Second; t <= stop; t += time.Second {
		b.add(evidence.Record{T: int64(t), Kind: evidence.KindMachine, Machine: &evidence.Machine{Seconds: 1, Cores: 2, Own: f.own, Others: f.others}})
	}
	b.op(stop, time.Millisecond, &evidence.Op{Name: "stop", Key: "campaign:flood", Campaign: &evidence.Campaign{ID: "flood"}})
	b.add(evidence.Record{T: int64(stop + time.Minute), Kind: evidence.KindFinal, Final: &evidence.Final{Wall: time.Unix(floodWall, int64(stop+time.Minute))}})
	return evidence.FromRecords(b.records)
}

type floodBuilder struct {
	records []evidence.Record
	order   int64
}

func (b *floodBuilder) add(r evidence.Record) { b.records = append(b.records, r) }

func (b *floodBuilder) phase(at time.Duration, name string) {
	b.add(evidence.Record{T: int64(at), Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: name}})
}

func (b *floodBuilder) op(at, took time.Duration, o *evidence.Op) {
	o.Intended, o.Call, o.Return, o.Outcome = int64(at), int64(at), int64(at+took), evidence.OpOK
	b.add(evidence.Record{T: o.Return, Kind: evidence.KindOp, Op: o})
}

func (b *floodBuilder) change(key, status string, at time.Duration) {
	b.order++
	op := "UPDATE"
	if status == "PENDING" {
		op = "INSERT"
	}
	b.add(evidence.Record{T: int64(at), Kind: evidence.KindChange, Change: &evidence.Change{
		Database: "notify", Table: "public.notifications", Op: op, Order: b.order, CommitAt: time.Unix(floodWall, int64(at)),
		New: map[string]string{"id": key, "dedupe_key": key, "status": status},
	}})
}

func (b *floodBuilder) ticket(id string, at, took time.Duration) {
	key := "ticket:" + id
	b.op(at, time.Millisecond, &evidence.Op{Name: "confirm", Booking: id, Key: key, Recipient: id + "@x.test"})
	b.change(key, "PENDING", at)
	if took == loadgen.Never {
		return
	}
	b.change(key, "SENT", at+took)
	b.attempt(key, at, took)
}

func (b *floodBuilder) attempt(key string, at, took time.Duration) {
	b.add(evidence.Record{T: int64(at + took), Kind: evidence.KindAttempt, Attempt: &evidence.Attempt{
		Key: key, Transport: "smtp", From: int64(at), DotAt: int64(at), To: int64(at + took/2), Stored: true, ReplyWritten: true, Reply: "250 ok",
	}})
}

func (b *floodBuilder) mail(key string, from, leaves time.Duration) {
	b.change(key, "PENDING", from)
	b.change(key, "CANCELLED", leaves)
}

func (b *floodBuilder) campaign(at, took time.Duration, accepted, sent int) {
	c := &evidence.Campaign{ID: "flood", New: FloodMails}
	if accepted > 0 {
		c.New = accepted
	}
	for i := range 3 + sent {
		c.Keys = append(c.Keys, fmt.Sprintf("campaign:flood:%d", i))
		c.Recipients = append(c.Recipients, fmt.Sprintf("r%d@x.test", i))
	}
	b.op(at, took, &evidence.Op{Name: "campaign", Key: "campaign:flood", Campaign: c})
}

func TestFloodIsEvaluatedByTicketsAndByItsBeingThere(t *testing.T) {
	t.Parallel()
	good := floodRun{idle: 80 * time.Millisecond, flooded: 120 * time.Millisecond, handOver: 6 * time.Second}
	for _, c := range []struct {
		name    string
		change  func(f *floodRun)
		verdict verify.Verdict
		says    string
	}{
		{"as it must be", func(*floodRun) {}, verify.Pass, ""},
		{"tickets behind marketing", func(f *floodRun) { f.flooded, f.during = 6*time.Second, time.Second }, verify.Fail, "ticket-latency: the p95 of 100 tickets is 6s in the flood, and was 80"},
		{"tickets behind the hand-over", func(f *floodRun) { f.during = 6 * time.Second }, verify.Fail, "ticket-latency: the p95 of 20 tickets is 6s during the hand-over, and was 80"},
		{"every tenth ticket never sent", func(f *floodRun) { f.lost = 10 }, verify.Fail, "ticket-latency: the p95 of 100 tickets is ∞"},
		{"tickets behind marketing, on a late machine", func(f *floodRun) { f.flooded, f.others = 6*time.Second, 1.5 }, verify.Invalid, "the machine was late: other programs used 75 % of its CPU time"},
		{"tickets behind marketing, the system is busy", func(f *floodRun) { f.flooded, f.own, f.others = 6*time.Second, 1.8, 0.2 }, verify.Fail, "tickets is 6s"},
		{"every tenth ticket never sent, on a late machine", func(f *floodRun) { f.lost, f.others = 10, 1.5 }, verify.Fail, "ticket-latency: the p95 of 100 tickets is ∞"},
		{"slow without a flood", func(f *floodRun) { f.idle, f.flooded = 5*time.Second, 7*time.Second }, verify.Fail, ", and was 5s alone"},
		{"slow without a flood, on a late machine", func(f *floodRun) { f.idle, f.flooded, f.others = 5*time.Second, 7*time.Second, 1.5 }, verify.Invalid, "the machine was late"},
		{"too few tickets", func(f *floodRun) { f.idleN = 99 }, verify.Invalid, "ticket-latency: 99 tickets alone"},
		{"hand-over too slow", func(f *floodRun) { f.handOver = floodTooLate + time.Second }, verify.Fail, "flood-is-accepted: the hand-over took 4m1s"},
		{"taken by the second call", func(f *floodRun) { f.repeated = true }, verify.Pass, ""},
		{"two calls, too slow together", func(f *floodRun) { f.repeated, f.handOver, f.others = true, floodTooLate-500*time.Millisecond, 1.5 }, verify.Invalid, "flood-is-accepted: the hand-over took 4m0.5s"},
		{"emails left out", func(f *floodRun) { f.took = 49_999 }, verify.Fail, "flood-is-accepted: 50000 emails were submitted, and the system says that it accepted 49999"},
		{"queue ran empty", func(f *floodRun) { f.depths = append(slices.Repeat([]int{40_000}, 20), 0, 40_000) }, verify.Invalid, "backlog-present: the marketing queue held the messages of 0 emails"},
		{"a flood of one", func(f *floodRun) { f.depths = slices.Repeat([]int{1}, 30) }, verify.Invalid, "backlog-present: the marketing queue held the messages of 1 emails while tickets were measured, the minimum is 34000"},
		{"a lane that stands still", func(f *floodRun) { f.beside = -1 }, verify.Fail, "marketing-rate: 0.0 marketing emails a second"},
		{"a lane that sends one email in two seconds", func(f *floodRun) { f.beside, f.others = 15, 1.5 }, verify.Invalid, "marketing-rate: 0.5 marketing emails a second"},
		{"a lane without a bucket", func(f *floodRun) { f.beside = 15_000 }, verify.Fail, "marketing-rate: 500 marketing emails a second were sent, the rate limit is 50"},
		{"queue not read", func(f *floodRun) { f.depths = []int{} }, verify.Invalid, "backlog-present: the marketing queue was not read for 30s"},
		{"queue read too rarely", func(f *floodRun) { f.depths = []int{40_000, 40_000, 40_000} }, verify.Invalid, "backlog-present: the marketing queue was not read for 7.5s"},
		{"every email claimed before", func(f *floodRun) { f.drained = true }, verify.Invalid, "backlog-present: only 0 marketing emails had not been claimed"},
		{"fewer wait than AC6 says", func(f *floodRun) { f.waiting, f.depths = "50000", append(slices.Repeat([]int{51_000}, 29), 49_999) }, verify.Invalid, "held the messages of 49999 emails while tickets were measured, the minimum is 50000"},
		{"enough messages, too few emails", func(f *floodRun) { f.waiting = "4" }, verify.Invalid, "only 3 marketing emails had not been claimed"},
		{"just enough wait", func(f *floodRun) { f.waiting = "3" }, verify.Pass, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := good
			c.change(&f)
			h := f.history()
			require.Empty(t, h.Problems)
			found := runChecks(h, nil, "flood-is-accepted", "ticket-latency", "backlog-present", "marketing-rate")
			got := verify.Pass
			for _, finding := range found {
				got = verify.Worse(got, finding.Verdict)
				require.Contains(t, finding.Invariant+": "+finding.Text, c.says)
			}
			require.Equal(t, c.verdict, got, "%v", found)
			if c.says == "" {
				require.Empty(t, found)
			}
		})
	}
}

// Without its campaign the run has no flood, whatever the tickets did.
func TestNoCampaignIsNoFlood(t *testing.T) {
	t.Parallel()
	for _, f := range runChecks(evidence.FromRecords([]evidence.Record{{T: 1, Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: "baseline"}}}), nil, "flood-is-accepted", "ticket-latency", "backlog-present", "marketing-rate") {
		require.Equal(t, verify.Invalid, f.Verdict)
	}
}

func TestSamplesAreTakenFromTheEvidence(t *testing.T) {
	t.Parallel()
	h := floodRun{idle: 80 * time.Millisecond, flooded: 120 * time.Millisecond, lost: 1, handOver: time.Second, beside: -1}.history()
	byKey := map[string]loadgen.Sample{}
	for _, s := range samplesOf(verify.NewEvidence(h, verify.DefaultColumns()).Mails) {
		byKey[s.Key] = s
	}
	require.Len(t, byKey, 220, "a campaign email that was stopped is nobody's latency")
	one := byKey["ticket:idle0"]
	require.Equal(t, "ticket", one.Kind)
	require.Equal(t, 40*time.Millisecond, one.Since(one.Accepted))
	require.InDelta(t, 80*time.Millisecond, one.Since(one.Sent), float64(time.Millisecond))
	require.Equal(t, loadgen.Never, byKey["ticket:flood0"].Since(byKey["ticket:flood0"].Sent))
}
