package scenarios

import (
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
		b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{Scenario: limitsName, Policy: "at-least-once", Wall: time.Unix(floodWall, 1)}})
		b.op(asked, time.Millisecond, &evidence.Op{Name: evidence.OpNotify, Key: key, Terms: evidence.Terms{Urgent: true}})
		if tc.wait > 0 {
			b.attempt(key, asked+tc.wait, time.Millisecond)
		}
		b.add(evidence.Record{T: end, Kind: evidence.KindFault, Fault: &evidence.Fault{
			Name: faults.ProviderConnections, Outcome: evidence.Installed, Witness: "refused", Start: 1, End: end, Count: tc.refused,
		}})
		b.add(evidence.Record{T: end, Kind: evidence.KindFinal, Final: &evidence.Final{Wall: time.Unix(floodWall, end), Alerts: []evidence.Alert{{Kind: tc.alert}}}})
		got, found := verify.Pass, runChecks(evidence.FromRecords(b.records), nil, urgentUnderLimit)
		for _, f := range found {
			got = verify.Worse(got, f.Verdict)
		}
		require.Equal(t, tc.want, got, "%s: %v", name, found)
	}
}
