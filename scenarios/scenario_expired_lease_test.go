package scenarios

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestResumedWorkersLeaveOneCopyEach(t *testing.T) {
	t.Parallel()
	fault := evidence.Fault{Name: faultPaused}
	var attempts []evidence.Attempt
	for i := range resumes {
		key := fmt.Sprintf("k%d", i)
		fault.Keys = append(fault.Keys, key)
		attempts = append(attempts,
			evidence.Attempt{ID: int64(2*i + 1), Key: key}, // woken, closed without the dot
			evidence.Attempt{ID: int64(2*i + 2), Key: key, Stored: true, DotAt: 1})
	}
	evaluate := func(f evidence.Fault, attempts ...evidence.Attempt) []verify.Finding {
		return runChecks(&evidence.History{Faults: []evidence.Fault{f}, Attempts: attempts}, nil, "expired-lease-sends-nothing")
	}
	good := evaluate(fault, attempts...)
	require.Empty(t, good)

	doubled := evaluate(fault, append(attempts, evidence.Attempt{ID: 99, Key: "k3", Stored: true, DotAt: 2})...)
	require.Len(t, doubled, 1)
	require.Equal(t, "k3", doubled[0].Key)
	require.Equal(t, verify.Fail, doubled[0].Verdict)

	other := evaluate(fault, append(attempts, evidence.Attempt{ID: 99, Key: "other", Stored: true}, evidence.Attempt{ID: 100, Key: "other", Stored: true})...)
	require.Empty(t, other, "emails that were not struck are duplicates-explained's")

	require.Equal(t, verify.Fail, evaluate(fault)[0].Verdict, "lost altogether")
	require.Equal(t, verify.Invalid, evaluate(evidence.Fault{Name: faultPaused})[0].Verdict)
}
