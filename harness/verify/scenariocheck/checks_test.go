package scenariocheck

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// runChecks returns what the named checks find in a history.
func runChecks(h *evidence.History, figures *verify.Figures, names ...string) (found []verify.Finding) {
	if figures == nil {
		figures = &verify.Figures{}
	}
	e := verify.NewEvidence(h, verify.DefaultColumns())
	for _, c := range All() {
		if slices.Contains(names, c.Name) {
			found = append(found, c.Evaluate(e, figures).Findings...)
		}
	}
	return found
}

func TestABusySystemMayStillDoWhatIsMissing(t *testing.T) {
	for busy, want := range map[bool]verify.Verdict{false: verify.Fail, true: verify.Undecided} {
		h := &evidence.History{
			Meta:   &evidence.Meta{MaxAttempts: 1},
			Ops:    []evidence.Op{{Name: "confirm", Key: "k", Outcome: evidence.OpOK}},
			Faults: []evidence.Fault{{Name: "rewind", Count: 200}, {Name: "old-events", Count: 1}},
			Final:  &evidence.Final{Busy: busy, Rows: []evidence.MailState{{Key: "k", State: "pending"}}},
		}
		for _, name := range []string{"exact-attempts", "absorbed", eventsAreAlerted, "parked-and-alerted", "unknown-is-resolved"} {
			require.Equal(t, want, runChecks(h, nil, name)[0].Verdict, name)
		}
		h.Attempts = []evidence.Attempt{{Key: "k"}, {Key: "k"}}
		require.Equal(t, verify.Fail, runChecks(h, nil, "exact-attempts")[0].Verdict, "one too many")
	}
}
