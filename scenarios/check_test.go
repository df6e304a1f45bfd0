package scenarios

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

// runChecks returns what the named checks find in a history.
func runChecks(h *evidence.History, figures *verify.Figures, names ...string) (found []verify.Finding) {
	if figures == nil {
		figures = &verify.Figures{}
	}
	e := verify.NewEvidence(h, verify.DefaultColumns())
	for _, c := range Checks() {
		if slices.Contains(names, c.Name) {
			found = append(found, c.Evaluate(e, figures).Findings...)
		}
	}
	return found
}

func TestEveryScenarioNamesItsChecks(t *testing.T) {
	t.Parallel()
	used := map[string]bool{runner.RateIsLimited: true} // by schedules with marketing
	for _, s := range All(Draw{}) {
		for _, v := range s.Variants {
			checks := s.For(v, 1).Checks
			require.Subset(t, checkNames(), checks, s.Name)
			for _, name := range checks {
				used[name] = true
			}
		}
	}
	for _, k := range faults.Catalogue() {
		used[k.Check] = true
	}
	for _, c := range Checks() {
		require.True(t, used[c.Name], "no scenario has the check %s", c.Name)
	}
}

// checkNames returns the name of every check that a scenario can have.
func checkNames() []string {
	names := verify.Names()
	for _, c := range Checks() {
		names = append(names, c.Name)
	}
	return names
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
