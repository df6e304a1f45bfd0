package scenariocheck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestAnotherOutcomeThanTheExpectedOneFails(t *testing.T) {
	t.Parallel()
	found := func(witness string) []verify.Finding {
		return runChecks(&evidence.History{Faults: []evidence.Fault{{Name: "lab-flag", Witness: witness}}}, nil, "expected-outcome")
	}
	require.Empty(t, found(WantMark+"0 copies, CANCELLED"+SeenMark+"0 copies, CANCELLED"))
	other := found(WantMark + "0 copies, CANCELLED" + SeenMark + "1 copy, SENT")
	require.Equal(t, verify.Fail, other[0].Verdict)
	require.Contains(t, other[0].Text, "1 copy, SENT")
	require.Equal(t, verify.Invalid, found("")[0].Verdict)
}
