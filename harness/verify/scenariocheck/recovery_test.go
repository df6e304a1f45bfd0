package scenariocheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

func TestRecoveryAllowsOnlyTheCopiesThatTheManualNames(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		history *evidence.History
		fails   bool
	}{
		"one copy":                      {recoveredHistory(1, false), false},
		"lost":                          {recoveredHistory(0, false, "k"), true},
		"a duplicate of a named email":  {recoveredHistory(2, false, "k"), false},
		"two duplicates of it":          {recoveredHistory(3, false, "k"), true},
		"a duplicate of another email":  {recoveredHistory(2, false, "other"), true},
		"cancelled":                     {recoveredHistory(0, true), false},
		"cancelled and sent":            {recoveredHistory(1, true), true},
		"cancelled, sent, and so named": {recoveredHistory(1, true, "k"), false},
	} {
		found := runChecks(c.history, nil, "recovery-as-promised")
		require.Len(t, found, btoi(c.fails), name)
		for _, f := range found {
			require.Equal(t, verify.Fail, f.Verdict, name)
		}
	}
}

func TestRecoveryThatWasCutShortIsInvalid(t *testing.T) {
	t.Parallel()
	h := recoveredHistory(0, false)
	h.Faults[0].Witness = ""
	found := runChecks(h, nil, "recovery-as-promised")
	require.Len(t, found, 1)
	require.Equal(t, verify.Invalid, found[0].Verdict)
}

// recoveredHistory has one ticket, whose key is "k".
func recoveredHistory(copies int, cancelled bool, extraKeys ...string) *evidence.History {
	kind, _ := faults.Find(faults.BuiltIn, "data-lost")
	h := &evidence.History{
		Meta: &evidence.Meta{Policy: "at-least-once", Server: "plain", Lease: time.Second}, Final: &evidence.Final{},
		Ops:    []evidence.Op{{Name: "confirm", Key: "k", Outcome: evidence.OpOK}},
		Faults: []evidence.Fault{{Name: kind.Name, Harm: kind.Harm, Outcome: evidence.Installed, Witness: "rows were lost", Keys: extraKeys}},
	}
	if cancelled {
		h.Ops = append(h.Ops, evidence.Op{Name: "cancel", Key: "k", Outcome: evidence.OpOK})
	}
	for n := range int64(copies) {
		h.Attempts = append(h.Attempts, evidence.Attempt{ID: n + 1, Key: "k", Stored: true, DotAt: n + 1, ReplyWritten: true, Reply: "250 ok"})
	}
	return h
}

func TestReportCountsTheDuplicateOfARestoreAsAllowed(t *testing.T) {
	t.Parallel()
	forbidden := func(h *evidence.History) int {
		return verify.NewEvidence(h, verify.DefaultColumns()).Outcomes(func(*verify.Mail) bool { return true }).Forbidden
	}
	require.Equal(t, 0, forbidden(recoveredHistory(2, false, "k")))
	require.Equal(t, 1, forbidden(recoveredHistory(3, false, "k")))
	require.Equal(t, 1, forbidden(recoveredHistory(2, false, "other")))
}
