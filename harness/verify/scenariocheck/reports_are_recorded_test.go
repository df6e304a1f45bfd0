package scenariocheck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

func TestAnAcceptedReportMustBeRecorded(t *testing.T) {
	t.Parallel()
	for busy, want := range map[bool]verify.Verdict{false: verify.Fail, true: verify.Undecided} {
		h := &evidence.History{
			Final: &evidence.Final{Busy: busy},
			Faults: []evidence.Fault{
				{Name: faults.ReportsName, Keys: []string{"delivered", "lost-delivery"}},
				{Name: "sms-undelivered", Keys: []string{"lost-sms"}},
				{Name: "reply-lost", Keys: []string{"unreported"}},
			},
			Attempts: []evidence.Attempt{
				{Key: "bounced", Stored: true, Fault: "lifecycle:bounce"},
				{Key: "lost-bounce", Stored: true, Fault: "lifecycle:bounce"},
			},
			Changes: []evidence.Change{
				{Table: "public.provider_deliveries", New: map[string]string{"notification_id": "delivered"}},
				{Table: "public.provider_reports", New: map[string]string{"notification_id": "bounced"}},
			},
		}
		for _, key := range []string{"delivered", "bounced", "unreported", "lost-delivery", "lost-bounce", "lost-sms"} {
			h.Final.Rows = append(h.Final.Rows, evidence.MailState{Key: key})
			h.Changes = append(h.Changes, evidence.Change{Table: "public.notifications", New: map[string]string{"id": key, "dedupe_key": key}})
		}
		var keys []string
		for _, f := range runChecks(h, nil, ReportsAreRecorded) {
			require.Equal(t, want, f.Verdict)
			keys = append(keys, f.Key)
		}
		require.ElementsMatch(t, []string{"lost-delivery", "lost-bounce", "lost-sms"}, keys)
	}
}
