package scenariocheck

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

func TestUrgentEmailsAreTimedUnderTheConnectionLimit(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		wait    time.Duration // 0: it never arrives
		refused int
		alert   string
		want    verify.Verdict
	}{
		"in time":                {4 * time.Second, 3, "provider-limit", verify.Pass},
		"late":                   {6 * time.Second, 3, "", verify.Fail},
		"never":                  {0, 3, "", verify.Fail},
		"taken for an outage":    {time.Second, 3, "mail-server-unavailable", verify.Fail},
		"the limit is never met": {time.Second, 0, "", verify.Invalid},
	} {
		const key, asked, end = "request:code-1", 10 * time.Second, int64(time.Minute)
		b := floodBuilder{}
		b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{Scenario: "provider-limits", Policy: "at-least-once", Wall: time.Unix(floodWall, 1)}})
		b.op(asked, time.Millisecond, &evidence.Op{Name: evidence.OpNotify, Key: key, Terms: evidence.Terms{Urgent: true}})
		if tc.wait > 0 {
			b.attempt(key, asked+tc.wait, time.Millisecond)
		}
		b.add(evidence.Record{T: end, Kind: evidence.KindFault, Fault: &evidence.Fault{
			Name: faults.ProviderConnections, Outcome: evidence.Installed, Witness: "refused", Start: 1, End: end, Count: tc.refused,
		}})
		b.add(evidence.Record{T: end, Kind: evidence.KindFinal, Final: &evidence.Final{Wall: time.Unix(floodWall, end), Alerts: []evidence.Alert{{Kind: tc.alert}}}})
		got, found := verify.Pass, runChecks(evidence.FromRecords(b.records), nil, UrgentUnderLimit)
		for _, f := range found {
			got = verify.Worse(got, f.Verdict)
		}
		require.Equal(t, tc.want, got, "%s: %v", name, found)
	}
}

// limitedRun is a run under a limit in evidence. Its 140 tickets come in 30 s, a third of 14 a second.
type limitedRun struct {
	limit     string
	ends      time.Duration // the limit; 0: after everything
	refused   int
	ticket    time.Duration // until the mail server has it
	marketing int           // emails, evenly beside the tickets
	status    string        // of a refused email
	attempts  string        // in its row then
	alerts    int
}

func (r limitedRun) history() *evidence.History {
	const begin, lasts, tickets = 10 * time.Second, 30 * time.Second, 140
	b := floodBuilder{}
	b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{Scenario: "provider-limits", Policy: "at-least-once", Wall: time.Unix(floodWall, 1)}})
	b.campaign(begin, time.Millisecond, 0, r.marketing)
	b.change("campaign:flood:0", "PENDING", begin)
	b.change("campaign:flood:0", r.status, begin+time.Second)
	b.records[len(b.records)-1].Change.New["attempts"] = r.attempts
	for i := range tickets {
		b.ticket(fmt.Sprint(i), begin+time.Duration(i+1)*lasts/tickets, r.ticket)
	}
	for i := range r.marketing {
		b.attempt(fmt.Sprint("campaign:flood:", 3+i), begin+time.Duration(i+1)*lasts/time.Duration(r.marketing+1), time.Millisecond)
	}
	b.op(begin+lasts, time.Millisecond, &evidence.Op{Name: "stop", Key: "campaign:flood", Campaign: &evidence.Campaign{ID: "flood"}})
	end := int64(2 * time.Minute)
	b.add(evidence.Record{T: end, Kind: evidence.KindFault, Fault: &evidence.Fault{Name: r.limit, Outcome: evidence.Installed, Witness: "refused", Start: int64(begin), End: cmp.Or(int64(r.ends), end), Count: r.refused}})
	b.add(evidence.Record{T: end, Kind: evidence.KindFinal, Final: &evidence.Final{Wall: time.Unix(floodWall, end), Alerts: make([]evidence.Alert, r.alerts)}})
	return evidence.FromRecords(b.records)
}

func TestARunUnderALimitIsEvaluatedByWhatTheMailServerSaw(t *testing.T) {
	t.Parallel()
	quota := func(r *limitedRun) { r.limit, r.ends = faults.ProviderQuota, 25*time.Second }
	for name, tc := range map[string]struct {
		change func(*limitedRun)
		check  string
		want   verify.Verdict
	}{
		"a free refusal":          {func(*limitedRun) {}, LimitCostsNothing, verify.Pass},
		"the limit is never met":  {func(r *limitedRun) { r.refused = 0 }, LimitCostsNothing, verify.Invalid},
		"a refusal counts":        {func(r *limitedRun) { r.attempts = "1" }, LimitCostsNothing, verify.Fail},
		"an email is DEAD":        {func(r *limitedRun) { r.status = "DEAD" }, LimitCostsNothing, verify.Fail},
		"fast tickets":            {func(*limitedRun) {}, TicketsUnderLimit, verify.Pass},
		"slow tickets":            {func(r *limitedRun) { r.ticket = 11 * time.Second }, TicketsUnderLimit, verify.Fail},
		"marketing gets half":     {func(r *limitedRun) { r.marketing = 145 }, MarketingGetsTheRest, verify.Pass},
		"marketing gets less":     {func(r *limitedRun) { r.marketing = 135 }, MarketingGetsTheRest, verify.Fail},
		"the quota returns":       {quota, QuotaReturns, verify.Pass},
		"no alert":                {func(r *limitedRun) { quota(r); r.alerts = 0 }, QuotaReturns, verify.Fail},
		"two alerts":              {func(r *limitedRun) { quota(r); r.alerts = 2 }, QuotaReturns, verify.Fail},
		"marketing stays stopped": {func(r *limitedRun) { quota(r); r.marketing = 0 }, QuotaReturns, verify.Fail},
	} {
		run := limitedRun{limit: faults.ProviderRate, refused: 5, ticket: time.Second, marketing: 200, status: "FAILED", attempts: "0", alerts: 1}
		tc.change(&run)
		got, found := verify.Pass, runChecks(run.history(), nil, tc.check)
		for _, f := range found {
			got = verify.Worse(got, f.Verdict)
		}
		require.Equal(t, tc.want, got, "%s: %v", name, found)
	}
}

func TestTheReportGetsTheP95ThatHasTheLimit(t *testing.T) {
	t.Parallel()
	run := limitedRun{limit: faults.ProviderRate, refused: 5, ticket: time.Second, marketing: 200, status: "FAILED", attempts: "0", alerts: 1}
	var findings verify.Figures
	require.Empty(t, runChecks(run.history(), &findings, TicketsUnderLimit))
	require.NotNil(t, findings.P95)
	require.Equal(t, "under the provider's limit", findings.P95.Only)
	require.EqualValues(t, 5000, findings.P95.Limit)
}
