package scenariocheck

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

func TestResumedWorkersLeaveOneCopyEach(t *testing.T) {
	t.Parallel()
	fault := evidence.Fault{Name: faults.PausedName}
	var attempts []evidence.Attempt
	for i := range Resumes {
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
	require.Equal(t, verify.Invalid, evaluate(evidence.Fault{Name: faults.PausedName})[0].Verdict)
}

// One pause keeps a worker from reading its 250, and the next pause hits the retry of that email.
func TestResumedWorkerIsNotBlamedForACopyBeforeItsSession(t *testing.T) {
	t.Parallel()
	fault := evidence.Fault{Name: faults.PausedName}
	var takeovers []evidence.Attempt
	for i := range Resumes {
		key := fmt.Sprintf("k%d", i)
		fault.Keys = append(fault.Keys, key)
		takeovers = append(takeovers, evidence.Attempt{Key: key, Recipient: key + "@shop.test", From: 200, DotAt: 210, To: 220, Stored: true})
	}
	copyAt := func(dot int64) evidence.Attempt {
		return evidence.Attempt{Key: "k3", Recipient: "k3@shop.test", From: dot - 10, DotAt: dot, To: dot + 10, Stored: true}
	}
	// Without a body, the mail server does not learn the key.
	held := evidence.Attempt{Recipient: "k3@shop.test", From: 100, To: 300, Fault: "data:hold"}
	heldOfOther, dotted := held, held
	heldOfOther.Recipient = "k4@shop.test"
	dotted.Key, dotted.DotAt, dotted.Stored = "k3", 290, true

	for name, c := range map[string]struct {
		attempts []evidence.Attempt
		fails    bool
	}{
		"a copy before the held session":             {[]evidence.Attempt{copyAt(50), held}, false},
		"a copy before another email's held session": {[]evidence.Attempt{copyAt(50), heldOfOther}, true},
		"the resumed worker sends the dot":           {[]evidence.Attempt{dotted}, true},
		"it sends the dot after an earlier copy":     {[]evidence.Attempt{copyAt(50), dotted}, true},
		"it sends the email in a new session":        {[]evidence.Attempt{held, copyAt(400)}, true},
		"a second copy during the pause":             {[]evidence.Attempt{held, copyAt(150)}, true},
	} {
		history := &evidence.History{Faults: []evidence.Fault{fault}, Attempts: slices.Concat(c.attempts, takeovers)}
		found := runChecks(history, nil, "expired-lease-sends-nothing")
		if !c.fails {
			require.Empty(t, found, name)
			continue
		}
		require.Len(t, found, 1, name)
		require.Equal(t, verify.Fail, found[0].Verdict, name)
		require.Equal(t, "k3", found[0].Key, name)
	}
}
